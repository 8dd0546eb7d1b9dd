// One lease as the renewer sees it: how long it is valid, when to renew it next, and what became of its last renewals.
// The deadline comes from the newest answered renewal and counts from just before that was sent. It never moves to an
// earlier moment.
import { laterOf, leftMs, marginMs } from '../shared/clock.ts'
import type { Instant, Period } from '../shared/clock.ts'
import type { LeaseToRenew } from './renewer-messages.ts'

export interface RenewedLease extends LeaseToRenew {
  /** The deadline. */
  valid: Period
  /** When the last answered renewal was sent, or the request that granted the lease. */
  renewedFrom: Instant
  /** When the next renewal is sent. */
  due: Period
  /** Renewals under way. */
  underWay: number
  /** Failed renewals since the last one that was answered. */
  failures: number
  lastFailure: string | null
  /** Its user was told that the renewals are late. */
  isLate: boolean
  /** The endpoint of the last renewal; null once a renewal was answered. */
  asked: string | null
  /** `running_out`: it is not renewed any more, but will be lost at its deadline. */
  stage: 'held' | 'running_out' | 'lost'
  /** When to kill the process; null if losing the lease does not end it, or if it has been killed. */
  endAt: Period | null
}

/**
 * Written field by field, because `...lease` followed by this many fields takes V8 twenty times as long. That would be
 * most of what a short lock costs.
 */
export function startRenewing(lease: LeaseToRenew): RenewedLease {
  const { id, what, ttlMs, valid, onLost } = lease
  return {
    id,
    what,
    ttlMs,
    valid,
    onLost,
    renewedFrom: valid.from,
    // A third of the TTL after the grant. A lease that replaces an older one may have less left, and must not wait.
    due: { from: valid.from, ms: Math.max(0, Math.min(ttlMs / 3, valid.ms - ttlMs / 2)) },
    underWay: 0,
    failures: 0,
    lastFailure: null,
    isLate: false,
    asked: null,
    stage: 'held',
    endAt: onLost === 'abort' ? null : lastMoment(lease, valid),
  }
}

/** Killing starts a little before the deadline, because timers fire late and a process takes time to end. */
function lastMoment({ ttlMs }: LeaseToRenew, valid: Period): Period {
  return { from: valid.from, ms: valid.ms - marginMs(ttlMs) / 10 }
}

/** How long the lease still counts as held. */
export function lostInMs({ valid, ttlMs }: RenewedLease, now: Instant): number {
  return leftMs(valid, now) - marginMs(ttlMs)
}

/** Whether it has just become late: renewals have failed or are silent, and less than a third of the TTL is left. */
export function becomesLate(lease: RenewedLease, heldForMs: number): boolean {
  if (lease.isLate || heldForMs >= lease.ttlMs / 3 || (lease.failures === 0 && lease.underWay < 2)) return false
  lease.isLate = true
  return true
}

/** A renewal was sent to `endpoint`. If it stays silent, the next one goes to another endpoint as well. */
export function noteSent(lease: RenewedLease, endpoint: string, now: Instant): void {
  lease.underWay++
  lease.asked = endpoint
  lease.due = { from: now, ms: Math.min(silenceMaxMs, lease.ttlMs / 8) }
}

const silenceMaxMs = 2000

/** A renewal was answered. `answered` starts when it was sent. */
export function noteRenewed(lease: RenewedLease, answered: Period, now: Instant): void {
  lease.valid = laterOf(lease.valid, answered, now)
  if (lease.endAt !== null) lease.endAt = lastMoment(lease, lease.valid)
  lease.failures = 0
  lease.lastFailure = null
  lease.isLate = false
  lease.asked = null
  if (!isNewer(lease, answered.from)) return
  lease.renewedFrom = answered.from
  lease.due = { from: answered.from, ms: lease.ttlMs / 3 }
}

/**
 * The lease is due again after a pause. `share` (full jitter) is the part of the allowed pause, which grows with every
 * failure.
 */
export function noteFailure(lease: RenewedLease, failed: { why: string; share: number }, now: Instant): void {
  lease.failures++
  lease.lastFailure = failed.why
  const pause = { from: now, ms: failed.share * Math.min(25 * 2 ** lease.failures, 1000, lease.ttlMs / 10) }
  if (leftMs(pause, now) < leftMs(lease.due, now)) lease.due = pause
}

/**
 * A node said that the lease has ended, so somebody else may hold it already. The process does not get until the
 * deadline, only enough time to exit by itself.
 */
export function noteEnded(lease: RenewedLease, now: Instant): void {
  const graceMs = lease.onLost === 'kill' ? 0 : marginMs(lease.ttlMs)
  if (lease.endAt !== null) lease.endAt = { from: now, ms: Math.min(graceMs, leftMs(lease.endAt, now)) }
}

/** A lock that its session kept alive was revoked, so it lasts no longer than the session's deadline at that time. */
export function cutShort(lease: RenewedLease, valid: Period, now: Instant): void {
  if (leftMs(valid, now) >= leftMs(lease.valid, now)) return
  lease.valid = valid
  if (lease.endAt !== null) lease.endAt = lastMoment(lease, valid)
}

/** Whether a renewal sent at this time is newer than the last answered one. */
export function isNewer({ renewedFrom }: RenewedLease, sentAt: Instant): boolean {
  return sentAt.monotonicMs > renewedFrom.monotonicMs
}

/** A renewal was cancelled or not sent, or a node asks for one, and no endpoint is to blame. */
export function makeDue(lease: RenewedLease, now: Instant): void {
  lease.asked = null
  lease.due = { from: now, ms: 0 }
}
