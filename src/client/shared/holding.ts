import type { limits } from '../../api/limits.ts'
import { mustBe } from './invalid.ts'
import { ttlMaxMs, ttlMinMs } from './options.ts'
import type { HoldingOptions } from './types.ts'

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

// Re-exported for the CLI.
export type { Broken, HoldingOptions, RevokeResult as Revoked } from './types.ts'
