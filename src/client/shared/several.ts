import type { limits } from '../../api/limits.ts'
import { invalid, mustBe } from './invalid.ts'
import { checkLockName } from './options.ts'
import type { RunOptions } from './runs.ts'
import type { CallOptions, ClientLock, ShareOptions, WithLockOptions } from './types.ts'

export type AcquireAllOptions = Omit<WithLockOptions, keyof ShareOptions | keyof RunOptions>

/** Exclusive locks that were acquired atomically. A lock that is released individually leaves the group. */
export interface LockGroup extends AsyncDisposable {
  /** The locks, in the order of the requested names. Each has its own fencing token. */
  readonly locks: readonly ClientLock[]
  /**
   * Aborts before another client can acquire any of the locks. The remaining locks stay held until they are released.
   */
  readonly signal: AbortSignal
  /** How much longer all locks are certainly held, minus a safety margin; 0 once one is lost or all are released. */
  remainingMs(): number
  /** Throws `lock_lost` unless all locks are certainly held now. */
  assertHeld(): void
  /** Releases all remaining locks in one request. Rejects if `Lock.release` would reject for any of them. */
  release(options?: CallOptions): Promise<void>
}

/** The function that `withLocks` runs. `tokens` holds the fencing token of each of the `locks`, in the same order. */
export type GroupWork<Result> = (held: {
  readonly locks: readonly ClientLock[]
  readonly tokens: readonly number[]
  readonly signal: AbortSignal
}) => Promise<Result> | Result

const locksMax: typeof limits.locksPerRequestMax = 64

/** Validates the names of a multi-lock, and splits them into the first and the others. Throws `invalid_option`. */
export function checkSeveral(names: readonly string[]): readonly [string, readonly string[]] {
  if (!Array.isArray(names)) throw mustBe('locks', 'an array of names', names)
  if (names.length < 1 || names.length > locksMax)
    throw invalid('locks', `must be 1 to ${locksMax} names, not ${names.length}`)
  const [first = '', ...others]: readonly string[] = names
  for (const [place, name] of [first, ...others].entries()) {
    checkLockName(name)
    if (names.indexOf(name) < place) throw invalid('locks', `${JSON.stringify(name)} is named twice`)
  }
  return [first, others]
}
