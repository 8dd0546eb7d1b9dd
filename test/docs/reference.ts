// Generates docs/reference/http-api.md from the server's OpenAPI document, the server and client errors, the CLI's commands and
// exit codes, and the node's settings and exit codes.
import { readFileSync } from 'node:fs'
import { exitCodes } from '../../src/cli/common/exit-codes.ts'
import { createProgram } from '../../src/cli/program.ts'
import { options } from '../../src/server/flags.ts'
import { exitCodes as nodeExitCodes } from '../../src/server/exit-codes.ts'
import { errorRows } from '../../src/api/errors.ts'
import { root } from './pages.ts'

export interface OpenApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Route>>>>
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> }
}

interface Route {
  readonly summary?: string
  readonly 'x-right'?: string
  readonly tags?: readonly string[]
  readonly parameters?: readonly Parameter[]
  readonly requestBody?: { readonly required?: boolean; readonly content: Readonly<Record<string, { schema: Schema }>> }
  readonly responses: Readonly<Record<string, Response>>
}

interface Parameter {
  readonly name: string
  readonly in: string
  readonly required?: boolean
  readonly description?: string
  readonly schema?: Schema
}

interface Response {
  readonly description?: string
  readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>
}

interface Schema {
  readonly type?: string | readonly string[]
  readonly description?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly enum?: readonly unknown[]
  readonly const?: unknown
  readonly anyOf?: readonly Schema[]
  readonly minimum?: number
  readonly maximum?: number
  readonly default?: unknown
}

const sections = [
  ['sessions', 'Sessions'],
  ['locks', 'Locks'],
  ['requests', 'Requests'],
  ['jobs', 'Jobs'],
  ['cluster', 'Cluster'],
  ['operation', 'Operation'],
] as const

/** The paths of the document, with every reference replaced by its schema. */
function inlineSchemas({ paths, components }: OpenApiDocument): OpenApiDocument['paths'] {
  const inline = (_key: string, value: { $ref?: string; anyOf?: readonly Schema[] } | null): unknown => {
    const { $ref, anyOf, ...rest } = value ?? {}
    if ($ref !== undefined)
      return { ...JSON.parse(JSON.stringify(components.schemas[$ref.split('/').at(-1) ?? '']), inline), ...rest }
    return anyOf?.[1]?.type === 'null' ? { ...anyOf[0], ...rest, type: ['object', 'null'] } : value
  }
  return JSON.parse(JSON.stringify(paths), inline)
}

export function writeReference(document: OpenApiDocument): string {
  const routes = Object.entries(inlineSchemas(document)).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, route]) => ({ path, method: method.toUpperCase(), route })),
  )
  const chapters = sections.flatMap(([tag, title]) => {
    const ofTag = routes.filter(({ route }) => route.tags?.includes(tag) === true)
    return [`## ${title}`, ...ofTag.map(formatRoute)]
  })
  return `${[opening, ...chapters, formatErrors(), formatClientErrors(), formatCommandLine(), formatNode()].join('\n\n')}\n`
}

const opening = `# Reference

This page is generated from the schemas that validate requests and write answers. To change it, change those and run
\`UPDATE=1 npm test\`. \`GET /openapi.json\` gives the same as an OpenAPI document.

Every node answers every call. Durations are integers in milliseconds, and their names end in \`Ms\`. A body may be left out
if all its fields are optional. Every answer has these headers:

- \`Holdfast-Index\`: the log index that the answer reflects
- \`Holdfast-Cluster\`: the id of the cluster
- \`Holdfast-Leader\`: the address of the leader, while one is known. In your network another server may have this address, so
  check \`Holdfast-Cluster\` in its answers.`

function formatRoute({ path, method, route }: { path: string; method: string; route: Route }): string {
  const right = route['x-right'] === undefined ? 'Open to all.' : `Right: \`${route['x-right']}\`.`
  const parts = [`### ${method} ${path}`, `${sentence(route.summary ?? '')} ${right}`]
  const query = (route.parameters ?? []).filter(
    (parameter) => parameter.in !== 'path' && parameter.name !== 'Holdfast-Api',
  )
  if (query.length > 0) parts.push(list(query.map(formatParameter)))
  const body = route.requestBody?.content['application/json']?.schema
  if (body?.properties !== undefined) parts.push(`Body:\n\n${list(formatFields(body))}`)
  parts.push(
    `Answers:\n\n${list(Object.entries(route.responses).map(([status, answer]) => formatResponse(status, answer)))}`,
  )
  return parts.filter((part) => part !== '').join('\n\n')
}

function formatParameter({ name, in: where, required, description, schema }: Parameter): string {
  const kind = where === 'header' ? 'header' : 'query'
  return `${kind} \`${name}\`${required === true ? '' : ', optional'}${tail(description, schema)}`
}

function formatFields({ properties = {}, required = [] }: Schema): string[] {
  return Object.entries(properties).map(([name, schema]) => {
    const optional = required.includes(name) ? '' : ', optional'
    return `\`${name}\`: ${typeOf(schema)}${optional}${tail(schema.description, schema)}`
  })
}

function formatResponse(status: string, { description, content }: Response): string {
  const schema = Object.values(content ?? {})[0]?.schema
  if (Number(status) >= 400) return `**${status}**: ${codesIn(description ?? '')}`
  return `**${status}**${schema === undefined || status === '204' ? ': no body' : `: ${shapeOf(schema)}`}`
}

/**
 * Extracts the error codes from a response description, which has one paragraph per code. A separate table explains
 * them.
 */
function codesIn(description: string): string {
  return [...description.matchAll(/^`\w+`/gm)].join(', ')
}

/** Formats a response's fields and types, without descriptions. */
function shapeOf(schema: Schema): string {
  if (schema.properties === undefined) return typeOf(schema)
  const required = schema.required ?? []
  const fields = Object.entries(schema.properties).map(
    ([name, field]) => `${name}${required.includes(name) ? '' : '?'}: ${nested(field)}`,
  )
  return `\`{ ${fields.join(', ')} }\``
}

function nested(schema: Schema): string {
  const orNull = Array.isArray(schema.type) && schema.type.includes('null') ? ' or null' : ''
  if (schema.properties !== undefined) return shapeOf(schema).replaceAll('`', '') + orNull
  if (schema.items !== undefined) return `[${nested(schema.items)}]`
  return typeOf(schema)
}

function typeOf({ type, enum: values, const: value, anyOf, items }: Schema): string {
  if (values !== undefined) return values.map((one) => JSON.stringify(one)).join(' or ')
  if (value !== undefined) return JSON.stringify(value)
  if (anyOf !== undefined) return anyOf.map(typeOf).join(' or ')
  if (items !== undefined) return `list of ${typeOf(items)}`
  if (typeof type === 'string') return type
  return type === undefined ? 'anything' : type.join(' or ')
}

function tail(description: string | undefined, schema: Schema | undefined): string {
  const { minimum, maximum, default: standard } = schema ?? {}
  const bounds =
    maximum === undefined || maximum === Number.MAX_SAFE_INTEGER || minimum === undefined
      ? []
      : [`${minimum} to ${maximum}`]
  const notes = [...bounds, ...(standard === undefined ? [] : [`default ${JSON.stringify(standard)}`])]
  const inBrackets = notes.length === 0 ? '' : ` (${notes.join('; ')})`
  return `${inBrackets}${description === undefined ? '' : `: ${description}`}`
}

function formatErrors(): string {
  const rows = Object.entries(errorRows)
    .toSorted(([, a], [, b]) => a.status - b.status)
    .map(
      ([code, { status, title, meaning, retryAfterS }]) =>
        `| ${status} | \`${code}\` | ${title} | ${meaning}${retryAfterS === undefined ? '' : ' (`Retry-After`)'} |`,
    )
  return `## Errors

Errors are \`application/problem+json\` (RFC 9457): \`{ type, title, status, code, detail, .. }\`. Programs should switch on
\`code\`, which is always one of these:

| status | code | title | meaning |
| --- | --- | --- | --- |
${rows.join('\n')}`
}

/** Builds the table of client errors from the doc comment on each member of `ClientErrorCode`. */
function formatClientErrors(): string {
  const source = readFileSync(`${root}src/client/shared/errors.ts`, 'utf8')
  const [union = ''] = /^export type ClientErrorCode =$.*?^$/ms.exec(source) ?? []
  const rows = [...union.matchAll(/\/\*\* (.*?) \*\/\s+\| '(\w+)'/g)]
  return `### Errors of holdfast/client

The client rejects with a \`HoldfastError\`. Its \`code\` is one of the codes above, with the same meaning, or one of these. Its
\`details\` depend on the code; in TypeScript \`isHoldfastError(error)\` and a check of \`code\` narrow their type.

| code | meaning |
| --- | --- |
${rows.map(([, meaning, code]) => `| \`${code}\` | ${meaning} |`).join('\n')}`
}

function formatCommandLine(): string {
  const program = createProgram()
  const help = program.createHelp()
  const commands = help.visibleCommands(program).map((command) => {
    const usage = `${command.name()} ${command.usage()}`.replace(/ \[options\]/, '').replaceAll('|', '\\|')
    return `| \`holdfast ${usage}\` | ${help.subcommandDescription(command)} |`
  })
  const codes = Object.values(exitCodes).map(({ code, meaning }) => `| ${code} | ${meaning} |`)
  return `## The command line

\`--help\` after a command shows examples and all its flags. \`--endpoints\` or \`HOLDFAST_ENDPOINTS\` says where the cluster is.

| command | what it does |
| --- | --- |
${commands.join('\n')}

\`run\` and \`elect\` end with the exit code of the command that they ran. \`serve\` ends with the exit codes of a node, which are
below. In all other cases 0 means success, 128 + n means that signal n ended the process, and:

| exit code | meaning |
| --- | --- |
${codes.join('\n')}`
}

function formatNode(): string {
  const settings = options.map(
    ({ flag, variable, meaning, byDefault }) => `| \`--${flag}\` | \`${variable}\` | ${meaning} | ${byDefault} |`,
  )
  const endings = Object.values(nodeExitCodes)
    .toSorted((a, b) => a.code - b.code)
    .map(({ code, meaning }) => `| ${code} | ${meaning} |`)
  return `## A node

\`holdfast serve\` and \`node build/src/main.js\` read these flags or, where a flag is absent, the variable. \`./cluster.sh\` sets
the ids, addresses and folders of its nodes.

| flag | variable | meaning | default |
| --- | --- | --- | --- |
${settings.join('\n')}

When a node ends by itself, its last line on stderr says why and what to do, and its exit code gives the reason. 0 is an orderly
stop. After 10, 11, 12 and 15 a restart alone does not help.

| exit code | meaning |
| --- | --- |
${endings.join('\n')}`
}

function list(lines: readonly string[]): string {
  return lines.map((line) => `- ${line}`).join('\n')
}

function sentence(text: string): string {
  return text === '' ? '' : `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? '' : '.'}`
}
