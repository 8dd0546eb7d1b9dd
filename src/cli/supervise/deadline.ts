// Decides, as a pure function, when to signal a supervised command: SIGTERM when only the grace period is left before
// the lock's deadline, and SIGKILL at the deadline. After SIGTERM, a renewal does not give the command more time.
import { elapsedMs } from '../../client/runtime/clock.ts'
import type { Instant } from '../../client/runtime/clock.ts'

/** A lock's deadline: at the instant `at`, the lock was guaranteed to be held for another `remainingMs`. */
export interface Deadline {
  readonly at: Instant
  readonly remainingMs: number
}

/** The longest time between deadline checks. It is short because timers do not advance while a machine is suspended. */
const checkEveryMs = 200

export type DueAction =
  | { readonly kind: 'check_again'; readonly afterMs: number }
  | { readonly kind: 'terminate' }
  | { readonly kind: 'kill' }

export interface DeadlineState {
  /** How much longer the lock is guaranteed to be held. */
  readonly remainingMs: number
  readonly graceMs: number
  readonly isTerminated: boolean
}

export function remainingOf({ at, remainingMs }: Deadline, now: Instant): number {
  return remainingMs - elapsedMs({ from: at, to: now })
}

export function dueAction({ remainingMs, graceMs, isTerminated }: DeadlineState): DueAction {
  if (remainingMs <= 0) return { kind: 'kill' }
  if (!isTerminated && remainingMs <= graceMs) return { kind: 'terminate' }
  const leftMs = isTerminated ? remainingMs : remainingMs - graceMs
  return { kind: 'check_again', afterMs: Math.min(leftMs, checkEveryMs) }
}

/** The default of `--grace`: five seconds, or a third of a short TTL. */
export function defaultGraceMs(ttlMs: number): number {
  return Math.min(5000, Math.floor(ttlMs / 3))
}

/**
 * The maximum of `--grace`. Renewals are sent after a third of the TTL, so a longer grace period could terminate every
 * command before its first renewal completes.
 */
export function graceMaxMs(ttlMs: number): number {
  return Math.floor(ttlMs / 2)
}
