// The rules that only cluster versions before 5 use. They remain so that the logs of those versions replay exactly, and
// must never change. Those versions capped each kind of work per entry instead of charging it to a budget
// (work-budget.ts), ended a session in one entry (B109), and kept a fixed number of runs for each job.
import type { ClusterTime } from '../../base/ids.ts'
import { firstOrdered, orderedFrom } from '../collections/ordered-set.ts'
import { changeRequest } from '../state/changes.ts'
import { hasRequestEnded, scheduleRequest } from '../state/deadlines.ts'
import { forgetRun, isSettled, storeRun } from '../state/jobs.ts'
import type { RunRecord } from '../state/run-record.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { isCompatible } from './holders.ts'
import { isBounded } from './work-budget.ts'
import type { ApplyContext } from './work-budget.ts'

export const runsKeptBeforeVersion5 = 100

const caps = { sessions: 1_000, requests: 10_000, waits: 1_000, joins: 1_000, dismissals: 1_000 }
const noCaps = { sessions: Infinity, requests: Infinity, waits: Infinity, joins: Infinity, dismissals: Infinity }

/** Returns how many sessions, requests and waiters one entry may end, and its counts of joins and dismissals. */
export function entryCapsOf(state: LockState): typeof caps {
  return isBounded(state) ? noCaps : caps
}

/** Counts a waiter that joins the holders of a lock, or returns false if the entry has reached its cap. */
export function takeJoin(step: ApplyContext): boolean {
  if (step.joinsLeft === 0) return false
  step.joinsLeft -= 1
  return true
}

/** Counts a waiter for a job run that ends, or returns false if the entry has reached its cap. */
export function takeDismissal(step: ApplyContext): boolean {
  if (step.dismissalsLeft === 0) return false
  step.dismissalsLeft -= 1
  return true
}

/** Returns the locks whose next waiter can join the current holders: the only backlog of these versions. */
export function joinableLocks(state: LockState, time: ClusterTime): readonly Lock[] {
  return [...orderedFrom(state.unserved)].filter((lock) => {
    const next = lock.group === null ? undefined : lock.queue.at(0)
    return next !== undefined && !hasRequestEnded(next, time) && isCompatible(lock, next.options)
  })
}

/**
 * Marks the waiters for the lock's newly settled run as expired, so that none is granted. Yields those that the caller
 * must end now, in sequence order. A later entry ends the others.
 */
export function* dismissWithinCap(step: ApplyContext, lock: Lock): Generator<Request> {
  const { state } = step
  const run = state.jobs.settled.get(lock.name)
  if (run === undefined) return
  state.jobs.settled.delete(lock.name)
  const waits = [...(state.jobs.byName.get(lock.name)?.requests.get(run) ?? [])]
  for (const wait of waits.sort((a, b) => a.sequence - b.sequence)) {
    changeRequest(state, wait).deadline = state.time
    if (takeDismissal(step)) yield wait
    else scheduleRequest(state, wait)
  }
}

/** Stores a run, evicts the job's oldest if it has too many, and notes a settled run for `dismissWithinCap`. */
export function storeRunWithinCount(state: LockState, run: RunRecord): void {
  storeRun(state, run)
  const runs = state.jobs.byName.get(run.lock)?.runs
  const oldest = runs !== undefined && runs.size > runsKeptBeforeVersion5 ? firstOrdered(runs) : null
  if (oldest !== null) forgetRun(state, oldest)
  if (isSettled(run) && state.locks.has(run.lock)) state.jobs.settled.set(run.lock, run.name)
}
