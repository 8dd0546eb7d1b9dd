// Schema builders that return the same as TypeBox's functions of the same names, and have TypeBox's types. Only the types
// are imported, because loading the package's 370 modules would take a third of a node's startup time.
import type { Static, TSchema, Type as TypeBox } from 'typebox'
import type { FormatName } from './formats.ts'

type Options = Readonly<Record<string, unknown>>
type Builder = 'Array' | 'Boolean' | 'Integer' | 'Null' | 'Object' | 'Optional' | 'String' | 'Unsafe'

/** Schemas of optional fields. JSON Schema has no keyword that marks a field itself as optional. */
const optional = new WeakSet<object>()

function objectOf(properties: Readonly<Record<string, object>>, options?: Options): object {
  const required = Object.keys(properties).filter((name) => !optional.has(properties[name] ?? {}))
  return { type: 'object', ...(required.length > 0 && { required }), properties, ...options }
}

function optionalOf(schema: object): object {
  const copy = { ...schema }
  optional.add(copy)
  return copy
}

const builders: Record<Builder, unknown> = {
  Array: (items: object, options?: Options) => ({ type: 'array', items, ...options }),
  Boolean: (options?: Options) => ({ type: 'boolean', ...options }),
  Integer: (options?: Options) => ({ type: 'integer', ...options }),
  Null: (options?: Options) => ({ type: 'null', ...options }),
  Object: objectOf,
  Optional: optionalOf,
  String: (options?: Options) => ({ type: 'string', ...options }),
  Unsafe: (schema: object) => ({ ...schema }),
}

export const Type = builders as Pick<typeof TypeBox, Builder>

/** A nullable string or object. A union would make the serializer validate every response again. */
export function orNull<Schema extends TSchema & { type: string }>(schema: Schema) {
  return Type.Unsafe<Static<Schema> | null>({ ...schema, type: [schema.type, 'null'] })
}

export function oneOf<const Texts extends readonly string[]>(
  texts: Texts,
  options: Readonly<Record<string, unknown>> = {},
) {
  return Type.Unsafe<Texts[number]>({ type: 'string', enum: texts, ...options })
}

export const count = (description: string) => Type.Integer({ minimum: 0, description })
/** A string in a format of formats.ts. */
export function formatted(format: FormatName, options: Readonly<Record<string, unknown>> = {}) {
  return Type.String({ format, ...options })
}

export const closed = { additionalProperties: false }
