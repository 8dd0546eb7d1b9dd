// The options that bound a hold, and those for ending the hold of somebody else. Clusters know them from version 4 on.
import type { limits } from '../../api/limits.ts'
import type { Holder } from './errors.ts'
import { mustBe } from './invalid.ts'
import { ttlMaxMs, ttlMinMs } from './options.ts'
import type { CallOptions } from './types.ts'

export interface HoldingOptions {
  /**
   * The lock is lost this long after the grant, although its client lives and renews: for work that may hang. Its
   * `signal` aborts before, and `onLost` applies. 1000 to 86,400,000, or 0 for no limit. Default: that of the session
   * or client, or else no limit.
   */
  readonly maxHoldMs?: number | undefined
  /**
   * If the lock ends without a release, nobody gets it for this long, so that late writes can arrive at a resource that
   * cannot check tokens. At most 3,600,000. Default: that of the session or client, or else 0.
   */
  readonly lockDelayMs?: number | undefined
}

export interface BreakOptions extends CallOptions {
  /** For the holder's error, and for those who watch. At most 256 characters. */
  readonly reason?: string | undefined
  /** Only the holder with this token. Default: all who hold the lock. */
  readonly token?: number | undefined
}

export type RevokeOptions = BreakOptions

export interface Revoked {
  /** How many holders of the lock are revoked, by this call or an earlier one; 0 if it was free. */
  readonly revoked: number
  /** Time until the last of them loses the lock, unless it releases the lock earlier. */
  readonly endsInMs: number
  /** The first ten of them. */
  readonly holders: readonly Holder[]
  /** How many sessions were revoked with all their locks, because they cannot give up a single one. */
  readonly sessionCount: number
  /** The first ten of those sessions, each with the number of its locks. */
  readonly sessions: readonly { readonly session: string; readonly requests: number }[]
}

export interface Broken {
  /** How many had the lock; 0 if it was free. */
  readonly ended: number
  /** The first ten of them. */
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

/** Fills in the defaults of a client or session. */
export function withHoldingDefaults<Options extends HoldingOptions>(
  options: Options,
  defaults: HoldingOptions,
): Options {
  if (defaults.maxHoldMs === undefined && defaults.lockDelayMs === undefined) return options
  const { maxHoldMs = defaults.maxHoldMs, lockDelayMs = defaults.lockDelayMs } = options
  return { ...options, maxHoldMs, lockDelayMs }
}

/** A TTL beyond the longest hold would only make the margin before the deadline too wide for it. */
export function ttlWithin(ttlMs: number, { maxHoldMs = 0 }: HoldingOptions): number {
  return maxHoldMs === 0 ? ttlMs : Math.min(ttlMs, maxHoldMs)
}
