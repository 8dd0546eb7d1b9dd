// Three real nodes with access control, whose keys a cell can revoke, and which it can kill or freeze.
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { IdentityEntry, KeyEntry } from '../../../../src/access/access-file.ts'
import { createKey } from '../../../../src/access/access-keys.ts'
import type { CertificateWithKey } from '../../../../src/tls/generate-certificates.ts'
import { call, callCluster } from '../../../support/processes/http-client.ts'
import type { HttpCall, HttpResponse } from '../../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../../support/processes/process-cluster.ts'
import type { ClusterNode, Flags } from '../../../support/processes/process-cluster.ts'
import { authority, certificate } from '../../../support/tls/test-certificates.ts'

/** How a client reaches the nodes. A gateway is one HTTPS endpoint with a path prefix. */
export const routes = ['plaintext', 'TLS', 'gateway'] as const
export type Route = (typeof routes)[number]

export type NodeFault = 'killed' | 'frozen'

interface NodeStatus {
  readonly appliedIndex: number
  /** The digest of the node's last checkpoint. */
  readonly digest: { readonly index: number } | null
}

export class Deployment {
  readonly route: Route
  readonly caFile: string
  /** The certificate of the nodes and of gateways. */
  readonly identity: CertificateWithKey
  readonly operatorKey: string
  /** The key of the clients, unless a cell adds its own. */
  readonly clientKey: string
  readonly #cluster: ProcessCluster
  readonly #accessFile: string
  readonly #identityFile: string
  readonly #operator: KeyEntry
  readonly #clientKeys = new Map<string, KeyEntry>()
  readonly #faults = new Map<ClusterNode, NodeFault>()
  readonly #flags = new Map<ClusterNode, Flags>()

  private constructor(route: Route, cluster: ProcessCluster, identity: CertificateWithKey) {
    this.route = route
    this.identity = identity
    this.caFile = join(cluster.directory, 'ca.pem')
    this.#cluster = cluster
    this.#accessFile = join(cluster.directory, 'access.json')
    this.#identityFile = join(cluster.directory, 'nodes.pem')
    replaceFile(this.#identityFile, identity.certificate + identity.key)
    const { key, ...operator } = createKey()
    this.operatorKey = key
    this.#operator = operator
    this.clientKey = this.#createClientKey()
  }

  static async start(t: Test, route: Route): Promise<Deployment> {
    const deployment = await Deployment.prepare(t, route)
    await deployment.recover()
    return deployment
  }

  /** Returns a deployment whose nodes are down until `recover` starts them. */
  static async prepare(t: Test, route: Route): Promise<Deployment> {
    const ca = await authority()
    const identity = await certificate(ca, ['n1', 'n2', 'n3', '127.0.0.1'])
    const deployment = new Deployment(route, await ProcessCluster.prepare(t, 3), identity)
    writeFileSync(deployment.caFile, ca.certificate)
    for (const node of deployment.nodes) deployment.#faults.set(node, 'killed')
    return deployment
  }

  get directory(): string {
    return this.#cluster.directory
  }

  get nodes(): readonly ClusterNode[] {
    return this.#cluster.nodes
  }

  isRunning(node: ClusterNode): boolean {
    return !this.#faults.has(node)
  }

  /** A running node, for the requests of the cell itself. */
  get url(): string {
    const node = this.nodes.find((each) => this.isRunning(each))
    if (node === undefined) throw new Error('no node is running')
    return node.url
  }

  endpointOf(node: ClusterNode): string {
    return this.route === 'TLS' ? node.url.replace('http:', 'https:') : node.url
  }

  /** Calls the cluster as an operator, and retries during an election. */
  call(path: string, options: HttpCall = {}): Promise<HttpResponse> {
    return callCluster(this.url + path, { headers: { authorization: `Bearer ${this.operatorKey}` }, ...options })
  }

  /** Waits until a running node is the leader. */
  leader(): Promise<ClusterNode> {
    return until('a running node is the leader', async () => {
      const { body } = await this.call('/v1/cluster', { method: 'GET' })
      return this.nodes.find((node) => node.id === body['leader'] && this.isRunning(node))
    })
  }

  /** Adds flags to every later start of the node. */
  configure(node: ClusterNode, flags: Flags): void {
    this.#flags.set(node, { ...this.#flags.get(node), ...flags })
  }

  async fail(node: ClusterNode, fault: NodeFault): Promise<void> {
    this.#faults.set(node, fault)
    if (fault === 'killed') await node.kill()
    else node.signal('SIGSTOP')
  }

  /** Kills two nodes. The third keeps responding, but cannot serve calls. */
  async loseQuorum(): Promise<void> {
    for (const node of this.nodes.slice(1)) await this.fail(node, 'killed')
  }

  /** Ends all faults, and waits until every node is ready. `flags` apply to this start of the killed nodes. */
  async recover(flags: Flags = {}): Promise<void> {
    for (const [node, fault] of this.#faults) {
      if (fault === 'killed') this.#startNode(node, flags)
      else node.signal('SIGCONT')
    }
    await Promise.all(this.nodes.map((node) => node.ready()))
    this.#faults.clear()
  }

  async statusOf({ url }: ClusterNode): Promise<NodeStatus> {
    const headers = { authorization: `Bearer ${this.operatorKey}` }
    return JSON.parse((await call(`${url}/v1/cluster`, { method: 'GET', headers })).text)
  }

  /** Waits until every node has a checkpoint beyond this log index. After a restart, it lacks the earlier events. */
  async untilCheckpointAfter(index: number): Promise<void> {
    for (const node of this.nodes) {
      const hasCheckpoint = async (): Promise<boolean> => ((await this.statusOf(node)).digest?.index ?? 0) > index
      await until(`${node.id} has a checkpoint after the index ${index}`, hasCheckpoint, 200)
    }
  }

  /** Gives the clients' identity another key, and waits until every node accepts it. */
  async addKey(): Promise<string> {
    const key = this.#createClientKey()
    await this.#untilKeyGets(key, 200)
    return key
  }

  async revokeKey(key: string): Promise<void> {
    const entry = this.#clientKeys.get(key)
    if (entry === undefined) throw new Error('the key is unknown')
    this.#clientKeys.set(key, { ...entry, revoked: true })
    this.#writeAccessFile()
    await this.#untilKeyGets(key, 401)
  }

  #createClientKey(): string {
    const { key, ...entry } = createKey()
    this.#clientKeys.set(key, entry)
    this.#writeAccessFile()
    return key
  }

  #writeAccessFile(): void {
    const identities: Record<string, IdentityEntry> = {
      operator: { operate: ['*'], administer: true, keys: [this.#operator] },
      client: { hold: ['cells/'], keys: [...this.#clientKeys.values()] },
    }
    replaceFile(this.#accessFile, JSON.stringify({ identities }))
  }

  async #untilKeyGets(key: string, status: number): Promise<void> {
    const request = { method: 'GET', headers: { authorization: `Bearer ${key}` } } as const
    for (const { id, url } of this.nodes) {
      const hasStatus = async (): Promise<boolean> => (await call(`${url}/v1/cluster`, request)).status === status
      await until(`${id} responds to the key with ${status}`, hasStatus, 200)
    }
  }

  #startNode(node: ClusterNode, flags: Flags): void {
    const file = this.#identityFile
    const peerTls = { 'peer-cert': file, 'peer-key': file, 'peer-ca': this.caFile }
    // Only the cell's own requests then use plain HTTP.
    const clientTls = this.route === 'TLS' ? { 'http-cert': file, 'http-key': file, 'http-tls': 'accept' } : {}
    node.start({
      'access-file': this.#accessFile,
      'http-url': this.endpointOf(node),
      ...peerTls,
      ...clientTls,
      ...this.#flags.get(node),
      ...flags,
    })
  }
}

/** Writes a file so that a reader never sees a part of it. */
export function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.next`, text, { mode: 0o600 })
  renameSync(`${path}.next`, path)
}
