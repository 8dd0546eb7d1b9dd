// The state of the renewer: its leases, the renewals in flight and the pending actions, with the basic updates that
// state-machine.ts applies to them. A lease's deadline comes from its most recent successful renewal and counts from
// just before that request was sent. No renewal moves it earlier.
import { backoffMs } from '../../runtime/backoff.ts'
import { killTime, laterOf, leftMs, marginMs, suspensionCheckMs } from '../../runtime/clock.ts'
import type { Action, FromRenewer, LeaseToRenew, LossReason } from './messages.ts'
import { Router } from '../../calls/router.ts'
import type { TakenGrant } from '../../calls/responses.ts'
import type { Instant, Period } from '../../runtime/clock.ts'

export interface RenewalState {
  readonly leases: Map<number, TrackedLease>
  /** The renewals in flight, by number. */
  readonly renewals: Map<number, Renewal>
  /** Locks that were recently taken from sessions, by token. */
  readonly taken: Map<number, TakenLease>
  readonly router: Router
  /**
   * The cluster that the user's thread uses, which has issued all leases; null if unknown. It differs from the
   * router's if only this thread has reached another cluster, as behind a load balancer that serves two.
   */
  cluster: string | null
  readonly random: () => number
  /** Actions that `next` has yet to return. */
  readonly actions: Action[]
  lastRenewal: number
  /** The number of renewals in flight that count toward the concurrency limit. */
  awaited: number
  /** The leases that were due at the last scan. The most urgent is last, so that it can be popped in constant time. */
  due: TrackedLease[]
  /** The period during which no scan is needed unless an event arrives; null if a scan is needed now. */
  quiet: Period | null
  /** The pause after the last report of a failure; null if a node has served a renewal since. */
  reportPause: Period | null
}

export interface Renewal {
  readonly leases: readonly number[]
  readonly of: 'lock' | 'sessions'
  readonly endpoint: string
  readonly sentAt: Instant
  /** Whether the response is overdue, so that the leases are also being renewed at another endpoint. */
  isSilent: boolean
}

export interface TakenLease {
  readonly grant: TakenGrant
  /** The session's deadline before the first renewal that listed this lock. */
  readonly valid: Period
}

export interface RenewerOptions {
  readonly endpoints: readonly string[]
  readonly followLeader: boolean
  readonly cluster?: string | null
  readonly random: () => number
}

export function createRenewalState(setup: RenewerOptions): RenewalState {
  const { endpoints, followLeader, cluster = null, random } = setup
  const actions: RenewalState['actions'] = []
  const onMembers = (members: string): void => void actions.push(notify({ kind: 'members', members }))
  return {
    leases: new Map(),
    renewals: new Map(),
    taken: new Map(),
    // Stay with the first endpoint: it is known to work, and its connection is open. Prefer members, because
    // a renewer that starts late cannot know which configured endpoints have been removed.
    router: new Router(endpoints, {
      followLeader,
      startIndex: 0,
      roundRobin: false,
      prefersMembers: true,
      cluster,
      onMembers,
    }),
    cluster,
    random,
    actions,
    lastRenewal: 0,
    awaited: 0,
    due: [],
    quiet: null,
    reportPause: null,
  }
}

/** The cluster that renewals name, and whose responses count; null if unknown. */
export function issuerOf({ cluster, router }: RenewalState): string | null {
  return cluster ?? router.cluster
}

export function leasesOf({ leases }: RenewalState, renewal: Renewal): readonly TrackedLease[] {
  return renewal.leases.flatMap((id) => leases.get(id) ?? [])
}

/** Removes a renewal that has succeeded, failed or been canceled. */
export function endRenewal(state: RenewalState, id: number, renewal: Renewal): void {
  state.renewals.delete(id)
  if (!renewal.isSilent) state.awaited--
  for (const lease of leasesOf(state, renewal)) lease.underWay--
}

/** Called after a lease has changed. Moves the next scan forward if this lease needs attention earlier. */
export function scheduleScan(state: RenewalState, lease: TrackedLease, now: Instant): void {
  if (state.quiet === null) return
  const endsInMs = lease.endAt === null ? Infinity : leftMs(lease.endAt, now)
  const dueInMs = Math.max(leftMs(lease.due, now), scanIntervalMs(state))
  const quietForMs = Math.min(suspensionCheckMs, dueInMs, lostInMs(lease, now), endsInMs)
  if (leftMs(state.quiet, now) > quietForMs) state.quiet = { from: now, ms: quietForMs }
}

/** The minimum interval between scans. It grows with the number of leases, because scanning 100,000 is slow. */
export function scanIntervalMs({ leases }: RenewalState): number {
  return Math.floor(leases.size / 1000)
}

const reportPauseMs = 1000

/** Tells the user's thread of a failed renewal, so that it notices an outage even if it makes no calls itself. */
export function reportFailure(state: RenewalState, failure: string, now: Instant): void {
  if (state.reportPause !== null && leftMs(state.reportPause, now) > 0) return
  state.reportPause = { from: now, ms: reportPauseMs }
  state.actions.push(notify({ kind: 'reachability', failure }))
}

/** Tells the user's thread that the failures have ended, if it was told of any. */
export function reportSuccess(state: RenewalState): void {
  if (state.reportPause === null) return
  state.reportPause = null
  state.actions.push(notify({ kind: 'reachability', failure: null }))
}

export function lose(state: RenewalState, lease: TrackedLease, why: LossReason): Action {
  markLost(state, lease)
  return notify({ kind: 'lost', id: lease.id, why })
}

/** Loses all leases because the endpoints now belong to another cluster, which may grant the same locks at once. */
export function loseAll(state: RenewalState, now: Instant): void {
  state.taken.clear()
  for (const lease of state.leases.values()) {
    if (lease.stage === 'lost') continue
    noteEnded(lease, now)
    state.actions.push(lose(state, lease, { kind: 'moved' }))
  }
  state.quiet = null
}

/** Stops renewing the lease, and removes it unless its loss still has to kill the process. */
export function markLost(state: RenewalState, lease: TrackedLease): void {
  lease.stage = 'lost'
  if (lease.endAt === null) state.leases.delete(lease.id)
}

export function notify(message: FromRenewer): Action {
  return { kind: 'tell', message }
}

/** The renewer's record of one lease: its deadline, its next renewal and the results of its recent ones. */
export interface TrackedLease extends LeaseToRenew {
  /** The validity period, whose end is the deadline. */
  valid: Period
  /** When the last successful renewal, or else the granting request, was sent. */
  renewedFrom: Instant
  /** The period after which the next renewal is sent. */
  due: Period
  /** The number of renewals in flight. */
  underWay: number
  /** The number of failed renewals since the last successful one. */
  failures: number
  lastFailure: string | null
  /** Whether the holder has been warned that renewals are late. */
  isLate: boolean
  /** The endpoint of the last renewal; null once a renewal has succeeded. */
  lastEndpoint: string | null
  /** `running_out` means that the lease is no longer renewed and will be lost at its deadline. */
  stage: 'held' | 'running_out' | 'lost'
  /** When to kill the process; null if losing the lease does not end it, or the kill has been issued. */
  endAt: Period | null
}

/**
 * Creates the renewer's record of a lease. The fields are copied one by one, because V8 takes twenty times as long for
 * `...lease` followed by this many fields, which would dominate the cost of a short lock.
 */
export function startRenewing(lease: LeaseToRenew): TrackedLease {
  const { id, what, ttlMs, valid, onLost } = lease
  return {
    id,
    what,
    ttlMs,
    valid,
    onLost,
    renewedFrom: valid.from,
    // Due a third of the TTL after the grant. A lease that replaces an older one has less time left, and keeps its schedule.
    due: { from: valid.from, ms: Math.max(0, Math.min(ttlMs / 3, valid.ms - ttlMs * 0.66)) },
    underWay: 0,
    failures: 0,
    lastFailure: null,
    isLate: false,
    lastEndpoint: null,
    stage: lease.isFixed ? 'running_out' : 'held',
    endAt: onLost === 'abort' ? null : killTime(lease, valid),
  }
}

/** The time until the lease counts as lost, which is one safety margin before its deadline. */
export function lostInMs({ valid, ttlMs }: TrackedLease, now: Instant): number {
  return leftMs(valid, now) - marginMs(ttlMs)
}

/** Returns true once when renewals have failed or gone unanswered and less than a third of the TTL remains. */
export function becomesLate(lease: TrackedLease, heldForMs: number): boolean {
  if (lease.isLate || heldForMs >= lease.ttlMs / 3 || (lease.failures === 0 && lease.underWay < 2)) return false
  lease.isLate = true
  return true
}

/** Records a renewal sent to `endpoint`, and schedules a hedged renewal at another endpoint in case of no response. */
export function noteSent(lease: TrackedLease, endpoint: string, now: Instant): void {
  lease.underWay++
  lease.lastEndpoint = endpoint
  lease.due = { from: now, ms: Math.min(silenceMaxMs, lease.ttlMs / 8) }
}

const silenceMaxMs = 2000

/** Records a successful renewal. The new validity period starts when its request was sent. */
export function noteRenewed(lease: TrackedLease, answered: Period, now: Instant): void {
  lease.valid = laterOf(lease.valid, answered, now)
  if (lease.endAt !== null) lease.endAt = killTime(lease, lease.valid)
  lease.failures = 0
  lease.lastFailure = null
  lease.isLate = false
  lease.lastEndpoint = null
  if (!isNewer(lease, answered.from)) return
  lease.renewedFrom = answered.from
  lease.due = { from: answered.from, ms: lease.ttlMs / 3 }
}

/**
 * Records a failed renewal and schedules a retry with exponential backoff. `share` is the random fraction of the
 * backoff to wait (full jitter).
 */
export function noteFailure(lease: TrackedLease, failed: { why: string; share: number }, now: Instant): void {
  lease.failures++
  lease.lastFailure = failed.why
  const backoff = { firstMs: 25, maxMs: Math.min(1000, lease.ttlMs / 10) }
  const retry = { from: now, ms: backoffMs(backoff, lease.failures, failed.share) }
  if (leftMs(retry, now) < leftMs(lease.due, now)) lease.due = retry
}

/**
 * Records that a node reported the lease as ended. Another client may already hold the lock, so the process gets only
 * enough time to exit by itself, not the time until the deadline.
 */
export function noteEnded(lease: TrackedLease, now: Instant): void {
  const graceMs = lease.onLost === 'kill' ? 0 : marginMs(lease.ttlMs)
  if (lease.endAt !== null) lease.endAt = { from: now, ms: Math.min(graceMs, leftMs(lease.endAt, now)) }
}

/** Limits a revoked lock of a session to the deadline that the session had at the revocation. */
export function cutShort(lease: TrackedLease, valid: Period, now: Instant): void {
  if (leftMs(valid, now) >= leftMs(lease.valid, now)) return
  lease.valid = valid
  if (lease.endAt !== null) lease.endAt = killTime(lease, valid)
}

/** Whether a renewal sent at this time is newer than the last successful one. */
export function isNewer({ renewedFrom }: TrackedLease, sentAt: Instant): boolean {
  return sentAt.monotonicMs > renewedFrom.monotonicMs
}

/** Makes the lease due now without penalizing an endpoint: its connection was stale, or a node sent a hint. */
export function makeDue(lease: TrackedLease, now: Instant): void {
  lease.lastEndpoint = null
  lease.due = { from: now, ms: 0 }
}
