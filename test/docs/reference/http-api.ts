// Generates http-api.md from the OpenAPI document of a node and from recorded examples.
import { anchorOf } from '../../support/docs/links.ts'
import type { Example, Recording } from './http-examples.ts'
import { blocks, code, codeBlock, page, sentence, table } from './markdown.ts'

interface OpenApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> }
}

type Content = Readonly<Record<string, { readonly schema?: Schema }>>

interface Operation {
  readonly summary?: string
  readonly 'x-right'?: string
  readonly tags: readonly string[]
  readonly parameters?: readonly Parameter[]
  readonly requestBody?: { readonly content: Content }
  readonly responses: Readonly<Record<string, Response>>
}

interface Route extends Operation {
  readonly method: string
  readonly path: string
}

interface Parameter {
  readonly name: string
  readonly in: string
  readonly required?: boolean
  readonly description?: string
  readonly schema: Schema
}

interface Response {
  readonly description?: string
  readonly content?: Content
  readonly headers?: Readonly<Record<string, { readonly description?: string }>>
}

interface Schema {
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

/** Section titles by tag. Other tags follow, under their own names. */
const titles: Readonly<Record<string, string>> = {
  locks: 'Locks',
  requests: 'Requests',
  sessions: 'Sessions',
  jobs: 'Jobs',
  partitions: 'Partitions',
  pauses: 'Pauses',
  identities: 'Identities',
  cluster: 'Cluster',
  operation: 'Node',
}

/** Errors that are not specific to a route, and are listed only once. */
const commonErrors = [
  ...['invalid_request', 'unauthenticated', 'forbidden', 'foreign_origin', 'too_large', 'unsupported_media_type'],
  ...['wrong_cluster', 'internal', 'no_leader', 'overloaded', 'disk_low', 'outcome_unknown'],
]

export function httpApiPage({ openApi, examples }: Recording): string {
  const document: OpenApiDocument = JSON.parse(openApi)
  const schemas = new Schemas(document)
  const routes = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ ...operation, path, method: method.toUpperCase() })),
  )
  const tags = new Set([...Object.keys(titles), ...routes.flatMap((route) => route.tags)])
  const sections = [...tags]
    .map((tag) => ({ title: titles[tag] ?? tag, routes: routes.filter((route) => route.tags.includes(tag)) }))
    .filter((section) => section.routes.length > 0)
  const examplesOf = (route: Route) => examples.filter((example) => routeOf(example, routes) === route)
  return page(
    'HTTP API reference',
    'the OpenAPI document and the responses of a running cluster',
    `Every route of the HTTP API, with an example. Start with [Using the HTTP API](../guides/http.md), and follow the rules in
[Writing a client](../guides/writing-a-client.md). Each node serves this reference as an OpenAPI document at \`/openapi.json\`,
and as an interactive page at \`/docs\`.`,
    '## Routes',
    table(
      ['Route', 'Description'],
      sections.flatMap((section) => section.routes).map((route) => [linkTo(headingOf(route)), sentence(route.summary)]),
    ),
    conventions,
    formatHeaders(routes),
    sections.map(({ title, routes }) =>
      blocks(
        `## ${title}`,
        routes.map((route) => formatRoute(route, schemas, examplesOf(route))),
      ),
    ),
    '## Objects',
    schemas.shared.map((name) =>
      blocks(`### ${name}`, schemas.fields(document.components.schemas[name] ?? {}, 'response')),
    ),
  )
}

const conventions = `## Conventions

- Any node handles any call.
- Bodies are JSON, sent with \`Content-Type: application/json\`. You can omit a body that has no required field. An unknown
  field is rejected with 400, so a misspelled \`waitMs\` cannot go unnoticed.
- An optional field of a body may be \`null\`, which means that it is absent. The exception is \`token\`, because a revoke or
  break without one affects every holder.
- Durations are integers in milliseconds, and their names end in \`Ms\`.
- Fencing tokens are integers below 2^53. Every grant gets a higher one.
- Percent-encode a lock name in a path, including \`/\` as \`%2F\`. A name has 1 to 512 bytes of UTF-8, without control
  characters or byte order marks. Names are compared byte by byte, so the two Unicode forms of \`café\` are two locks.
- An error response is a [problem object](#problem) with a \`code\` from [Errors](errors.md). Each route lists only its own codes,
  and not these general ones: ${commonErrors.map(code).join(', ')}.
- Each route names the [permission](../operations/access-control.md) that it needs if the cluster has access control.
- The examples are real exchanges. They omit the [common headers](#headers), and have fixed values for IDs, dates and log indexes.`

function formatHeaders(routes: readonly Route[]): string {
  const sent = routes.flatMap(({ parameters = [] }) => parameters).filter((parameter) => parameter.in === 'header')
  const received = routes
    .flatMap(({ responses }) => Object.values(responses))
    .flatMap(({ headers = {} }) => Object.entries(headers))
  const rows = [
    ['Authorization', 'request', '`Bearer`, followed by an access key or a JWT'],
    ...sent.map(({ name, description }) => [name, 'request', description]),
    ...received.map(([name, { description }]) => [name, 'response', description]),
  ].map(([name = '', where = '', description]) => [code(name), where, sentence(description)])
  return blocks(
    '## Headers',
    table(['Header', 'In', 'Description'], [...new Map(rows.map((row) => [`${row[0]} ${row[1]}`, row])).values()]),
  )
}

function formatRoute(route: Route, schemas: Schemas, examples: readonly Example[]): string {
  if (examples.length === 0) throw new Error(`${headingOf(route)} has no example: add one to http-examples.ts`)
  const permission = route['x-right'] === undefined ? 'Needs no permission.' : `Permission: ${code(route['x-right'])}.`
  const query = (route.parameters ?? []).filter((parameter) => parameter.in === 'query')
  const queryRows = query.map(({ name, required, description, schema }) =>
    schemas.row(name, { ...schema, description: description ?? '' }, required === true ? ', required' : ''),
  )
  const body = schemas.fields(route.requestBody?.content['application/json']?.schema ?? {}, 'request')
  const responses = Object.entries(route.responses)
  const errors = responses.flatMap(([status, { description = '' }]) =>
    (Number(status) < 400 ? [] : (description.match(/(?<=^`)\w+(?=`)/gm) ?? []))
      .filter((name) => !commonErrors.includes(name))
      .map((name) => `${status} ${code(name)}`),
  )
  return blocks(
    `### ${headingOf(route)}`,
    `${sentence(route.summary)} ${permission}`,
    table(['Query parameter', 'Type', 'Description'], queryRows),
    body,
    responses
      .filter(([status]) => Number(status) < 400)
      .map(([status, response]) => formatResponse(status, response, schemas)),
    errors.length === 0 ? '' : `**Errors:** ${errors.join(', ')}.`,
    examples.map(({ caption, request, response }) =>
      blocks(
        `**Example${caption === '' ? '' : `: ${caption}`}**`,
        codeBlock('http', request),
        codeBlock('http', response),
      ),
    ),
  )
}

function formatResponse(status: string, { description, content = {} }: Response, schemas: Schemas): string {
  const schema = content['application/json']?.schema ?? {}
  const shared = schemas.sharedNameOf(schema)
  const heading = `**Response ${status}:** ${sentence(description)}`
  return shared === undefined
    ? blocks(heading, schemas.fields(schema, 'response'))
    : `${heading} See [${shared}](#${anchorOf(shared)}).`
}

/** Formats schemas. An object that several places use gets its own section, and any other is shown where it is used. */
class Schemas {
  readonly shared: readonly string[]
  readonly #byName: Readonly<Record<string, Schema>>

  constructor(document: OpenApiDocument) {
    const text = JSON.stringify(document)
    this.#byName = document.components.schemas
    this.shared = Object.keys(this.#byName)
      .filter((name) => text.split(`"#/components/schemas/${name}"`).length > 2)
      .toSorted()
  }

  sharedNameOf({ $ref }: Schema): string | undefined {
    return this.shared.find((name) => $ref?.endsWith(`/${name}`))
  }

  fields(schema: Schema, use: 'request' | 'response'): string {
    return table([use === 'request' ? 'Body field' : 'Field', 'Type', 'Description'], this.#rows(schema, use, ''))
  }

  row(name: string, schema: Schema, presence: string): readonly string[] {
    const { minimum, maximum = Number.MAX_SAFE_INTEGER, description } = schema
    const range = minimum === undefined || maximum === Number.MAX_SAFE_INTEGER ? '' : `From ${minimum} to ${maximum}.`
    const byDefault = schema.default === undefined ? '' : `Default: ${code(JSON.stringify(schema.default))}.`
    return [
      code(name),
      this.#typeOf(schema) + presence,
      [sentence(description), range, byDefault].filter(Boolean).join(' '),
    ]
  }

  #rows(schema: Schema, use: 'request' | 'response', prefix: string): (readonly string[])[] {
    const { properties = {}, required = [] } = this.#resolve(schema)
    const [ifRequired, ifOptional] = use === 'request' ? [', required', ''] : ['', ', optional']
    return Object.entries(properties).flatMap(([name, field]) => {
      const inner = field.items ?? field.anyOf?.[0] ?? field
      const path = `${prefix}${name}${field.items === undefined ? '' : '[]'}.`
      return [
        this.row(
          prefix + name,
          use === 'request' ? withoutNull(field) : field,
          required.includes(name) ? ifRequired : ifOptional,
        ),
        ...(this.sharedNameOf(inner) === undefined ? this.#rows(inner, use, path) : []),
      ]
    })
  }

  #typeOf(schema: Schema): string {
    const shared = this.sharedNameOf(schema)
    if (shared !== undefined) return `[${shared}](#${anchorOf(shared)})`
    const { type = 'any', enum: values, anyOf, items } = this.#resolve(schema)
    if (values !== undefined) return values.map((value) => code(JSON.stringify(value))).join(' or ')
    if (anyOf !== undefined) return anyOf.map((one) => this.#typeOf(one)).join(' or ')
    return items === undefined ? [type].flat().join(' or ') : `array of ${this.#typeOf(items)}`
  }

  #resolve(schema: Schema): Schema {
    return this.#byName[schema.$ref?.split('/').at(-1) ?? ''] ?? schema
  }
}

/** The conventions say once that every optional field of a request may be null. */
function withoutNull(field: Schema): Schema {
  return typeof field.type === 'object' ? { ...field, type: field.type.filter((type) => type !== 'null') } : field
}

/** A literal path wins over a template, as in the router. */
function routeOf({ method, path }: Example, routes: readonly Route[]): Route | undefined {
  const candidates = routes.filter((route) => route.method === method)
  return (
    candidates.find((route) => route.path === path) ??
    candidates.find((route) => new RegExp(`^${route.path.replaceAll(/\{\w+\}/g, '[^/]+')}$`).test(path))
  )
}

function headingOf({ method, path }: Route): string {
  return `${method} ${path}`
}

function linkTo(heading: string): string {
  return `[${code(heading)}](#${anchorOf(heading)})`
}
