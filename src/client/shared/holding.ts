import type { limits } from '../../api/limits.ts'
import type { Holder } from './errors.ts'
import { mustBe } from './invalid.ts'
import { ttlMaxMs, ttlMinMs } from './options.ts'
import type { CallOptions } from './types.ts'

export interface HoldingOptions {
  /**
   * The maximum hold time, as a guard against work that hangs. The lock is lost this long after the grant even if it is
   * still being renewed: its `signal` aborts shortly before, and `onLost` applies. 1000 to 86,400,000, or 0 for no
   * limit. Default: the session's or client's setting, or else no limit.
   */
  readonly maxHoldMs?: number | undefined
  /**
   * If the lock ends without a release, it stays unavailable for this long. This gives delayed writes time to reach a
   * resource that cannot check fencing tokens. At most 3,600,000. Default: the session's or client's setting, or else
   * 0.
   */
  readonly lockDelayMs?: number | undefined
}

export interface BreakOptions extends CallOptions {
  /** An explanation that appears in the holder's error and in watch events. At most 256 characters. */
  readonly reason?: string | undefined
  /** Affects only the holder with this token. Default: all holders of the lock. */
  readonly token?: number | undefined
}

export type RevokeOptions = BreakOptions

export interface Revoked {
  /** The number of holders that are now revoked, by this call or an earlier one; 0 if the lock was free. */
  readonly revoked: number
  /** The time until the last revoked holder loses the lock, unless it releases the lock earlier. */
  readonly endsInMs: number
  /** The first ten revoked holders. */
  readonly holders: readonly Holder[]
  /**
   * The number of sessions that were revoked with all their locks, because their clients cannot give up a single lock.
   */
  readonly sessionCount: number
  /** The first ten of those sessions, each with its number of locks. */
  readonly sessions: readonly { readonly session: string; readonly requests: number }[]
}

export interface Broken {
  /** The number of holders that lost the lock; 0 if it was free. */
  readonly ended: number
  /** The first ten holders that lost the lock. */
  readonly holders: readonly Holder[]
}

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
