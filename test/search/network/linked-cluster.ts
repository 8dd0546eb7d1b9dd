// Three real nodes that clients reach only through the links of the conformance suite, and the faults of that cluster.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { Link } from '../../clients/conformance/link.ts'
import type { Call } from '../../clients/conformance/gateway.ts'
import type { Start } from '../../clients/conformance/protocol.ts'
import { callCluster } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

export class LinkedCluster {
  readonly #cluster: ProcessCluster
  readonly #links: ReadonlyMap<ClusterNode, Link>

  private constructor(cluster: ProcessCluster, links: ReadonlyMap<ClusterNode, Link>) {
    this.#cluster = cluster
    this.#links = links
  }

  static async start(t: Test): Promise<LinkedCluster> {
    const cluster = await ProcessCluster.prepare(t, 3)
    const links = new Map<ClusterNode, Link>()
    // A link needs the cluster's ID only to respond in the node's place.
    for (const node of cluster.nodes) links.set(node, await Link.open(t, { url: node.url, cluster: '' }))
    const linked = new LinkedCluster(cluster, links)
    for (const { gateway } of links.values()) gateway.members = linked.connection.endpoints
    await Promise.all(cluster.nodes.map((node) => linked.#startNode(node)))
    return linked
  }

  /** The fields of `start` that connect an adapter. The nodes need no key. */
  get connection(): Pick<Start, 'endpoint' | 'endpoints'> {
    const endpoints = [...this.#links.values()].map(({ url }) => url)
    return { endpoint: endpoints[0] ?? '', endpoints }
  }

  /** The renewals that the clients have sent to any node. */
  get renewals(): Call[] {
    return [...this.#links.values()].flatMap(({ gateway }) => gateway.callsTo('renew'))
  }

  /** Makes a linearizable read that no fault of the links affects. */
  async read<View>(path: string): Promise<View> {
    const [node] = this.#cluster.nodes
    return (await callCluster(`${node?.url}${path}`, { method: 'GET' })).body as View
  }

  /** Kills the leader, and restarts it when another node leads. */
  async killLeader(): Promise<void> {
    const leader = await this.#cluster.leader()
    await leader.kill()
    await this.#cluster.leader()
    await this.#startNode(leader)
  }

  /** Freezes the leader until another node leads. */
  async freezeLeader(): Promise<void> {
    const leader = await this.#cluster.leader()
    leader.signal('SIGSTOP')
    await until('another node leads', async () => (await this.#cluster.leader()) !== leader)
    leader.signal('SIGCONT')
  }

  /** Separates the clients from all nodes. The connections that carry data meanwhile stay silent for good. */
  async partition(durationMs: number): Promise<void> {
    for (const link of this.#links.values()) link.state = 'silent'
    await sleep(durationMs)
    for (const link of this.#links.values()) link.state = 'up'
  }

  closeConnections(): void {
    for (const link of this.#links.values()) link.closeConnections()
  }

  #startNode(node: ClusterNode): Promise<void> {
    node.start({ 'http-url': this.#links.get(node)?.url ?? '' })
    return node.ready()
  }
}
