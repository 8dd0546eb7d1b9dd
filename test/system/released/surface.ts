// The public surface of a build: every name that a program, a script or a dashboard can depend on, as lines of text such
// as `route post /v1/sessions`. Only the entry points of the current build are assumed to stay at their paths.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fromRoot } from '../../support/checkout.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { fileOf, readJson, startScript } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import type { MixedCluster } from '../../support/releases/mixed-cluster.ts'
import { removedServedNames } from './removed-names.ts'

/** The names that a build has without running a node. `nodeHelp` is the output of its node's `--help`. */
export async function packageNames(build: Build, nodeHelp: string): Promise<readonly string[]> {
  const lists = await Promise.all([exportNames(build), commandNames(build), exitCodeNames(build)])
  return [...lists.flat(), ...variableNames(build, nodeHelp)]
}

/** The names that nodes serve. Some metrics exist only at the leader, with TLS, or after a read or a queued acquire. */
export async function servedNames(cluster: MixedCluster): Promise<readonly string[]> {
  const leader = cluster.member(0)
  await cluster.transferTo(leader)
  const lock = `/v1/locks/${crypto.randomUUID()}`
  for (const waitMs of [0, 50]) await leader.post(`${lock}/acquire`, { waitMs })
  await leader.get(lock)
  const api = await leader.get('/openapi.json')
  // On a busy machine, an election may have moved the leadership in the meantime.
  const metrics = await until(`${leader.id} reports its metrics as the leader`, async () => {
    await cluster.transferTo(leader)
    const { text } = await leader.get('/metrics')
    return /^holdfast_is_leader(?:\{.*\})? 1$/m.test(text) && text
  })
  return [...apiNames(api.body), ...metricNames(metrics)]
}

/** Returns the names that the cluster no longer serves, except for those that were removed on purpose. */
export async function lostServedNames(cluster: MixedCluster, released: readonly string[]): Promise<readonly string[]> {
  const missing = missingNames(released, await servedNames(cluster))
  return missing.filter((name) => !removedServedNames.some((pattern) => pattern.test(name)))
}

export function missingNames(released: readonly string[], now: readonly string[]): readonly string[] {
  const present = new Set(now)
  return [...new Set(released)].filter((name) => !present.has(name))
}

/** The compiled files of a build that end in `extension`, with their contents. */
export function filesOf(build: Build, extension: string) {
  return readdirSync(fileOf(build, ''), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(extension))
    .map((name) => ({ path: fileOf(build, name), text: readFileSync(fileOf(build, name), 'utf8') }))
}

type ExportTarget =
  | string
  | { readonly types?: ExportTarget; readonly import?: ExportTarget; readonly default: ExportTarget }

/** The entry points of the package, each with the path of its code or of its type declarations. */
export function entryPoints(
  { directory }: Build,
  condition: 'import' | 'types' = 'import',
): ReadonlyMap<string, string> {
  const pathOf = (target: ExportTarget): string =>
    typeof target === 'string' ? join(directory, target) : pathOf(target[condition] ?? target.import ?? target.default)
  return new Map(
    Object.entries<ExportTarget>(readJson(directory, 'package.json').exports).map(([name, to]) => [name, pathOf(to)]),
  )
}

async function exportNames(build: Build): Promise<readonly string[]> {
  const methodsOf = (prototype: object | null | undefined): readonly string[] =>
    prototype && prototype !== Object.prototype
      ? [...Object.getOwnPropertyNames(prototype), ...methodsOf(Object.getPrototypeOf(prototype))]
      : []
  const names: string[] = []
  for (const [entry, path] of entryPoints(build)) {
    names.push(`entry ${entry}`)
    if (!/\.m?js$/.test(path)) continue
    for (const [name, value] of Object.entries<{ prototype?: object }>(await import(path)))
      names.push(
        `export ${entry} ${name}`,
        ...methodsOf(value.prototype).map((key) => `method ${entry} ${name}.${key}`),
      )
  }
  return names
}

export async function commandNames(build: Build): Promise<readonly string[]> {
  const script = fromRoot('test/system/released/list-commands.ts')
  const { code, out, err } = await startScript([script, fileOf(build, 'cli/main.js')]).exit
  if (code !== 0) throw new Error(`cannot list the commands of ${build.version}: ${err}`)
  return out.split('\n')
}

/** The exit codes of the node and of the CLI, from every module that exports a table of them. */
async function exitCodeNames(build: Build): Promise<readonly string[]> {
  const names: string[] = []
  for (const { path, text } of filesOf(build, '.js')) {
    const [, table] = /^export const (\w*[eE]xitCodes) =/m.exec(text) ?? []
    if (table === undefined) continue
    for (const [name, { code }] of Object.entries<{ code: number }>((await import(path))[table]))
      names.push(`exit ${name} ${code}`)
  }
  return names
}

/** The environment variables that the build reads or sets, found in its code and in the node's help. */
function variableNames(build: Build, nodeHelp: string): readonly string[] {
  const texts = [nodeHelp, ...filesOf(build, '.js').map(({ text }) => text)]
  return texts.flatMap((text) => text.match(/\bHOLDFAST_[A-Z_]*[A-Z]\b/g) ?? []).map((name) => `variable ${name}`)
}

function metricNames(text: string): readonly string[] {
  const declared = [...text.matchAll(/^# TYPE (holdfast_\w+) (\w+)/gm)].map(([, name, type]) => `${type} ${name}`)
  const sampled = [...text.matchAll(/^(holdfast_\w+)(?:\{(.*)\})? \S+$/gm)].flatMap(([, metric, labels = '']) => [
    `metric ${metric}`,
    ...[...labels.matchAll(/(\w+)="/g)].map(([, label]) => `label ${metric} ${label}`),
  ])
  return [...declared, ...sampled]
}

/** The parts of OpenAPI that carry names. One loose type stands for operations, parameters, messages and schemas. */
interface ApiNode {
  readonly $ref?: string
  readonly paths?: Readonly<Record<string, Readonly<Record<string, ApiNode>>>>
  readonly operationId?: string
  readonly parameters?: readonly ApiNode[]
  readonly in?: string
  readonly name?: string
  readonly requestBody?: ApiNode
  readonly responses?: Readonly<Record<string, ApiNode>>
  readonly headers?: object
  readonly content?: Readonly<Record<string, ApiNode>>
  readonly schema?: ApiNode
  readonly properties?: Readonly<Record<string, ApiNode>>
  readonly items?: ApiNode
  readonly anyOf?: readonly ApiNode[]
  readonly oneOf?: readonly ApiNode[]
  readonly allOf?: readonly ApiNode[]
  readonly enum?: readonly unknown[]
  readonly 'x-extensible-enum'?: readonly string[]
  readonly const?: string
}

/** Only a string is a name. */
function valuesOf(node: ApiNode): readonly string[] {
  return (node.enum ?? node['x-extensible-enum'] ?? [node.const]).filter((value) => typeof value === 'string')
}

/** Routes, parameters, statuses, headers, fields and enum values of an OpenAPI document. References are followed. */
function apiNames(document: ApiNode): readonly string[] {
  const resolve = (node: ApiNode): ApiNode => {
    const keys = node.$ref?.split('/').slice(1)
    return keys ? resolve(keys.reduce((parent, key) => Reflect.get(parent, key), document)) : node
  }
  const namesIn = (path: string, reference: ApiNode | undefined, ancestors: readonly ApiNode[]): readonly string[] => {
    const node = reference && resolve(reference)
    if (node === undefined || ancestors.includes(node)) return []
    const visit = (at: string, child: ApiNode | undefined) => namesIn(at, child, [...ancestors, node])
    const named = (kind: string, at: string, child: ApiNode) => [`${kind} ${at}`, ...visit(at, child)]
    const { parameters = [], responses = {}, content = {}, properties = {}, anyOf = [], oneOf = [], allOf = [] } = node
    return [
      ...(node.operationId === undefined ? [] : [`operation ${path} ${node.operationId}`]),
      ...parameters.map(resolve).flatMap((each) => named('parameter', `${path} ${each.in} ${each.name}`, each)),
      ...visit(`${path} body`, node.requestBody),
      ...Object.entries(responses).flatMap(([status, response]) => named('response', `${path} ${status}`, response)),
      ...Object.keys(node.headers ?? {}).map((header) => `header ${path} ${header.toLowerCase()}`),
      ...Object.entries(properties).flatMap(([key, field]) => named('field', `${path}.${key}`, field)),
      ...visit(`${path}[]`, node.items),
      ...valuesOf(node).map((value) => `value ${path} ${value}`),
      ...[...Object.values(content), node.schema, ...anyOf, ...oneOf, ...allOf].flatMap((part) => visit(path, part)),
    ]
  }
  return Object.entries(document.paths ?? {}).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) => [
      `route ${method} ${path}`,
      ...namesIn(`${method} ${path}`, operation, []),
    ]),
  )
}
