// Bounds the work of one entry (DESIGN 12). One unit is roughly one grant or waiter that begins or ends. Work is
// counted rather than timed, so that every replica stops at the same record.
//
// Each command has a fixed cost that depends only on the command (commands.ts), and the leader batches entries by that
// cost. All other work, such as cleaning up a session or granting the lock after a release, is charged to the budget of
// the entry's current phase. Work that does not fit stays in the records as a backlog, and the next entry is due at
// once.
import type { Term } from '../../base/ids.ts'
import { isNameBefore } from '../collections/byte-order.ts'
import { firstOrdered } from '../collections/ordered-set.ts'
import { firstDue } from '../collections/deadline-heap.ts'
import type { Lock, LockState } from '../state/state.ts'
import { since } from '../state/version.ts'
import type { Outcome } from '../state/outcome.ts'
import { isAllQuarantined } from '../state/quarantine.ts'
import { firstGrantable } from '../state/unserved.ts'

/** The context of applying one entry: the state, the outcomes so far and the remaining budgets. */
export interface ApplyContext {
  readonly state: LockState
  /** The term of the entry. */
  readonly term: Term | undefined
  readonly outcomes: Outcome[]
  /** The remaining budget of the current phase. It is unlimited before cluster version 5. */
  workLeft: number
  /** Only before cluster version 5: how many more waiters this entry may add to a lock that already has holders. */
  joinsLeft: number
  /** Only before cluster version 5: how many more waiters for job runs this entry may end while it serves queues. */
  dismissalsLeft: number
}

// Changing the budget or the scan cost requires a new cluster version.
const phaseWorkMax = 500
/** The cost of reading a record without changing it. It is a power of two, so that floating-point sums are exact. */
export const scanCost = 1 / 32

/** The maximum total cost of an entry with several commands. Only the leader applies it, so it is not versioned. */
export const entryCostMax = 1_000

export function isBounded({ version }: LockState): boolean {
  return version >= since.boundedWork
}

/** Each phase has its own budget, so that a backlog of one kind delays no other kind of work. */
export function beginPhase(step: ApplyContext): void {
  const { state } = step
  step.workLeft = isBounded(state) ? (state.limits.phaseWorkMax ?? phaseWorkMax) : Infinity
}

/** Charges the budget, or returns false if it is used up. The last charge may overdraw it, to guarantee progress. */
export function spend(step: ApplyContext, cost: number): boolean {
  if (step.workLeft <= 0) return false
  step.workLeft -= cost
  return true
}

/** Whether any work is overdue, so that another entry is needed at once. */
export function hasBacklog(state: LockState): boolean {
  const { multiLockWaits, sweep, breaks, deadlines, time } = state
  const hasUnserved = (firstUnserved(state) !== null || multiLockWaits.ready > 0) && !isAllQuarantined(state)
  if (hasUnserved || sweep !== null || breaks.length > 0) return true
  return firstDue(deadlines, time) !== null
}

/** Returns the first lock, in name order, whose queue has to be served. */
export function firstUnserved(state: LockState): Lock | null {
  const grantable = firstGrantable(state)
  const undismissed = state.undismissed.size === 0 ? null : firstOrdered(state.undismissed)
  return grantable === null || (undismissed !== null && isNameBefore(undismissed, grantable)) ? undismissed : grantable
}
