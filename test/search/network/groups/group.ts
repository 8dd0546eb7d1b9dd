// The members of a history, and the checks of the group as a whole.
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { startAdapter } from '../../../clients/conformance/adapter-process.ts'
import { Balancer } from '../../../clients/conformance/cluster/balancer.ts'
import { precondition } from '../../../support/harness-error.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../../support/processes/process-cluster.ts'
import { shuffled } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import type { Command } from '../clients.ts'
import type { Timeline } from '../timeline.ts'
import type { GroupCluster } from './cluster.ts'
import type { Judge } from './judge.ts'
import { election, groupPrefix, Member, readyMetadata } from './member.ts'

export const sharedName = `${groupPrefix}namesake`

export interface History {
  readonly cluster: GroupCluster
  readonly judge: Judge
  readonly random: Random
  readonly timeline: Timeline
}

/** The two members of one client library. */
interface Pair {
  /** It has the addresses of all nodes, so it can move to the side with the quorum. */
  readonly direct: Member
  /** It is behind a gateway, which leads to one node. */
  readonly remote: Member
}

export class Group {
  readonly pairs: Pair[] = []
  readonly namesakes: Member[] = []
  readonly #history: History
  readonly #gateway: Balancer
  readonly #upstream: { node: ClusterNode }

  private constructor(history: History, gateway: Balancer, upstream: { node: ClusterNode }) {
    this.#history = history
    this.#gateway = gateway
    this.#upstream = upstream
  }

  /** `commands` has the adapter of each client library. */
  static async start(t: Test, history: History, commands: ReadonlyMap<string, Command>): Promise<Group> {
    const { cluster, judge, random, timeline } = history
    const { deployment } = cluster
    const upstream = { node: random.pick(deployment.nodes) }
    const gateway = await Balancer.open(deployment.identity, () => upstream.node.url)
    t.teardown(() => gateway[Symbol.dispose]())
    const ofNodes = deployment.nodes.map((node) => deployment.endpointOf(node))
    const join = async (name: string, command: Command, { endpoints = ofNodes, lock = groupPrefix + name } = {}) => {
      const adapter = await startAdapter(t, command, { HOLDFAST_CA_FILE: deployment.caFile })
      const connection = { endpoint: endpoints[0] ?? '', endpoints, key: deployment.clientKey }
      return new Member({ name, lock, adapter, connection, judge, timeline })
    }

    const group = new Group(history, gateway, upstream)
    const libraries = shuffled([...commands], random)
    for (const [library, command] of libraries) {
      const direct = await join(library, command)
      const remote = await join(`remote-${library}`, command, { endpoints: [gateway.endpoint] })
      group.pairs.push({ direct, remote })
    }
    for (const [library, command] of libraries.slice(0, 2))
      group.namesakes.push(await join(`namesake-${library}`, command, { lock: sharedName }))
    return group
  }

  get members(): Member[] {
    return [...this.pairs.flatMap(({ direct, remote }) => [direct, remote]), ...this.namesakes]
  }

  /** The member whose work or term holds this lock. */
  holderOf(lock: string): Member {
    const holder = this.members.find(({ runningWorks }) => runningWorks.some(({ grant }) => grant.lock === lock))
    precondition(holder !== undefined, `${lock} has no holder`)
    return holder
  }

  moveGateway(node: ClusterNode): void {
    this.#upstream.node = node
    this.#gateway.closeConnections()
  }

  /** Waits until the group is complete and has a leader, and all views agree with a linearizable listing. */
  async untilWhole(): Promise<void> {
    await until('the group is whole', () => this.#assertWhole().then(() => true), 500)
  }

  async #assertWhole(): Promise<void> {
    const { cluster, judge } = this.#history
    const listing = await cluster.list(groupPrefix)
    const leaders = await cluster.list(election)
    const names = new Set(this.members.map(({ lock }) => lock))
    assert.deepEqual(new Set(listing.map(({ lock }) => lock)), names, 'every name has a holder')
    assert.equal(leaders.length, 1, 'the group has a leader')
    for (const holder of listing) assert.deepEqual(holder, { ...holder, metadata: readyMetadata, revoked: false })
    assert.deepEqual(
      new Map(judge.runningWorks.map(({ grant, state }) => [grant.token, state])),
      new Map([...listing, ...leaders].map(({ token }) => [token, 'live'])),
      'each grant has live work, and no other work runs',
    )
    for (const member of this.members) {
      const { name, mirror } = member
      assert.deepEqual(
        { name, ...(await member.readView()) },
        { name, report: 'viewed', synced: true, holders: listing },
      )
      assert.deepEqual({ name, mirror }, { name, mirror: new Map(listing.map((holder) => [holder.token, holder])) })
    }
  }
}
