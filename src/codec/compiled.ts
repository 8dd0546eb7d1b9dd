import type { Field } from './layout.ts'
import type { Reader } from './packr.ts'

export interface CompiledLayout<Of> {
  readonly put: (value: Of, row: unknown[]) => void
  /** `known` supplies the fields that are not stored in the row. */
  readonly take: (reader: Reader, known: object) => Of
}

/**
 * Generates an encoder and a decoder function from a layout, as protobufjs and ajv do. Every member decodes every
 * command, and an object literal costs 0.1 us to create, against 1 us when filled field by field. The generated source
 * contains only field names from our own layouts.
 */
export function compileLayout<Of>(fields: object, known: readonly string[]): CompiledLayout<Of> {
  const all = Object.entries<Field<unknown>>({ ...fields })
  const literal = (count: number): string =>
    `{ ${[
      ...known.map((name) => `${name}: known.${name}`),
      ...all.slice(0, count).map(([name], at) => `${name}: value${at}`),
    ].join(', ')} }`

  const puts = all.map(([name, field], at) => {
    const put = field.put === undefined ? `row.push(value.${name})` : `put${at}(value.${name}, row)`
    if (!('absent' in field)) return put
    // An optional trailing field is written only if it, or a later field, differs from its default.
    const isThere = all.slice(at).map(([later], index) => `value.${later} !== absent${at + index}`)
    return `if (${isThere.join(' || ')}) ${put}`
  })
  const takes = all.map(([, { take }], at) => {
    // Only a DependentField has a second parameter.
    const before = take.length > 1 ? `, ${literal(at)}` : ''
    return `const value${at} = take${at}(reader${before})`
  })
  const source = `
    const [${all.map((_, at) => `{ put: put${at}, take: take${at}, absent: absent${at} }`).join(', ')}] = fields
    return {
      put: (value, row) => { ${puts.join('; ')} },
      take: (reader, known) => { ${takes.join('; ')}; return ${literal(all.length)} },
    }`
  // oxlint-disable-next-line typescript/no-implied-eval
  return new Function('fields', source)(all.map(([, field]) => field))
}
