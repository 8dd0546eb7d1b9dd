// Looks into the nodes of a schedule, for the steps that aim at an election or a snapshot, and for the table of situations.
// Of all this, the properties take only `hasStalledSnapshot`, which extends their time bounds.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Report } from '../../../../src/node/host/host.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import type { World } from '../world/world.ts'

/** The small snapshots of a schedule take a few round trips, so a transfer that lasts this long has stalled. */
const stalledTransferMs = 1000

export interface NodeEvent {
  readonly node: NodeId
  readonly at: number
}

export interface ElectionEvent extends NodeEvent {
  readonly term: number
}

/** How a node has moved on between the offer of a snapshot and the end of its loading. */
export type SnapshotDelay = 'laterTerm' | 'caughtUp'

export class Nodes {
  /** The winners of the elections so far. */
  readonly elections: ElectionEvent[] = []
  /** The candidates so far, except those whose campaign began and ended within one tick. */
  readonly campaigns: ElectionEvent[] = []
  /** A node has one event when it begins to receive a snapshot, and another when it has installed it. */
  readonly snapshots: NodeEvent[] = []
  readonly snapshotDelays = new Set<SnapshotDelay>()
  /** The errors that have ended a node's process. With the internal checks, such an error ends the run instead. */
  readonly uncaughtErrors: (NodeEvent & { readonly error: Error })[] = []
  readonly #world: World
  /** The term in which each node has accepted its last offer of a snapshot. */
  readonly #offerTerms = new Map<NodeId, number>()
  /** The last time at which no node was sending a snapshot. */
  #noTransferAt = 0
  #hasStalledSnapshot = false

  constructor(world: World) {
    this.#world = world
    world.onNewLeader = ({ id }) => this.#observeElection(id)
    world.onReport = (report, { id }) => this.#observeSnapshot(id, report)
    world.onSnapshot = ({ id }) => this.snapshots.push({ node: id, at: world.timeline.now })
    world.onUncaughtError = (node, error) => this.uncaughtErrors.push({ node, at: world.timeline.now, error })
  }

  get stopped(): readonly NodeId[] {
    return this.#world.machines.filter(({ isUp }) => !isUp).map(({ id }) => id)
  }

  /** Whether the node is neither stopped nor frozen. */
  isRunning(node: NodeId): boolean {
    const { isUp, process } = this.#world.machine(node)
    return isUp && process?.isPaused === false
  }

  /** Whether all nodes follow one leader, and have applied the whole log. */
  get haveConverged(): boolean {
    const { machines, leader, lastApplied } = this.#world
    return machines.every(({ node }) => {
      const replica = node?.replica
      return leader !== null && replica?.leader === leader.id && replica.appliedIndex === lastApplied
    })
  }

  /** Whether a lock has more than one waiter at the leader. */
  get hasSeveralWaiters(): boolean {
    const locks = this.#world.leader?.node?.replica?.table.locks.values() ?? []
    for (const { queue } of locks) if (queue.length > 1) return true
    return false
  }

  get hasStalledSnapshot(): boolean {
    return this.#hasStalledSnapshot
  }

  /** Whether one node has trimmed entries that the other lacks. */
  needsSnapshot(node: NodeId, { from }: { from: NodeId }): boolean {
    return (this.#raftOf(from)?.log.start.index ?? 0) > (this.#raftOf(node)?.log.lastIndex ?? 0)
  }

  /** Must be called after every tick. */
  observe(): void {
    this.#observeCampaigns()
    this.#observeTransfers()
  }

  /** §5.2: a vote is on disk before it is sent, and stays there until its voter enters a later term. */
  #observeElection(node: NodeId): void {
    const { machines, timeline, isChecked } = this.#world
    const term = this.#termOf(node)
    this.elections.push({ node, at: timeline.now, term })
    if (!isChecked) return
    const voters = machines.filter(({ disk }) => {
      const { currentTerm, votedFor } = disk.durable().hardState
      return currentTerm > term || (currentTerm === term && votedFor === node)
    })
    assert(voters.length > machines.length / 2, () => `${node} leads term ${term} without the votes of a quorum`)
  }

  #observeCampaigns(): void {
    for (const { id } of this.#world.machines) {
      if (this.#raftOf(id)?.role.kind !== 'candidate') continue
      const term = this.#termOf(id)
      if (!this.campaigns.some((known) => known.node === id && known.term === term))
        this.campaigns.push({ node: id, at: this.#world.timeline.now, term })
    }
  }

  #observeSnapshot(node: NodeId, { message, details }: Report): void {
    if (message.startsWith('receiving a snapshot')) this.#offerTerms.set(node, this.#termOf(node))
    const isIgnored = details?.['why'] === 'it is not needed any more'
    if (!isIgnored && message !== 'installed a snapshot') return
    if (isIgnored) this.snapshotDelays.add('caughtUp')
    if (this.#termOf(node) !== this.#offerTerms.get(node)) this.snapshotDelays.add('laterTerm')
  }

  #observeTransfers(): void {
    const { machines, timeline } = this.#world
    const isSending = machines.some(({ node }) => {
      const sender = node?.replica?.compaction.sender
      return sender !== undefined && machines.some(({ id }) => sender.checkpointFor(id) !== null)
    })
    if (!isSending) this.#noTransferAt = timeline.now
    if (timeline.now - this.#noTransferAt >= stalledTransferMs) this.#hasStalledSnapshot = true
  }

  #termOf(node: NodeId): number {
    return this.#raftOf(node)?.currentTerm ?? 0
  }

  #raftOf(node: NodeId): RaftState | undefined {
    return this.#world.machine(node).node?.replica?.core.raft
  }
}
