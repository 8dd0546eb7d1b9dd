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
  readonly qualifiers: readonly Qualifier[]
  readonly description: string
  readonly isArray: boolean
  readonly children: readonly Field[]
}

/** Says whether a field has a value. Fields that differ only in this have the same meaning. */
type Qualifier = 'nullable' | 'optional' | 'required'

type Use = 'request' | 'response'

/** An object that repeats at least this many fields of a named object refers to that object for them. */
const inheritedFieldsMin = 5

/** A field that this many tables have is described among the common fields. */
const commonFieldUsesMin = 3

/** A route whose descriptions repeat at least this much of an earlier route refers to that route for them. */
const repeatedCharactersMin = 60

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
    const ifRequired: readonly Qualifier[] = use === 'request' ? ['required'] : []
    const ifOptional: readonly Qualifier[] = use === 'request' ? [] : ['optional']
    return Object.entries(properties).map(([name, property]) => {
      const presence = required.includes(name) ? ifRequired : ifOptional
      const field = this.field(name, use === 'request' ? withoutNull(property) : withoutRange(property), presence)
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
      const inherited = new Set(this.fieldsOf(base, use).map((field) => JSON.stringify(field)))
      const own = fields.filter((field) => !inherited.has(JSON.stringify(field)))
      if (fields.length - own.length >= inheritedFieldsMin) return { base: this.linkTo(base), own }
    }
    return { own: fields }
  }

  field(name: string, schema: Schema, presence: readonly Qualifier[]): Field {
    const { minimum, maximum = Number.MAX_SAFE_INTEGER } = schema
    const range = minimum === undefined || maximum === Number.MAX_SAFE_INTEGER ? '' : `From ${minimum} to ${maximum}.`
    const byDefault = schema.default === undefined ? '' : `Default: ${code(JSON.stringify(schema.default))}.`
    const types = this.#typesOf(schema)
    return {
      name,
      type: types.filter((type) => type !== 'null').join(' or '),
      qualifiers: types.includes('null') ? ['nullable', ...presence] : presence,
      description: [withoutNameRule(sentence(schema.description)), range, byDefault].filter(Boolean).join(' '),
      isArray: schema.items !== undefined,
      children: [],
    }
  }

  #typesOf(schema: Schema): readonly string[] {
    const link = this.linkTo(schema)
    if (link !== undefined) return [link]
    const { type = 'any', enum: values, anyOf, items } = this.#resolve(schema)
    if (values !== undefined) return values.map((value) => (value === null ? 'null' : code(JSON.stringify(value))))
    if (anyOf !== undefined) return anyOf.flatMap((one) => this.#typesOf(one))
    return items === undefined ? [type].flat() : [`array of ${this.#typesOf(items).join(' or ')}`]
  }

  #resolve(schema: Schema): Schema {
    return this.#byName[schema.$ref?.split('/').at(-1) ?? ''] ?? schema
  }
}

/** The fields of one part of a route's exchange, such as its body, or of a named object. */
export interface RouteFields {
  /** A link to the route or object. */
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

  /** `noun` names one of the fields, such as `query parameter`. A route refers only to those before it in `routes`. */
  constructor(noun: string, routes: readonly RouteFields[]) {
    this.#noun = noun
    this.#routes = routes
    const candidates = frequentFields(routes.flatMap(({ fields }) => fields))
    const isNested = isAmong(candidates.flatMap(({ children }) => children))
    this.#common = candidates.filter((field) => !isNested(field))
  }

  formatCommon(): string {
    const sorted = this.#common.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    const unqualified = sorted.map((field) => ({ ...field, qualifiers: [] }))
    return blocks(`### ${this.#title}`, rowTable(this.#noun, flatten(unqualified)))
  }

  /** Formats a table of the route's own fields, followed by the names of the others. */
  formatRoute(route: RouteFields): string {
    const isCommon = isAmong(this.#common)
    const source = this.#findSource(route)
    const isRepeated = isAmong(source?.fields ?? [])
    const isShared = (field: Field): boolean => isCommon(field) || isRepeated(field)
    const rows = flatten(route.fields, isShared)
    const formatNames = (label: string, isListed: (field: Field) => boolean): string => {
      const names = rows.filter(({ field }) => isListed(field)).map(formatName)
      return names.length === 0 ? '' : `${label}: ${names.join(', ')}.`
    }
    const own = rows.filter(({ field }) => !isShared(field) && !isMereContainer(field))
    return blocks(
      rowTable(this.#noun, own),
      source === undefined ? '' : formatNames(`${capitalize(this.#noun)}s as in ${source.link}`, isRepeated),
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
      .filter(({ fields }) => lengthOfDescriptions(fields) >= repeatedCharactersMin)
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

interface Row {
  /** The name, after those of the enclosing fields. */
  readonly path: string
  readonly field: Field
}

function rowTable(noun: string, rows: readonly Row[]): string {
  return table(
    [capitalize(noun), 'Type', 'Description'],
    rows.map(({ path, field }) => [code(path), formatType(field), field.description]),
  )
}

function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

function formatType({ type, qualifiers }: Field): string {
  return type + qualifiers.map((qualifier) => (qualifier === 'nullable' ? ' or null' : `, ${qualifier}`)).join('')
}

function formatName({ path, field: { qualifiers } }: Row): string {
  return qualifiers.length === 0 ? code(path) : `${code(path)} (${qualifiers.join(', ')})`
}

/** Whether the paths of a field's children say everything about it, as `locks[].lock` does about `locks`. */
function isMereContainer({ children, description, qualifiers }: Field): boolean {
  return children.length > 0 && description === '' && qualifiers.length === 0
}

/** Lists the fields and their descendants, but not those of a field that `isOpaque` selects. */
function flatten(fields: readonly Field[], isOpaque?: (field: Field) => boolean, prefix = ''): readonly Row[] {
  return fields.flatMap((field) => {
    const path = prefix + field.name
    const children = isOpaque?.(field) === true ? [] : field.children
    return [{ path, field }, ...flatten(children, isOpaque, `${path}${field.isArray ? '[]' : ''}.`)]
  })
}

/** For each name that enough tables have with one meaning, the meaning that would be repeated most. */
function frequentFields(fields: readonly Field[]): readonly Field[] {
  const all = flatten(fields).map(({ field }) => field)
  const uses = new Map<string, number>()
  for (const key of all.map(keyOf)) uses.set(key, (uses.get(key) ?? 0) + 1)
  const usesOf = (field: Field): number => uses.get(keyOf(field)) ?? 0
  const weightOf = (field: Field): number => usesOf(field) * keyOf(field).length
  const frequent = all
    .filter((field) => usesOf(field) >= commonFieldUsesMin)
    .toSorted((a, b) => weightOf(a) - weightOf(b))
  return [...new Map(frequent.map((field) => [field.name, field])).values()]
}

function lengthOfDescriptions(fields: readonly Field[]): number {
  return [...new Set(fields.map(({ description }) => description))].join('').length
}

function isAmong(fields: readonly Field[]): (field: Field) => boolean {
  const keys = new Set(fields.map(keyOf))
  return (field) => keys.has(keyOf(field))
}

/** Fields with the same key have the same meaning. */
function keyOf(field: Field): string {
  return JSON.stringify({ ...field, qualifiers: [] })
}

/** The conventions say once that every optional field of a request may be null. */
function withoutNull(field: Schema): Schema {
  return typeof field.type === 'object' ? { ...field, type: field.type.filter((type) => type !== 'null') } : field
}

/** The ranges of a response's fields repeat those of the request. */
function withoutRange(field: Schema): Schema {
  return { ...field, maximum: Number.MAX_SAFE_INTEGER }
}

/** The conventions give the rule for names once. */
function withoutNameRule(description: string): string {
  return description.replace(
    /(A \w+ has )?1 to 512 bytes of UTF-8 .*? and "\.\."/,
    'The [rule for names](#conventions) applies',
  )
}
