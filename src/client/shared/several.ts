// Several exclusive locks at once, as users see them, and the check of what they ask for. Clusters know this from
// version 4 on.
import type { limits } from '../../api/limits.ts'
import { invalid, mustBe } from './invalid.ts'
import { checkLockName } from './options.ts'
import type { RunOptions } from './runs.ts'
import type { CallOptions, ClientLock, ShareOptions, WithLockOptions } from './types.ts'

export type AcquireAllOptions = Omit<WithLockOptions, keyof ShareOptions | keyof RunOptions>

/** Locks that were granted together. One that is released by itself no longer counts for the group. */
export interface LockGroup extends AsyncDisposable {
  /** In the order of the names that were asked for. Each has its own token. */
  readonly locks: readonly ClientLock[]
  /** Aborts before anybody else can hold any of them. The others stay held until they are released. */
  readonly signal: AbortSignal
  /** How much longer all are certainly held, less a margin; 0 once one is lost, or all are released. */
  remainingMs(): number
  /** Throws `lock_lost` unless all are certainly held now. */
  assertHeld(): void
  /** Gives back in one step all that are still held. Rejects as `release` of a lock does, if it would for any of them. */
  release(options?: CallOptions): Promise<void>
}

/** `tokens` are those of `locks`. */
export type GroupWork<Result> = (held: {
  readonly locks: readonly ClientLock[]
  readonly tokens: readonly number[]
  readonly signal: AbortSignal
}) => Promise<Result> | Result

const locksMax: typeof limits.locksPerRequestMax = 64

/** The first name and the others. Throws `invalid_option`. */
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
