// A layout describes a value once, for both encoding and decoding. A value is encoded as a row: an array with its
// fields in the order that the layout lists them. Each variant of a union starts with a numeric tag. Tags and field
// order are part of the format: they never change on disk, and change on the wire only with the protocol version.
import { assert } from '../base/assert.ts'
import { enumValues } from '../base/enums.ts'
import { FormatError } from './msgpack.ts'
import type { Reader } from './msgpack.ts'

/** How a field is written and read. */
export interface Field<Value> {
  /** The default of an optional trailing field (see `addedLater`). */
  readonly absent?: Value
  /** Appends the value to the row. If omitted, the value is appended unchanged. */
  readonly put?: (value: Value, row: unknown[]) => void
  /** Reads the value. Throws FormatError if the row holds something else at this position. */
  readonly take: (reader: Reader) => Value
}

/** A field with a custom encoder. */
export type WritingField<Value> = Required<Omit<Field<Value>, 'absent'>>

/** A field whose decoding depends on earlier fields of the same value. */
export interface DependentField<Value, Before> {
  readonly absent?: Value
  readonly put?: (value: Value, row: unknown[]) => void
  readonly take: (reader: Reader, before: Before) => Value
}

/** The field codecs of a value, in encoding order. */
export type Fields<Of> = { readonly [Name in Exclude<keyof Of, 'kind'>]: DependentField<Of[Name], Of> }

export interface Layout<Of> {
  readonly put: (value: Of, row: unknown[]) => void
  readonly take: (reader: Reader) => Of
}

/** Describes a discriminated union: the tag and the fields for each `kind`. */
export type Kinds<Of extends { readonly kind: string }> = {
  readonly [Kind in Of['kind']]: readonly [tag: number, fields: Fields<Extract<Of, { readonly kind: Kind }>>]
}

/** Encodes a value's fields inline in the enclosing row, without nesting. */
export function layoutOf<Of extends object>(fields: Fields<Of>): Layout<Of> {
  const { put, take } = compileLayout<Of>(fields, [])
  return { put, take: (reader) => take(reader, fields) }
}

export function layoutOfKinds<Of extends { readonly kind: string }>(what: string, kinds: Kinds<Of>): Layout<Of> {
  const byKind = new Map<string, { readonly tag: number; readonly put: (value: Of, row: unknown[]) => void }>()
  const byTag: ((reader: Reader) => Of)[] = []
  for (const [kind, [tag, fields]] of Object.entries<readonly [number, object]>(kinds)) {
    assert(byTag[tag] === undefined, () => `two kinds of ${what} have the tag ${tag}`)
    const { put, take } = compileLayout<Of>(fields, ['kind'])
    byKind.set(kind, { tag, put })
    const known = { kind }
    byTag[tag] = (reader) => take(reader, known)
  }
  return {
    put: (value, row) => {
      const layout = byKind.get(value.kind)
      assert(layout !== undefined, () => `there is a layout for every ${what}`)
      row.push(layout.tag)
      layout.put(value, row)
    },
    take: (reader) => {
      const tag = reader.count()
      const take = byTag[tag]
      if (take === undefined) throw new FormatError(`unknown ${what} ${tag}`)
      return take(reader)
    },
  }
}

/** Encodes a value as a nested row. */
export function rowOf<Value>({ put, take }: Layout<Value>): WritingField<Value> {
  return {
    put: (value, row) => {
      const own: unknown[] = []
      put(value, own)
      row.push(own)
    },
    take: (reader) => takeWhole(reader.row(), take),
  }
}

/** Encodes a list of at most `countMax` values, each as a nested row. */
export function rowsOf<Value>({ put, take }: Layout<Value>, countMax: number): WritingField<readonly Value[]> {
  return {
    put: (values, row) => {
      row.push(
        values.map((value) => {
          const own: unknown[] = []
          put(value, own)
          return own
        }),
      )
    },
    take: (reader) => reader.rows(countMax).map((own) => takeWhole(own, take)),
  }
}

/** Encodes a list of plain values as one nested row. */
export function listOf<Value>(field: Field<Value>): Field<readonly Value[]> {
  return {
    take: (reader) => {
      const list = reader.row()
      return Array.from({ length: list.remaining }, () => field.take(list))
    },
  }
}

/** Encodes an optional value as a list of zero or one rows. */
export function noneOrOne<Value>(layout: Layout<Value>): Field<Value | null> {
  const list = rowsOf(layout, 1)
  return {
    put: (value, row) => list.put(value === null ? [] : [value], row),
    take: (reader) => list.take(reader)[0] ?? null,
  }
}

export function takeWhole<Value>(reader: Reader, take: (reader: Reader) => Value): Value {
  const value = take(reader)
  reader.end()
  return value
}

export function orNull<Value>({ put, take }: Field<Value>): Field<Value | null> {
  return {
    put: (value, row) => {
      if (value === null || put === undefined) row.push(value)
      else put(value, row)
    },
    take: (reader) => reader.orNull(take),
  }
}

/**
 * An optional trailing field that a later version added. Trailing fields are omitted while they equal their default
 * (`absent`), so values that use no new feature keep their old encoding.
 */
export function addedLater<Value>(field: Field<Value>, absent: Value): Field<Value> {
  return {
    ...field,
    absent,
    take: (reader) => {
      if (reader.remaining === 0) return absent
      const value = field.take(reader)
      if (value === absent && reader.remaining === 0) throw new FormatError('a value that is left out')
      return value
    },
  }
}

/** Encodes an enum value as its number in the table, minus `offset`. */
export function enumAsNumber<Value extends string>(numbers: Readonly<Record<Value, number>>, offset = 0): Field<Value> {
  const values = new Map(enumValues(numbers).map((value) => [numbers[value], value]))
  assert(values.size === enumValues(numbers).length, 'every word has a number of its own')
  return {
    put: (value, row) => void row.push(numbers[value] - offset),
    take: (reader) => values.get(reader.count() + offset) ?? unknownEnumValue(),
  }
}

/** Encodes an enum value as a string. */
export function enumAsText<Value extends string>(values: readonly Value[]): Field<Value> {
  const byText = new Map<string, Value>(values.map((value) => [value, value]))
  return { take: (reader) => byText.get(reader.text(64)) ?? unknownEnumValue() }
}

function unknownEnumValue(): never {
  throw new FormatError('an unknown word')
}

export interface CompiledLayout<Of> {
  readonly put: (value: Of, row: unknown[]) => void
  /** `known` supplies the fields that are not stored in the row. */
  readonly take: (reader: Reader, known: object) => Of
}

/**
 * Generates an encoder and a decoder function from a layout, as protobufjs and ajv do. Every member decodes every
 * command, and an object literal is created ten times as fast as an object that is filled field by field. Compared with a
 * loop over the fields, this saves 8 % of the nodes' CPU time with 64 calls in flight. The generated source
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
