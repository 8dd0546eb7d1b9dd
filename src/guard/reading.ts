import { invalidOption } from './arguments.ts'

/**
 * The fields of a lock that `readingToken` needs. All shared holders of a lock have the same `fence`, and the cluster
 * never issues `fence + 1` as a token. A read with `fence + 1` therefore fences off all earlier holders, and any write
 * with `fence` itself, while it admits the other readers and the next exclusive holder.
 */
export interface ReadingLock {
  readonly mode: string
  readonly token: number
  readonly fence: number | null
}

/**
 * Returns the token to use for guarded reads under this lock: in `guardedRead`, for a SELECT or GET, or as
 * `Fencing-Token`. For an exclusive lock it is the lock's own token. Throws `invalid_option` for semaphore permits,
 * because no guard can protect a resource with concurrent writers.
 */
export function readingToken({ mode, token, fence }: ReadingLock): number {
  // A lock that is being downgraded to shared mode has no fence until the cluster confirms the downgrade.
  if (mode === 'exclusive' || (mode === 'shared' && fence === null)) return token
  if (fence === null) throw invalidOption('mode', 'must be `shared` or `exclusive`', mode)
  return fence + 1
}
