// Three real nodes with TLS and access keys, which all histories of a seed share, and their outages.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { precondition } from '../../support/harness-error.ts'
import { holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import type { HttpCall, HttpResponse } from '../../support/processes/http-client.ts'
import { ClusterNode, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { nodes, outageMaxMs } from './plan.ts'
import type { NodeIndex, Outage } from './plan.ts'
import type { Timeline } from './timeline.ts'

/** The nodes advertise these names with `clientPort`. Each process resolves them to its own relays. */
export const hostNames = nodes.map((node) => `n${node + 1}.holdfast.test`)
export const clientPort = 8443
const advertisedUrls = hostNames.map((host) => `https://${host}:${clientPort}`)

export class Cluster {
  readonly nodes: readonly ClusterNode[]
  readonly #directory: string

  private constructor({ nodes, members, directory }: ProcessCluster) {
    this.#directory = directory
    this.nodes = nodes.map(({ place }, index) => {
      const flags = {
        'http-url': advertisedUrls[index] ?? '',
        'http-cert': this.#file(`${place.id}.pem`),
        'http-key': this.#file(`${place.id}.key`),
        'peer-cert': this.#file(`${place.id}.pem`),
        'peer-key': this.#file(`${place.id}.key`),
        'peer-ca': this.#file('ca.pem'),
        'access-file': this.#file('access.json'),
      }
      return new ClusterNode(place, members, directory, { flags, isOptimized: true })
    })
  }

  static async start(t: Test): Promise<Cluster> {
    const cluster = new Cluster(await ProcessCluster.prepare(t, nodes.length))
    t.teardown(() => Promise.all(cluster.nodes.map((node) => node.kill())))
    await cluster.#createCredentials(t)
    for (const node of cluster.nodes) node.start()
    await Promise.all(cluster.nodes.map((node) => cluster.#awaitReady(node)))
    return cluster
  }

  /** All the settings that the process of a history gets. */
  get clientVariables(): Readonly<Record<string, string>> {
    return {
      HOLDFAST_ENDPOINTS: advertisedUrls.join(),
      HOLDFAST_CA_FILE: this.#file('ca.pem'),
      HOLDFAST_KEY_FILE: this.#file('application.key'),
    }
  }

  /** Returns a client that reaches the nodes without relays. */
  connectDirectly(): LockClient {
    const endpoints = this.nodes.map(directUrl)
    return new LockClient({ endpoints, caFile: this.#file('ca.pem'), keyFile: this.#file('admin.key') })
  }

  /** Plays an outage and the transfer before it, and returns a description of what it hit. */
  async play(outage: Outage, timeline: Timeline): Promise<string> {
    const node = this.#node(outage.node)
    await timeline.reach(outage.transferAtMs)
    await this.#transferLeadership(this.#node(outage.leader))
    timeline.note(`cluster: ${this.#node(outage.leader).id} is made the leader`)
    await timeline.reach(outage.atMs)
    const role = (await this.#leaderSeenBy(node)) === node.id ? 'the leader' : 'a follower'
    timeline.note(`cluster: ${outage.kind} of ${node.id}, ${role}`)
    if (outage.kind === 'freeze') {
      node.signal('SIGSTOP')
      await sleep(outage.downMs)
      node.signal('SIGCONT')
    } else {
      await Promise.all([outage.kind === 'crash' ? node.kill() : node.stop(), sleep(outage.downMs)])
      node.start()
    }
    await this.#awaitReady(node)
    timeline.note(`cluster: ${node.id} is ready again`)
    const isInTime = timeline.nowMs <= outage.atMs + outageMaxMs
    precondition(isInTime, `${node.id} returned too late for the histories that rely on it. Use an idle machine.`)
    return `${outage.kind} of ${role}`
  }

  async #createCredentials(t: Test): Promise<void> {
    const run = async (...args: string[]): Promise<string> => {
      const { code, out, err } = await holdfast(t, args)
      precondition(code === 0, err)
      return out
    }
    const hosts = ['127.0.0.1', ...hostNames].flatMap((host) => ['--host', host])
    await run('tls', 'ca', '--dir', this.#directory)
    for (const { id } of this.nodes) await run('tls', 'cert', id, ...hosts, '--dir', this.#directory)
    for (const [name, permission] of Object.entries({ admin: '--administer', application: '--hold=histories/' })) {
      const key = await run('key', 'add', name, permission, '--file', this.#file('access.json'))
      writeFileSync(this.#file(`${name}.key`), key, { mode: 0o600 })
    }
  }

  async #transferLeadership(to: ClusterNode): Promise<void> {
    await until(`${to.id} leads`, async () => {
      if ((await this.#leaderSeenBy(to)) === to.id) return true
      await this.#call(to, '/v1/cluster/transfer', { body: { to: to.id } })
      return false
    })
  }

  async #leaderSeenBy(node: ClusterNode): Promise<unknown> {
    const { body } = await this.#call(node, '/v1/cluster', { method: 'GET' })
    return body['leader']
  }

  async #awaitReady(node: ClusterNode): Promise<void> {
    const isReady = async () => (await this.#call(node, '/readyz', { method: 'GET' })).status === 200
    const hasExited = node.exited().then(() => false)
    const hasStarted = await Promise.race([until(`${node.id} is ready`, isReady, 200), hasExited])
    if (!hasStarted) throw new Error(`${node.id} has exited:\n${node.log}`)
  }

  #call(node: ClusterNode, path: string, options: HttpCall): Promise<HttpResponse> {
    const headers = { authorization: `Bearer ${readFileSync(this.#file('admin.key'), 'utf8').trim()}` }
    return call(directUrl(node) + path, { headers, ca: readFileSync(this.#file('ca.pem'), 'utf8'), ...options })
  }

  #node(index: NodeIndex): ClusterNode {
    const node = this.nodes[index]
    precondition(node !== undefined, `there is no node ${index}`)
    return node
  }

  #file(name: string): string {
    return join(this.#directory, name)
  }
}

function directUrl({ url }: ClusterNode): string {
  return url.replace('http:', 'https:')
}
