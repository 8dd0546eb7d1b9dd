// Keeps track of the locks that an entry had no budget to serve, and shields new requests from records that have ended
// but are not removed yet. Both follow from the records alone, so a replica that loaded a checkpoint agrees with the
// others.
import { addOrdered, deleteOrdered } from '../collections/ordered.ts'
import { isRequestOver } from '../state/due.ts'
import type { Refused } from '../state/outcome.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { refused } from './answers.ts'
import { waitsForSettledRuns } from './runs.ts'
import { recountSeveral } from './several.ts'
import { hasRoom, holdersIn } from './sharing.ts'
import { hasBacklog, isBounded } from './work.ts'

/** The entry could not decide the command within its bounds. Nothing was done, and the node submits it again. */
export const deferred: Refused = refused({ code: 'deferred' })

/** An acquire looks at every holder of a lock that has at most this many. Part of the rules. */
const inspectedMax = 64

/** Must be called after every change of the holders, the queue or the runs of a lock. */
export function noteLockChange(state: LockState, lock: Lock): void {
  recountSeveral(state, lock)
  if (isUnserved(state, lock)) addOrdered(state.unserved, lock)
  else deleteOrdered(state.unserved, lock)
}

/** Whether serving the lock would change its queue. This must not depend on the time, which passes unnoticed. */
export function isUnserved(state: LockState, lock: Lock): boolean {
  const next = lock.queue.at(0)
  return next !== undefined && (hasRoom(lock, next.terms) || waitsForSettledRuns(state, lock.name) !== null)
}

/** The holders of a shared lock that have ended; null if there are too many holders to tell. */
export function endedSharers(state: LockState, lock: Lock): readonly Request[] | null {
  if (lock.sharers === null || !isBounded(state) || !hasBacklog(state)) return []
  if (lock.sharers.grants.size > inspectedMax) return null
  return holdersIn(lock).filter((grant) => isRequestOver(grant, state.time))
}

/** Whether the backlog may be all that keeps a new request from the lock. An exclusive holder must have been settled. */
export function mayBeFreed(state: LockState, lock: Lock): boolean {
  if (lock.holder !== null || !isBounded(state) || !hasBacklog(state)) return false
  if (lock.sharers === null || endedSharers(state, lock)?.length !== 0) return true
  const next = lock.queue.at(0)
  return next !== undefined && (isRequestOver(next, state.time) || isUnserved(state, lock))
}
