// Reading under a shared lock. Those who share it have one fence, and the store never gives the number after it to
// anybody. A reader that passes a guard with that number shuts out every earlier holder, and everybody who would write
// with the fence itself. The other readers pass with the same number, and the next exclusive holder has a higher one.
import { invalidOption } from './arguments.ts'

export interface ReadingLock {
  readonly mode: string
  readonly token: number
  readonly fence: number | null
}

/**
 * The token with which the holder of this lock reads what a guard protects: in `guardedRead`, for a SELECT or GET, or as
 * `Fencing-Token`. Of an exclusive lock it is the lock's own. Throws `invalid_option` for permits, because no guard can
 * protect what several write at a time.
 */
export function readingToken({ mode, token, fence }: ReadingLock): number {
  // A shared lock has no fence while its downgrade is unconfirmed.
  if (mode === 'exclusive' || (mode === 'shared' && fence === null)) return token
  if (fence === null) throw invalidOption('mode', 'must be `shared` or `exclusive`', mode)
  return fence + 1
}
