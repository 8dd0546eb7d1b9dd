// Connects members on one machine through fault-injecting proxies, one per ordered pair, so each member has different
// addresses for its peers. Traffic from n1 to n2 uses connections opened by either side, so a fault applies to both
// proxies.
import { ClusterNode, freePort } from '../../support/processes/process-cluster.ts'
import type { NodeAddress } from '../../support/processes/process-cluster.ts'
import { FaultProxy, pass } from '../../support/proxies/fault-proxy.ts'
import type { ProxyMode } from '../../support/proxies/fault-proxy.ts'
import type { Fault, FaultContext, PeerNetwork } from './fault.ts'
import { onAllLinks, applyLinkFaults } from './network-faults.ts'
import { ActiveLinkFaults } from './peer-network.ts'
import type { ClusterPlan, LinkFault } from './peer-network.ts'

interface ProxiedLink {
  readonly from: string
  readonly to: string
  readonly proxy: FaultProxy
}

export class ProxiedNetwork implements PeerNetwork {
  readonly name = 'through proxies'
  readonly nodes: readonly ClusterNode[]
  /** One proxy for each ordered pair; `from` is the member that dials. */
  readonly #links: readonly ProxiedLink[]
  readonly #troubles = new ActiveLinkFaults(async () => this.#apply())
  readonly faults: readonly Fault[] = [
    {
      name: 'all messages between members are delayed',
      inject: (context) =>
        applyLinkFaults(context, onAllLinks(context, { kind: 'delay', ms: context.random.whole(20, 300) })),
    },
    {
      name: 'the messages of a member are throttled',
      inject: (context) => {
        const slow = context.random.pick(context.members)
        const how = { kind: 'drip', bytesPerSecond: context.random.whole(500, 5000) } as const
        return applyLinkFaults(
          context,
          onAllLinks(context, how).filter(({ from }) => from === slow.id),
        )
      },
    },
    { name: 'links break', inject: async (context) => this.#randomLink(context, 'breaks').proxy.reset() },
    {
      name: 'links are left half open',
      inject: async (context) => this.#randomLink(context, 'is left half open').proxy.leaveHalfOpen(),
    },
  ]

  private constructor(nodes: readonly ClusterNode[], ways: readonly ProxiedLink[]) {
    this.nodes = nodes
    this.#links = ways
  }

  static async create({ size, directory, program }: ClusterPlan): Promise<ProxiedNetwork> {
    const places: NodeAddress[] = []
    for (let n = 1; n <= size; n++) places.push({ id: `n${n}`, httpPort: await freePort(), peerPort: await freePort() })
    const ways: ProxiedLink[] = []
    for (const { id: from } of places) {
      for (const { id: to, peerPort } of places) {
        if (from !== to) ways.push({ from, to, proxy: await FaultProxy.to({ host: '127.0.0.1', port: peerPort }) })
      }
    }
    const nodes = places.map((place) => {
      const members = places.map(({ id, peerPort }) => {
        const way = ways.find(({ from, to }) => from === place.id && to === id)
        return `${id}=127.0.0.1:${way?.proxy.address.port ?? peerPort}`
      })
      const installation = { isOptimized: true, ...(program === null ? {} : { program }) }
      return new ClusterNode(place, members.join(','), directory, installation)
    })
    return new ProxiedNetwork(nodes, ways)
  }

  addLinkFaults(troubles: readonly LinkFault[]): Promise<() => Promise<void>> {
    return this.#troubles.add(troubles)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#links.map(({ proxy }) => proxy.close()))
  }

  #apply(): void {
    for (const { from, to, proxy } of this.#links) {
      proxy.forth = this.#modeBetween(from, to)
      proxy.back = this.#modeBetween(to, from)
    }
  }

  #modeBetween(from: string, to: string): ProxyMode {
    const how = this.#troubles.between(from, to)
    if (how?.kind === 'loss') throw new Error('a TCP proxy cannot drop single packets')
    return how ?? pass
  }

  #randomLink({ random, describe }: FaultContext, what: string): ProxiedLink {
    const way = random.pick(this.#links)
    describe(`the connection from ${way.from} to ${way.to} ${what}`)
    return way
  }
}
