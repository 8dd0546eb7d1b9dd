// Generates http-api.md from the OpenAPI document of a node and from recorded examples.
import type { Example, Recording } from './http-examples.ts'
import { Schemas, SharedFields } from './http-fields.ts'
import type { RouteFields, Schema } from './http-fields.ts'
import { anchorOf, blocks, code, codeBlock, page, sentence, table } from './markdown.ts'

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

type Success = readonly [status: string, response: Response]

/** The fields of each part of an exchange. */
type Parts = Readonly<Record<'query' | 'body' | 'response', SharedFields>>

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
  const objects = schemas.shared.map((name) => ({
    name,
    link: `[${name}](#${anchorOf(name)})`,
    fields: schemas.fieldsOf(document.components.schemas[name] ?? {}, 'response'),
  }))
  const parts = partsOf(
    sections.flatMap((section) => section.routes),
    objects,
    schemas,
  )
  const examplesOf = (route: Route) => examples.filter((example) => routeOf(example, routes) === route)
  return page(
    'HTTP API reference',
    'the OpenAPI document and the responses of a running cluster',
    `Every route of the HTTP API, with an example. Start with [Using the HTTP API](../guides/http.md), and follow the rules in
[Writing a client](../guides/writing-a-client.md). Each node serves this reference as an OpenAPI document at \`/openapi.json\`,
and as an interactive page at \`/docs\`.`,
    '## Routes',
    sections.map(({ title, routes }) => `- **${title}:** ${routes.map(linkTo).join(', ')}`).join('\n'),
    conventions,
    formatHeaders(routes),
    '## Common fields',
    'These fields mean the same in many routes. Each route or object lists those that it has, after a table of its own fields.',
    Object.values(parts).map((part) => part.formatCommon()),
    sections.map(({ title, routes }) =>
      blocks(
        `## ${title}`,
        routes.map((route) => formatRoute(route, schemas, parts, examplesOf(route))),
      ),
    ),
    '## Objects',
    objects.map((object) => blocks(`### ${object.name}`, parts.response.formatRoute(object))),
  )
}

const conventions = `## Conventions

- Any node handles any call.
- Bodies are JSON, sent with \`Content-Type: application/json\`. You can omit a body that has no required field. An unknown
  field is rejected with 400, so a misspelled \`waitMs\` cannot go unnoticed.
- An optional field of a body may be \`null\`, which means that it is absent. The exception is \`token\`, because a revoke or
  break without one affects every holder.
- In the tables, \`locks[].lock\` is the field \`lock\` of each object in the array \`locks\`.
- Durations are integers in milliseconds, and their names end in \`Ms\`.
- Fencing tokens are integers below 2^53. Every grant gets a higher one.
- Percent-encode a lock name in a path, including \`/\` as \`%2F\`. A name has 1 to 512 bytes of UTF-8, without control
  characters or byte order marks, and is not \`.\` or \`..\`. Names are compared byte by byte, so the two Unicode forms of \`café\` are two locks.
- A successful response has the status 200, unless its route lists others.
- An error response is a [problem object](#problem) with a \`code\` from [Errors](errors.md). Each route lists only its own codes,
  and not these general ones: ${commonErrors.map(code).join(', ')}.
- Each route names the [permission](../operations/access-control.md) that it needs if the cluster has access control.
- The examples are real exchanges. They omit the [common headers](#headers) and the content type of a successful JSON response, and have fixed values for IDs, dates and log indexes.
  Three dots stand for content that another example shows.`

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

function partsOf(routes: readonly Route[], objects: readonly RouteFields[], schemas: Schemas): Parts {
  const queries = routes.map((route) => queryOf(route, schemas))
  const bodies = routes.map((route) => bodyOf(route, schemas))
  const responses = routes.flatMap((route) =>
    successesOf(route)
      .map(([, response]) => schemaOf(response))
      .filter((schema) => schemas.linkTo(schema) === undefined)
      .map((schema) => ({ link: linkTo(route), fields: schemas.splitByBase(schema, 'response').own })),
  )
  return {
    query: new SharedFields('query parameter', queries),
    body: new SharedFields('body field', bodies),
    response: new SharedFields('response field', [...objects, ...responses]),
  }
}

function formatRoute(route: Route, schemas: Schemas, parts: Parts, examples: readonly Example[]): string {
  if (examples.length === 0) throw new Error(`${headingOf(route)} has no example: add one to http-examples.ts`)
  const permission = route['x-right'] === undefined ? 'Needs no permission.' : `Permission: ${code(route['x-right'])}.`
  const errors = Object.entries(route.responses).flatMap(([status, { description = '' }]) =>
    (Number(status) < 400 ? [] : (description.match(/(?<=^`)\w+(?=`)/gm) ?? []))
      .filter((name) => !commonErrors.includes(name))
      .map((name) => `${status} ${code(name)}`),
  )
  return blocks(
    `### ${headingOf(route)}`,
    `${sentence(route.summary)} ${permission}`,
    parts.query.formatRoute(queryOf(route, schemas)),
    parts.body.formatRoute(bodyOf(route, schemas)),
    successesOf(route).map((success) => formatResponse(route, success, schemas, parts)),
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

function formatResponse(route: Route, [status, response]: Success, schemas: Schemas, parts: Parts): string {
  const summary = `**Response ${status}:** ${sentence(response.description)}`
  const link = schemas.linkTo(schemaOf(response))
  if (link !== undefined) return `${summary} See ${link}.`
  const { base, own } = schemas.splitByBase(schemaOf(response), 'response')
  const fields = parts.response.formatRoute({ link: linkTo(route), fields: own })
  if (base !== undefined) return blocks(`${summary} It is like ${base}, except for the following fields.`, fields)
  const followsConventions = successesOf(route).length === 1 && summary === '**Response 200:** Success.'
  return followsConventions ? fields : blocks(summary, fields)
}

function queryOf(route: Route, schemas: Schemas): RouteFields {
  const fields = (route.parameters ?? [])
    .filter((parameter) => parameter.in === 'query')
    .map(({ name, required, description = '', schema }) =>
      schemas.field(name, { ...schema, description }, required === true ? ['required'] : []),
    )
  return { link: linkTo(route), fields }
}

function bodyOf(route: Route, schemas: Schemas): RouteFields {
  return { link: linkTo(route), fields: schemas.fieldsOf(schemaOf(route.requestBody ?? {}), 'request') }
}

function successesOf({ responses }: Route): readonly Success[] {
  return Object.entries(responses).filter(([status]) => Number(status) < 400)
}

function schemaOf({ content }: { readonly content?: Content }): Schema {
  return content?.['application/json']?.schema ?? {}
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

function linkTo(route: Route): string {
  const heading = headingOf(route)
  return `[${code(heading)}](#${anchorOf(heading)})`
}
