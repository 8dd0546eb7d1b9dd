// Limits the work that a node has on its way through the log (L5). A numbered command cannot be overtaken, so this is
// the work that the node's next renewal waits for. Work is the declared cost of a command (lockfsm/rules/commands.ts).
//
// A fixed window would limit throughput wherever a commit is slow. So the window grows by the work that was applied
// during the last round trip and `queueMs`. It stops growing once commands queue for longer than that, however many
// nodes are sending and however slow their CPUs are.
import { Fifo } from '../../lockfsm/collections/fifo.ts'
import { entryCostMax } from '../../lockfsm/rules/work-budget.ts'

const queueMs = 50
const sizeMin = 2 * entryCostMax
/** Twice the work that a leader commits at once (leader-duties.ts), because a follower's commands need two round trips. */
const sizeMax = 12 * entryCostMax

export class WorkWindow {
  /** The time from sending a command to applying it, if it waits for no other. */
  #roundTripMs = 0
  #now = 0
  readonly #recent = new Fifo<{ readonly at: number; readonly cost: number }>()
  #recentCost = 0
  /** What has been applied since the last `advance`. Reading the clock for each command would cost more. */
  #appliedCost = 0
  #latestSentAt = -Infinity
  /** When a command was last sent with no other in flight, until it is applied. */
  #aloneSentAt: number | null = null

  get size(): number {
    return Math.min(sizeMin + this.#recentCost, sizeMax)
  }

  /** Call in each turn, after the entries have been applied and before any command is sent. */
  advance(now: number): void {
    this.#now = now
    if (this.#latestSentAt > -Infinity) {
      const tookMs = now - this.#latestSentAt
      // Only a command that had the route to itself can prove that the round trip has become longer.
      const wasAlone = this.#aloneSentAt !== null && this.#aloneSentAt <= this.#latestSentAt
      this.#roundTripMs = wasAlone ? tookMs : Math.min(this.#roundTripMs, tookMs)
      if (wasAlone) this.#aloneSentAt = null
      this.#recent.push({ at: now, cost: this.#appliedCost })
      this.#recentCost += this.#appliedCost
      this.#appliedCost = 0
      this.#latestSentAt = -Infinity
    }
    const since = now - this.#roundTripMs - queueMs
    for (let oldest = this.#recent.at(0); oldest !== undefined && oldest.at < since; oldest = this.#recent.at(0)) {
      this.#recentCost -= oldest.cost
      this.#recent.remove(0)
    }
  }

  /** Returns the time to pass to `applied`. */
  sent({ isAlone }: { readonly isAlone: boolean }): number {
    if (isAlone) this.#aloneSentAt = this.#now
    return this.#now
  }

  applied({ cost, sentAt }: { readonly cost: number; readonly sentAt: number }): void {
    this.#appliedCost += cost
    this.#latestSentAt = Math.max(this.#latestSentAt, sentAt)
  }
}
