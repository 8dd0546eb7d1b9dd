// Computes when sessions and requests expire, and schedules them in the deadline heap. An entry removes a limited
// number of records, so an expired record may still be present, but every command must treat it as ended (DESIGN 4).
// Code that reads such a record must first call `hasSessionEnded` or `hasRequestEnded`.
import { asClusterTime } from '../../base/ids.ts'
import type { ClusterTime } from '../../base/ids.ts'
import type { NonReleaseEndReason } from '../../base/enums.ts'
import { schedule, unschedule } from '../collections/deadline-heap.ts'
import { later } from './state.ts'
import type { Break } from './record-types.ts'
import type { LockState, Request, Session } from './state.ts'
import type { Revocation } from './lock-options.ts'
import { since } from './version.ts'

export function hasSessionEnded(session: Session, time: ClusterTime): boolean {
  return sessionEnd(session) <= time
}

export function sessionEndReason(session: Session, time: ClusterTime): NonReleaseEndReason {
  if (session.closure !== null) return 'session_closed'
  return session.deadline <= time ? 'expired' : 'unclaimed'
}

/** Whether the request is past its own deadline or its session's, or was broken. */
export function hasRequestEnded(request: Request, time: ClusterTime): boolean {
  if (request.session !== null && hasSessionEnded(request.session, time)) return true
  const end = requestEnd(request)
  return (end !== null && end <= time) || breakOf(request) !== null
}

/** Returns the break that ended this grant if the grant has not been removed yet, or null. */
export function breakOf({ lock, token }: Request): Break | null {
  const broken = lock.group?.broken ?? null
  return broken !== null && token !== null && token < broken.below ? broken : null
}

/** Returns the revocation of the grant or of its whole session, or null if the grant can still be renewed. */
export function revocationOf({ options, session }: Request): Revocation | null {
  return options.revocation ?? session?.revocation ?? null
}

export function grantEndReason(grant: Request, time: ClusterTime): NonReleaseEndReason {
  const ending = endReasonAt(grant, time)
  return ending === 'expired' && revocationOf(grant) !== null ? 'revoked' : ending
}

function endReasonAt(grant: Request, time: ClusterTime): NonReleaseEndReason {
  if (grant.session !== null && hasSessionEnded(grant.session, time)) return sessionEndReason(grant.session, time)
  if (breakOf(grant) !== null) return 'broken'
  const { deadline, since, options } = grant
  if (deadline === null || deadline > time) return 'unclaimed'
  return options.maxHoldMs > 0 && deadline === since + options.maxHoldMs ? 'max_hold' : 'expired'
}

/**
 * Returns a grant's own deadline after a grant or renewal, or null if only its session limits it. `since` must be set.
 */
export function grantDeadline(state: LockState, { since, options }: Request, ttlMs: number | null): ClusterTime | null {
  const own = ttlMs === null ? null : later(state, ttlMs)
  return options.maxHoldMs === 0 ? own : earlier(own, asClusterTime(since + options.maxHoldMs))
}

/** Must be called after every change of a session's deadlines. */
export function scheduleSession(state: LockState, session: Session): void {
  schedule(state.deadlines, session, sessionDue(session))
}

/** Returns when the session next needs work: its expiry, or the next step of its cleanup. */
export function sessionDue(session: Session): ClusterTime {
  return session.cleanupAt ?? sessionEnd(session)
}

/** Must be called after every change of a request's deadlines or attempts. */
export function scheduleRequest(state: LockState, request: Request): void {
  const due = requestDue(request)
  if (due === null) unschedule(state.deadlines, request)
  else schedule(state.deadlines, request, due)
}

/** Returns when the session expires or is reclaimed, whichever is earlier. */
function sessionEnd(session: Session): ClusterTime {
  const { deadline, reclaimAt } = session
  return reclaimAt !== null && reclaimAt < deadline ? reclaimAt : deadline
}

/** Returns when the request expires or one of its long polls times out. Null if it only ends with its session. */
export function requestDue(request: Request): ClusterTime | null {
  let due = requestEnd(request)
  if (request.token === null) for (const attempt of request.attempts) due = earlier(due, attempt.pollUntil)
  return due
}

function requestEnd(request: Request): ClusterTime | null {
  return earlier(request.deadline, request.reclaimAt)
}

export function earlier(a: ClusterTime | null, b: ClusterTime | null): ClusterTime | null {
  if (a === null) return b
  return b === null || a <= b ? a : b
}

/**
 * Whether the request has a grant that no response has told its client of. Such a grant is reclaimed whatever its client
 * renews, so reads and events must not show it as held (H95).
 */
export function isUnclaimed({ version }: LockState, { token, reclaimAt }: Request): boolean {
  return reclaimAt !== null && token !== null && version >= since.hiddenUnclaimedGrants
}
