// Limits the work that a node has on its way through the log (L5). A numbered command cannot be overtaken, so the windows
// of all nodes together are the queue ahead of a renewal. Work is the declared cost of a command (lockfsm/rules/commands.ts).
//
// Each node applies the commands of all nodes, so it can measure that queue: it is what was applied while one of its own
// commands was in flight. The node scales its window by how full the queue was. The queue then stays near its limit however
// many nodes are sending, and a slow network or disk does not shrink the window.
import { entryCostMax } from '../../lockfsm/rules/work-budget.ts'

/** Twice the work that a leader commits at once (leader-duties.ts), because a follower's commands need two round trips. */
const queueWorkMax = 12 * entryCostMax
/** On a slow or busy CPU, the queue is full with less work: when applying it takes this long. */
const queueApplyMsMax = 200
const sizeMin = entryCostMax
/** A nearly empty queue says little about how much more would fit. */
const growthMax = 4
/** Scaling alone would leave the queue to the node that filled it first, so each window also gets this part of a queue. */
const equalShare = 1 / 24

/** A command on its way through the log. */
export interface Flight {
  sentAt: number
  /** `WorkWindow.progress` when the command was sent. */
  progressAtSend: number
  /** The node's work in flight once the command had been sent. */
  workInFlight: number
}

export class WorkWindow {
  size = sizeMin
  /** Everything that this node has applied, in full queues. */
  progress = 0
  /** The work of a full queue, at the speed of the latest entries. */
  #queueWork = 0
  /** When the size is outdated, if no further command is applied. */
  #validUntil = -Infinity
  /** The last command of this node that was applied since `advance`. */
  #latest: Readonly<Flight> | null = null

  entriesApplied({ work, tookMs }: { readonly work: number; readonly tookMs: number }): void {
    const queues = Math.max(work / queueWorkMax, tookMs / queueApplyMsMax)
    this.progress += queues
    if (work > 0) this.#queueWork = work / queues
  }

  commandApplied(command: Readonly<Flight>): void {
    this.#latest = command
  }

  /** Call in each turn, after the entries have been applied and before any command is sent. */
  advance(now: number): void {
    if (this.#latest !== null) {
      const { sentAt, progressAtSend, workInFlight } = this.#latest
      const fullness = Math.max(this.progress - progressAtSend, 1 / growthMax)
      this.size = Math.max(sizeMin, Math.round(workInFlight / fullness + equalShare * this.#queueWork))
      this.#validUntil = now + (now - sentAt)
      this.#latest = null
    }
    if (now > this.#validUntil) this.size = sizeMin
  }
}
