// Indexes the few sessions, locks and jobs that use at least 1% of a limit of their own, so that the fullest can be found
// without a search of the table (views/limits.ts). The index never affects the outcome of a command.
import type { Lock, LockState, Session } from './state.ts'

/** Call when the item's size has changed. */
export function trackSize<Item>(crowded: Set<Item>, item: Item, { size, max }: { size: number; max: number }): void {
  if (100 * size >= max) crowded.add(item)
  else if (crowded.size > 0) crowded.delete(item)
}

/** Call when the session has gained requests. One that only loses requests stays in the index until it ends. */
export function trackSession({ crowded, limits }: LockState, session: Session | null): void {
  if (session !== null) trackSize(crowded.sessions, session, { size: session.requests.size, max: limits.perSessionMax })
}

export function trackQueue({ crowded, limits }: LockState, lock: Lock): void {
  trackSize(crowded.queues, lock, { size: lock.queue.length, max: limits.waitersPerLockMax })
}
