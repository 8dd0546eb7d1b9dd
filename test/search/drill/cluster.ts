// The cluster of the production guide on loopback, with the manual's gateways in front of it. Its certificates and settings
// come from the guide's commands. The nodes, the CLI and the Node.js client run from one installed package.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { startProxy } from '../../support/proxies/proxy.ts'
import type { Proxy, ProxyName } from '../../support/proxies/proxy.ts'
import type { Build } from '../../support/releases/builds.ts'
import { install } from '../../support/releases/installation.ts'
import { commandsBelow, productionGuide } from '../../support/docs/pages.ts'
import { call, callCluster } from '../../support/processes/http-client.ts'
import { ClusterNode, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { recipe } from './recipes.ts'

export const routes = ['direct', 'haproxy', 'nginx'] as const
export type Route = (typeof routes)[number]

export class Cluster {
  readonly nodes: readonly ClusterNode[]
  readonly gateways = new Map<ProxyName, Proxy>()
  readonly packageDirectory: string
  readonly #directory: string
  readonly #caFile: string

  private constructor({ directory, nodes, members }: ProcessCluster) {
    this.#directory = directory
    this.#caFile = join(directory, 'tls/ca.pem')
    this.packageDirectory = join(directory, 'package')
    const program = join(this.packageDirectory, 'build/src/main.js')
    this.nodes = nodes.map(({ id, place }) => {
      const flags = documentedFlags({ id, directory })
      return new ClusterNode(place, members, directory, { program, flags, isOptimized: true })
    })
    const cli = join(this.packageDirectory, 'build/bundled/cli/main.js')
    mkdirSync(join(directory, 'bin'))
    writeFileSync(join(directory, 'bin/holdfast'), `#!/bin/sh\nexec node '${cli}' "$@"\n`, { mode: 0o755 })
  }

  static async start(t: Test, build: Build): Promise<Cluster> {
    const cluster = new Cluster(await ProcessCluster.prepare(t, 3))
    t.teardown(() => Promise.all(cluster.nodes.map((node) => node.kill())))
    await cluster.install(build)
    const step = { page: productionGuide, heading: '2. Create certificates and an administrator key', language: 'sh' }
    await cluster.shell(recipe(step, { '--host': '--host 127.0.0.1 --host' }))
    await Promise.all(cluster.nodes.map((node) => cluster.startNode(node)))
    const identities = () => cluster.request<{ revision: number }>('identities')
    await until('the identities are replicated', async () => (await identities()).revision > 0, 200)
    const upstream = { ports: cluster.nodes.map(({ place }) => place.httpPort), caFile: cluster.#caFile }
    for (const name of ['haproxy', 'nginx'] as const) cluster.gateways.set(name, await startProxy(t, name, upstream))
    return cluster
  }

  /** Replaces the package under whatever runs from it. ../../support/releases/installation.ts also tests the time without files. */
  async install(build: Build): Promise<void> {
    const next = `${this.packageDirectory}.next`
    const previous = `${this.packageDirectory}.previous`
    install(build, next)
    if (existsSync(this.packageDirectory)) renameSync(this.packageDirectory, previous)
    renameSync(next, this.packageDirectory)
    await rm(previous, { recursive: true, force: true })
  }

  async startNode(node: ClusterNode): Promise<void> {
    node.start()
    const probe = () => call(`${urlOf(node)}/readyz`, { method: 'GET', ca: readFileSync(this.#caFile, 'utf8') })
    await until(`${node.id} is ready`, async () => (await probe()).status === 200, 200)
  }

  /** The environment of a client, except for its access key. */
  variablesFor(route: Route): Readonly<Record<string, string>> & { readonly PATH: string } {
    const direct = { HOLDFAST_ENDPOINTS: this.nodes.map(urlOf).join(), HOLDFAST_CA_FILE: this.#caFile }
    const PATH = [join(this.#directory, 'bin'), dirname(process.execPath), process.env['PATH']].join(delimiter)
    return { ...(route === 'direct' ? direct : this.gateways.get(route)?.variables), PATH }
  }

  /** Runs commands on the administrator's workstation. */
  async shell(commands: string): Promise<void> {
    const env = { ...this.variablesFor('direct'), HOLDFAST_KEY_FILE: 'admin.key' }
    await promisify(execFile)('bash', ['--norc', '-ec', commands], { cwd: this.#directory, env })
  }

  /** Calls the API of the first node as an administrator: with POST if there is a body, and otherwise with GET. */
  async request<Response>(path: string, body?: object): Promise<Response> {
    const [url] = this.nodes.map(urlOf)
    const headers = { authorization: `Bearer ${readFileSync(join(this.#directory, 'admin.key'), 'utf8').trim()}` }
    const ca = readFileSync(this.#caFile, 'utf8')
    const response = await callCluster(`${url}/v1/${path}`, { method: body ? 'POST' : 'GET', body, headers, ca })
    assert.equal(response.status, 200, response.text)
    return response.body as Response
  }

  /** The drill's network loses no packets, so none of its faults may make a node suspect the MTU. */
  get mtuWarnings(): readonly string[] {
    return this.nodes.flatMap(({ log }) => log.match(/^.*\bMTU\b.*$/gm) ?? [])
  }

  member(role: 'leader' | 'follower'): Promise<ClusterNode> {
    return until('a leader is known', async () => {
      const { leader } = await this.request<{ leader: string | null }>('cluster')
      return leader !== null && (this.nodes.find(({ id }) => (id === leader) === (role === 'leader')) ?? null)
    })
  }
}

function urlOf({ url }: ClusterNode): string {
  return url.replace('http:', 'https:')
}

/** The guide's settings of a node, without its addresses, and with the files on the workstation. */
function documentedFlags({ id, directory }: { id: string; directory: string }): Record<string, string> {
  const settings = commandsBelow(productionGuide, '3. Start the nodes')
    .replaceAll('n$n', id)
    .replaceAll('/etc/holdfast/access.json', join(directory, 'access.json'))
    .replaceAll('/etc/holdfast', join(directory, 'tls'))
    .replaceAll('/var/log/holdfast/', join(directory, `${id}-`))
  const lines = [...settings.matchAll(/^HOLDFAST_(\w+)=([^:\n]+)$/gm)]
  return Object.fromEntries(lines.map(([, name = '', value = '']) => [name.toLowerCase().replaceAll('_', '-'), value]))
}
