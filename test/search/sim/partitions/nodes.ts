// Looks into the nodes of a schedule, for the steps that aim at a leader or a snapshot, and for the table of situations.
// Of all this, the properties take only `hasStalledSnapshot`, which extends their time bounds.
import type { NodeId } from '../../../../src/base/ids.ts'
import type { World } from '../world/world.ts'

/** The small snapshots of a schedule take a few round trips, so a transfer that lasts this long has stalled. */
const stalledTransferMs = 1000

export interface NodeEvent {
  readonly node: NodeId
  readonly at: number
}

export class Nodes {
  /** The winners of the elections so far. */
  readonly elections: NodeEvent[] = []
  /** A node has one event when it begins to receive a snapshot, and another when it has installed it. */
  readonly snapshots: NodeEvent[] = []
  /** The errors that have ended a node's process. With the internal checks, such an error ends the run instead. */
  readonly uncaughtErrors: (NodeEvent & { readonly error: Error })[] = []
  readonly #world: World
  /** The last time at which no node was sending a snapshot. */
  #noTransferAt = 0
  #hasStalledSnapshot = false

  constructor(world: World) {
    this.#world = world
    world.onNewLeader = ({ id }) => this.elections.push({ node: id, at: world.timeline.now })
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

  /** Must be called after every tick. */
  observeTransfers(): void {
    const { machines, timeline } = this.#world
    const isSending = machines.some(({ node }) => {
      const sender = node?.replica?.compaction.sender
      return sender !== undefined && machines.some(({ id }) => sender.checkpointFor(id) !== null)
    })
    if (!isSending) this.#noTransferAt = timeline.now
    if (timeline.now - this.#noTransferAt >= stalledTransferMs) this.#hasStalledSnapshot = true
  }
}
