// Turns the schemas of the OpenAPI document into the tables of http-api.md, so that each field is described once.
import { anchorOf, blocks, code, sentence, table } from './markdown.ts'

export interface Schema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly description?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly enum?: readonly unknown[]
  readonly anyOf?: readonly Schema[]
  readonly minimum?: number
  readonly maximum?: number
  readonly default?: unknown
}

/** A field or query parameter. Its type and description are Markdown. */
export interface Field {
  readonly name: string
  readonly type: string
  readonly description: string
  readonly isArray: boolean
  readonly children: readonly Field[]
}

type Use = 'request' | 'response'

/** An object that repeats at least this many fields of a named object refers to that object for them. */
const inheritedFieldsMin = 5

/** A field that this many tables have is described among the common fields. */
const commonFieldUsesMin = 3

/** A route that repeats at least this many descriptions of an earlier route refers to that route for them. */
const repeatedFieldsMin = 2

/** Reads schemas. An object that several places use gets its own section, and any other is shown where it is used. */
export class Schemas {
  readonly shared: readonly string[]
  readonly #byName: Readonly<Record<string, Schema>>

  constructor(document: { readonly components: { readonly schemas: Readonly<Record<string, Schema>> } }) {
    const text = JSON.stringify(document)
    this.#byName = document.components.schemas
    this.shared = Object.keys(this.#byName)
      .filter((name) => text.split(`"#/components/schemas/${name}"`).length > 2)
      .toSorted()
  }

  /** A link to the section of the object, if it has one. */
  linkTo({ $ref }: Schema): string | undefined {
    const name = this.shared.find((name) => $ref?.endsWith(`/${name}`))
    return name === undefined ? undefined : `[${name}](#${anchorOf(name)})`
  }

  fieldsOf(schema: Schema, use: Use): readonly Field[] {
    const { properties = {}, required = [] } = this.#resolve(schema)
    const [ifRequired, ifOptional] = use === 'request' ? [', required', ''] : ['', ', optional']
    return Object.entries(properties).map(([name, property]) => {
      const presence = required.includes(name) ? ifRequired : ifOptional
      const field = this.field(name, use === 'request' ? withoutNull(property) : property, presence)
      const inner = property.items ?? property.anyOf?.[0] ?? property
      if (this.linkTo(inner) !== undefined) return field
      const { base, own } = this.splitByBase(inner, use)
      const inheritance = base === undefined ? '' : `Like ${base}, except for the following fields.`
      return { ...field, description: `${field.description} ${inheritance}`.trim(), children: own }
    })
  }

  /** Finds a named object whose fields the schema also has, and returns the fields that are new or different. */
  splitByBase(schema: Schema, use: Use): { readonly base?: string | undefined; readonly own: readonly Field[] } {
    const fields = this.fieldsOf(schema, use)
    const { properties = {} } = this.#resolve(schema)
    for (const name of this.shared) {
      const base = { $ref: `/${name}` }
      const names = Object.keys(this.#resolve(base).properties ?? {})
      if (!names.every((field) => field in properties)) continue
      const inherited = new Set(this.fieldsOf(base, use).map(keyOf))
      const own = fields.filter((field) => !inherited.has(keyOf(field)))
      if (fields.length - own.length >= inheritedFieldsMin) return { base: this.linkTo(base), own }
    }
    return { own: fields }
  }

  field(name: string, schema: Schema, presence: string): Field {
    const { minimum, maximum = Number.MAX_SAFE_INTEGER } = schema
    const range = minimum === undefined || maximum === Number.MAX_SAFE_INTEGER ? '' : `From ${minimum} to ${maximum}.`
    const byDefault = schema.default === undefined ? '' : `Default: ${code(JSON.stringify(schema.default))}.`
    return {
      name,
      type: this.#typeOf(schema) + presence,
      description: [sentence(schema.description), range, byDefault].filter(Boolean).join(' '),
      isArray: schema.items !== undefined,
      children: [],
    }
  }

  #typeOf(schema: Schema): string {
    const link = this.linkTo(schema)
    if (link !== undefined) return link
    const { type = 'any', enum: values, anyOf, items } = this.#resolve(schema)
    if (values !== undefined) return values.map((value) => code(JSON.stringify(value))).join(' or ')
    if (anyOf !== undefined) return anyOf.map((one) => this.#typeOf(one)).join(' or ')
    return items === undefined ? [type].flat().join(' or ') : `array of ${this.#typeOf(items)}`
  }

  #resolve(schema: Schema): Schema {
    return this.#byName[schema.$ref?.split('/').at(-1) ?? ''] ?? schema
  }
}

/** The fields of one part of a route's exchange, such as its body. */
export interface RouteFields {
  /** A link to the route. */
  readonly link: string
  readonly fields: readonly Field[]
}

/**
 * Formats the same part of all routes. A field that many routes have is described among the common fields, where a name
 * has at most one meaning. Fields that a route shares with only a few others are described at the first of them.
 */
export class SharedFields {
  readonly #noun: string
  readonly #routes: readonly RouteFields[]
  readonly #common: readonly Field[]

  /** `noun` names one of the fields, such as `query parameter`. `routes` are in the order of the page. */
  constructor(noun: string, routes: readonly RouteFields[]) {
    this.#noun = noun
    this.#routes = routes
    const candidates = frequentFields(routes.flatMap(({ fields }) => fields))
    const isNested = isAmong(candidates.flatMap(({ children }) => children))
    this.#common = candidates.filter((field) => !isNested(field))
  }

  formatCommon(): string {
    const sorted = this.#common.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    return blocks(`### ${this.#title}`, fieldTable(this.#noun, sorted))
  }

  /** Formats a table of the route's own fields, followed by the names of the others. */
  formatRoute(route: RouteFields): string {
    const isCommon = isAmong(this.#common)
    const source = this.#findSource(route)
    const isRepeated = isAmong(source?.fields ?? [])
    const isShared = (field: Field): boolean => isCommon(field) || isRepeated(field)
    const rows = flatten(route.fields, isShared)
    const formatNames = (label: string, isListed: (field: Field) => boolean): string => {
      const names = rows.filter(({ field }) => isListed(field)).map(({ path }) => code(path))
      return names.length === 0 ? '' : `${label}: ${names.join(', ')}.`
    }
    const own = rows.filter(({ field }) => !isShared(field))
    return blocks(
      rowTable(this.#noun, own),
      source === undefined ? '' : formatNames(`As in ${source.link}`, isRepeated),
      formatNames(`[${this.#title}](#${anchorOf(this.#title)})`, isCommon),
    )
  }

  /** Finds the earlier route that has most of the route's uncommon fields, and returns those fields. */
  #findSource(route: RouteFields): RouteFields | undefined {
    const earlier = this.#routes.slice(
      0,
      this.#routes.findIndex(({ link }) => link === route.link),
    )
    const isRepeated = isAmong(this.#uncommonFieldsOf(route))
    return earlier
      .map((other) => ({ link: other.link, fields: this.#uncommonFieldsOf(other).filter(isRepeated) }))
      .filter(({ fields }) => countDescriptions(fields) >= repeatedFieldsMin)
      .toSorted((a, b) => b.fields.length - a.fields.length)[0]
  }

  #uncommonFieldsOf({ fields }: RouteFields): readonly Field[] {
    const isCommon = isAmong(this.#common)
    return flatten(fields, isCommon)
      .map(({ field }) => field)
      .filter((field) => !isCommon(field))
  }

  get #title(): string {
    return `Common ${this.#noun}s`
  }
}

export function fieldTable(noun: string, fields: readonly Field[]): string {
  return rowTable(noun, flatten(fields))
}

interface Row {
  /** The name, after those of the enclosing fields. */
  readonly path: string
  readonly field: Field
}

function rowTable(noun: string, rows: readonly Row[]): string {
  return table(
    [noun.charAt(0).toUpperCase() + noun.slice(1), 'Type', 'Description'],
    rows.map(({ path, field }) => [code(path), field.type, field.description]),
  )
}

/** Lists the fields and their descendants, but not those of a field that `isOpaque` selects. */
function flatten(fields: readonly Field[], isOpaque?: (field: Field) => boolean, prefix = ''): readonly Row[] {
  return fields.flatMap((field) => {
    const path = prefix + field.name
    const children = isOpaque?.(field) === true ? [] : field.children
    return [{ path, field }, ...flatten(children, isOpaque, `${path}${field.isArray ? '[]' : ''}.`)]
  })
}

/** For each name, its most frequent meaning, if enough tables have that. */
function frequentFields(fields: readonly Field[]): readonly Field[] {
  const all = flatten(fields).map(({ field }) => field)
  const uses = new Map<string, number>()
  for (const key of all.map(keyOf)) uses.set(key, (uses.get(key) ?? 0) + 1)
  const usesOf = (field: Field): number => uses.get(keyOf(field)) ?? 0
  const frequent = all.filter((field) => usesOf(field) >= commonFieldUsesMin).toSorted((a, b) => usesOf(a) - usesOf(b))
  return [...new Map(frequent.map((field) => [field.name, field])).values()]
}

function countDescriptions(fields: readonly Field[]): number {
  return new Set(fields.map(({ description }) => description).filter(Boolean)).size
}

function isAmong(fields: readonly Field[]): (field: Field) => boolean {
  const keys = new Set(fields.map(keyOf))
  return (field) => keys.has(keyOf(field))
}

function keyOf(field: Field): string {
  return JSON.stringify(field)
}

/** The conventions say once that every optional field of a request may be null. */
function withoutNull(field: Schema): Schema {
  return typeof field.type === 'object' ? { ...field, type: field.type.filter((type) => type !== 'null') } : field
}
