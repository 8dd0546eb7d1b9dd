// Connects members on one machine through fault-injecting proxies, one per ordered pair, so each member has different
// addresses for its peers. Traffic from n1 to n2 uses connections opened by either side, so a fault applies to both
// proxies.
import { ClusterNode, freePort } from '../support/processes/process-cluster.ts'
import type { Place } from '../support/processes/process-cluster.ts'
import { FaultProxy, pass } from '../support/proxies/fault-proxy.ts'
import type { Manner } from '../support/proxies/fault-proxy.ts'
import type { Fault, Strike } from './fault.ts'
import { everyWay, troubled } from './network-faults.ts'
import { Troubles } from './peer-network.ts'
import type { ClusterPlan, PeerNetwork, Trouble } from './peer-network.ts'

interface Way {
  readonly from: string
  readonly to: string
  readonly proxy: FaultProxy
}

export class ProxiedNetwork implements PeerNetwork {
  readonly name = 'through proxies'
  readonly nodes: readonly ClusterNode[]
  /** One proxy for each ordered pair; `from` is the member that dials. */
  readonly #ways: readonly Way[]
  readonly #troubles = new Troubles(async () => this.#apply())
  readonly faults: readonly Fault[] = [
    {
      name: 'all messages between members are delayed',
      strike: (strike) => troubled(strike, everyWay(strike, { kind: 'delay', ms: strike.random.whole(20, 300) })),
    },
    {
      name: 'the messages of a member are throttled',
      strike: (strike) => {
        const slow = strike.random.pick(strike.members)
        const how = { kind: 'drip', bytesPerSecond: strike.random.whole(500, 5000) } as const
        return troubled(
          strike,
          everyWay(strike, how).filter(({ from }) => from === slow.id),
        )
      },
    },
    { name: 'links break', strike: async (strike) => this.#someWay(strike, 'breaks').proxy.reset() },
    {
      name: 'links are left half open',
      strike: async (strike) => this.#someWay(strike, 'is left half open').proxy.leaveHalfOpen(),
    },
  ]

  private constructor(nodes: readonly ClusterNode[], ways: readonly Way[]) {
    this.nodes = nodes
    this.#ways = ways
  }

  static async lay({ size, directory, program }: ClusterPlan): Promise<ProxiedNetwork> {
    const places: Place[] = []
    for (let n = 1; n <= size; n++) places.push({ id: `n${n}`, httpPort: await freePort(), peerPort: await freePort() })
    const ways: Way[] = []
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
      return new ClusterNode(place, members.join(','), directory, program === null ? {} : { program })
    })
    return new ProxiedNetwork(nodes, ways)
  }

  trouble(troubles: readonly Trouble[]): Promise<() => Promise<void>> {
    return this.#troubles.add(troubles)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#ways.map(({ proxy }) => proxy.close()))
  }

  #apply(): void {
    for (const { from, to, proxy } of this.#ways) {
      proxy.forth = this.#mannerBetween(from, to)
      proxy.back = this.#mannerBetween(to, from)
    }
  }

  #mannerBetween(from: string, to: string): Manner {
    const how = this.#troubles.between(from, to)
    if (how?.kind === 'loss') throw new Error('a TCP proxy cannot drop single packets')
    return how ?? pass
  }

  #someWay({ random, describe }: Strike, what: string): Way {
    const way = random.pick(this.#ways)
    describe(`the connection from ${way.from} to ${way.to} ${what}`)
    return way
  }
}
