// Tracks the locks whose queues an entry had no budget to serve, and keeps new requests from being rejected because of
// records that have ended but are not removed yet. Both depend only on the records, so a replica that loaded a
// checkpoint agrees with the others.
import { addOrdered, deleteOrdered, firstOrdered } from '../collections/ordered-set.ts'
import { hasRequestEnded } from '../state/deadlines.ts'
import { isInBackoff } from '../state/jobs.ts'
import type { Rejection } from '../state/outcome.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { rejected } from './results.ts'
import { nextInQueue, waitsForSettledRuns } from './runs.ts'
import { recountBusyLocks } from './multi-lock.ts'
import { isCompatible, holdersIn } from './holders.ts'
import { hasBacklog, isBounded } from './work-budget.ts'
import { addUnserved, deleteUnserved } from '../state/unserved.ts'

/** The result of a command that exceeded the entry's work budget. It had no effect, and the node resubmits it. */
export const deferred: Rejection = rejected({ code: 'deferred' })

/** An acquire checks all holders for expiry if there are at most this many. A change needs a new cluster version. */
const inspectedMax = 64

/** Updates the backlog indexes. Call it after every change to a lock's holders, queue or job runs. */
export function updateBacklog(state: LockState, lock: Lock): void {
  recountBusyLocks(state, lock)
  if (hasSettledWaits(state, lock)) addOrdered(state.undismissed, lock)
  else deleteOrdered(state.undismissed, lock)
  if (hasGrantableWaiter(state, lock)) addUnserved(state, lock)
  else deleteUnserved(state, lock)
}

/** Whether serving the lock would change its queue, provided that the lock is not withheld. */
export function isUnserved(state: LockState, lock: Lock): boolean {
  return hasSettledWaits(state, lock) || hasGrantableWaiter(state, lock)
}

export function hasSettledWaits(state: LockState, lock: Lock): boolean {
  return lock.queue.length > 0 && waitsForSettledRuns(state, lock.name) !== null
}

/** This may depend on time only through the backoff of job runs, or the index would go stale. */
export function hasGrantableWaiter(state: LockState, lock: Lock): boolean {
  const next = lock.holder === null && lock.queue.length > 0 ? nextInQueue(state, lock) : undefined
  return next !== undefined && isCompatible(lock, next.options)
}

/**
 * Moves the locks of job runs whose backoff has ended into the backlog. Call it whenever the state's time has changed.
 * It changes no record, so it has no budget.
 */
export function endBackoffs(state: LockState): void {
  const { backoffs } = state.jobs
  const names = new Set<Lock['name']>()
  for (let run = firstOrdered(backoffs); run !== null && !isInBackoff(state, run); run = firstOrdered(backoffs)) {
    deleteOrdered(backoffs, run)
    names.add(run.lock)
  }
  for (const name of names) {
    const lock = state.locks.get(name)
    if (lock !== undefined) updateBacklog(state, lock)
  }
}

/** Returns the ended holders of a shared lock or semaphore, or null if it has too many holders to check. */
export function endedGroupHolders(state: LockState, lock: Lock): readonly Request[] | null {
  if (lock.group === null || !isBounded(state) || !hasBacklog(state)) return []
  if (lock.group.grants.size > inspectedMax) return null
  return holdersIn(lock).filter((grant) => hasRequestEnded(grant, state.time))
}

/** Whether the lock might be available once the backlog is done. An expired exclusive holder must be removed first. */
export function mayBeFreed(state: LockState, lock: Lock): boolean {
  if (lock.holder !== null || !isBounded(state) || !hasBacklog(state)) return false
  if (lock.group === null || endedGroupHolders(state, lock)?.length !== 0) return true
  const next = nextInQueue(state, lock)
  return isUnserved(state, lock) || (next !== undefined && hasRequestEnded(next, state.time))
}
