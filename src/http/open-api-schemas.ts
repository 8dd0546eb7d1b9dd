// Rewrites the schemas of an OpenAPI document for code generators: every object gets a name in `components`, so that it
// becomes one type, and every integer is declared as 64 bits wide, because tokens exceed 32 bits.
import { isDeepStrictEqual } from 'node:util'
import { assert } from '../base/assert.ts'

export interface JsonSchema {
  readonly type?: string | readonly string[]
  readonly title?: string
  readonly description?: string
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly items?: JsonSchema
  readonly [keyword: string]: unknown
}

export class NamedSchemas {
  /** For `components.schemas`. */
  readonly byName: Record<string, JsonSchema> = {}

  /** Returns the schema with references in place of its objects. An object without a `title` gets the given name. */
  add(schema: JsonSchema, name: string): JsonSchema {
    const { type, title = name, description, properties, items, ...keywords } = schema
    const types = [type].flat()
    if (types.includes('integer')) return { ...schema, format: 'int64' }
    if (items !== undefined) return { ...schema, items: this.add(items, `${name}Item`) }
    if (properties === undefined) return schema

    const fields = Object.entries(properties).map(([field, of]) => [field, this.add(of, title + capitalize(field))])
    const named = { type: 'object', ...keywords, properties: Object.fromEntries(fields) }
    assert(isDeepStrictEqual((this.byName[title] ??= named), named), `two different schemas are named ${title}`)
    const reference = { $ref: `#/components/schemas/${title}` }
    const use = types.includes('null') ? { anyOf: [reference, { type: 'null' }] } : reference
    return description === undefined ? use : { ...use, description }
  }
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
