// The lock options of an acquire: their defaults and their validation.
//
// `LockOptions` in types/locks.ts defines them. After an option is added there, the compiler requires it in option-table.ts and
// in the `AcquireBody` of calls/acquisition.ts, and every acquire then sends it.
import { checkLockName, ttlMaxMs, ttlMinMs } from './options.ts'
import type { HeldRun } from '../types/status.ts'
import { invalid, mustBe } from '../types/errors.ts'
import type { HoldingOptions, RunOptions, ShareOptions } from '../types/locks.ts'
import type { limits } from '../../api/limits.ts'

export const lockDelayMaxMs: typeof limits.lockDelayMaxMs = 3_600_000

export function checkHolding({ maxHoldMs, lockDelayMs }: HoldingOptions): void {
  if (maxHoldMs !== undefined && maxHoldMs !== 0) checkRange('maxHoldMs', maxHoldMs, ttlMinMs, ttlMaxMs)
  if (lockDelayMs !== undefined) checkRange('lockDelayMs', lockDelayMs, 0, lockDelayMaxMs)
}

function checkRange(option: string, ms: number, min: number, max: number): void {
  if (!Number.isInteger(ms) || ms < min || ms > max)
    throw mustBe(option, `a whole number of milliseconds from ${min} to ${max}`, ms)
}

/** Fills in `maxHoldMs` and `lockDelayMs` from the defaults of a client or session. */
export function withHoldingDefaults<Options extends HoldingOptions>(
  options: Options,
  defaults: HoldingOptions,
): Options {
  if (defaults.maxHoldMs === undefined && defaults.lockDelayMs === undefined) return options
  const { maxHoldMs = defaults.maxHoldMs, lockDelayMs = defaults.lockDelayMs } = options
  return { ...options, maxHoldMs, lockDelayMs }
}

/** Caps the TTL at the maximum hold time. A longer TTL would only make the safety margin too wide for that time. */
export function ttlWithin(ttlMs: number, { maxHoldMs = 0 }: HoldingOptions): number {
  return maxHoldMs === 0 ? ttlMs : Math.min(ttlMs, maxHoldMs)
}

export const runAttemptsMax: (typeof limits)['runAttemptsMax'] = 1000
/** With three attempts, the last starts 45 s after the first failure, so a run survives an outage of half a minute. */
export const retryDefaultMs = 15_000
const runBytesMax = 128

/** Extracts the run from a grant or holder in an API response; null if it has none. */
export function heldRunIn({
  run,
  attempt,
}: {
  run?: string | undefined
  attempt?: number | undefined
}): HeldRun | null {
  return run === undefined || attempt === undefined ? null : { name: run, attempt }
}

/** Throws `invalid_option` if an option of the run is invalid or conflicts with the lock mode. */
export function checkRun(options: RunOptions & ShareOptions): void {
  const { once, maxAttempts, retryMs = 0, keep = false, mode = 'exclusive', limit } = options
  if (once === undefined) {
    const stray = (['maxAttempts', 'keep'] as const).find((name) => options[name] !== undefined)
    if (stray !== undefined) throw invalid(stray, 'is valid only with `once`')
    return
  }
  checkRunName(once)
  if (typeof retryMs !== 'number' || !(retryMs >= 0))
    throw mustBe('retryMs', 'a number of milliseconds, 0 or more', retryMs)
  if (typeof keep !== 'boolean') throw mustBe('keep', 'true or false', keep)
  if (mode !== 'exclusive' || limit !== undefined)
    throw invalid('once', 'requires an exclusive lock, because a run has one holder at a time')
  if (
    maxAttempts !== undefined &&
    !(Number.isInteger(maxAttempts) && maxAttempts >= 1 && maxAttempts <= runAttemptsMax)
  )
    throw mustBe('maxAttempts', `a whole number from 1 to ${runAttemptsMax}`, maxAttempts)
}

export function checkRunName(name: unknown): void {
  const isText = typeof name === 'string' && name !== '' && name === name.trim()
  if (isText && Buffer.byteLength(name) <= runBytesMax && !/[\p{Cc}\p{Cs}\ufeff]/u.test(name)) return
  const rule = `the name of a run (1 to ${runBytesMax} bytes, no control characters, no white space at either end)`
  throw mustBe('once', rule, name)
}

const locksMax: typeof limits.locksPerRequestMax = 64

/** Validates the names of a multi-lock, and splits them into the first and the others. Throws `invalid_option`. */
export function checkLockNames(names: readonly string[]): readonly [string, readonly string[]] {
  if (!Array.isArray(names)) throw mustBe('locks', 'an array of names', names)
  if (names.length < 1 || names.length > locksMax)
    throw invalid('locks', `must be 1 to ${locksMax} names, not ${names.length}`)
  const [first = '', ...others]: readonly string[] = names
  for (const [index, name] of [first, ...others].entries()) {
    checkLockName(name)
    if (names.indexOf(name) < index) throw invalid('locks', `${JSON.stringify(name)} is named twice`)
  }
  return [first, others]
}
