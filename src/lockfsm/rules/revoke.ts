// Revocation takes a lock away safely (DESIGN 5). The grant keeps the last deadline that its holder was given, but
// cannot be renewed. The lock passes on when the holder releases it or at that deadline, so grants never overlap.
//
// A session renewal extends all of the session's locks, unless the client declared that it reads the list of exceptions
// in the response (taken-grants.ts). Without that declaration, the only safe way to stop extending one lock is to stop
// renewing the whole session (H72).
import { changeRequest, changeSession } from '../state/changes.ts'
import type { WithActor, RevokeLock, RevokeRenewals } from '../state/command.ts'
import { hasRequestEnded, revocationOf, scheduleRequest } from '../state/deadlines.ts'
import { addUsage, removeUsage } from '../state/usage.ts'
import type { LockRevoked, Result } from '../state/outcome.ts'
import type { Lock, LockState, Request, Session } from '../state/state.ts'
import type { Revocation } from '../state/lock-options.ts'
import { done, holdersReportedMax, holderView, expiryOf, rejected, tokenOf } from './results.ts'
import type { ApplyContext } from './work-budget.ts'
import { emitRevokedEvent } from './events.ts'
import { findLiveGrant, staleTokenRejection } from './grants.ts'
import { serveAll, refreshLock } from './queue.ts'
import { cleanUpSession, liveSession } from './sessions.ts'
import { eachHolder, firstHolders, isCooldown } from './holders.ts'
import { canRevokeSeparately, notifySession } from './taken-grants.ts'
import { scanCost, spend } from './work-budget.ts'

/** The most grants that one command revokes. A later command continues with the others. */
const revokedMax = 2_000

/** Revoking a grant again changes nothing and has the same result, so a command that names a token can be retried. */
export function revokeLock(step: ApplyContext, command: RevokeLock & WithActor): Result {
  const { state } = step
  const { lock, token, reason, mayRevokeAnySession, by } = command
  const grants = namedGrants(step, command)
  if (token !== null && grants.length === 0) return staleTokenRejection(state, lock, token)
  // A revocation waits for the deadline, so it would never end a key without one.
  const endless = grants.find((grant) => expiryOf(grant) === Infinity)
  if (endless !== undefined) return rejected({ code: 'redis_key', token: tokenOf(endless), neverExpires: true })
  const fresh = grants.filter((grant) => revocationOf(grant) === null)
  const sessions = sessionsToRevoke(fresh)
  for (const [session, count] of sessions) {
    const isOwn = session.identity !== null && session.identity === by?.identity
    if (session.requests.size > count && !mayRevokeAnySession && !isOwn)
      return rejected({ code: 'forbidden', session: session.id })
  }
  const revocation = { reason }
  for (const session of sessions.keys()) stopRenewals(state, session, revocation)
  for (const grant of fresh) revokeGrant(state, grant, revocation)
  cleanUpRevokedSessions(step, sessions.keys(), revocation)
  return resultOf(state, command, grants)
}

export function revokeRenewals(step: ApplyContext, { session: id, reason }: RevokeRenewals): Result {
  const session = liveSession(step.state, id)
  if (typeof session === 'string' || session.revocation !== null) return done
  stopRenewals(step.state, session, { reason })
  cleanUpRevokedSessions(step, [session], { reason })
  return done
}

/** Returns the grants to revoke, in token order. Cooldowns are skipped, because they have no holder. */
function namedGrants(step: ApplyContext, { lock: name, token }: RevokeLock): readonly Request[] {
  if (token !== null) {
    const grant = findLiveGrant(step, name, token)
    return grant === null || isCooldown(grant) ? [] : [grant]
  }
  const lock = refreshLock(step, name)
  if (lock === null) return []
  const isHeld = (grant: Request): boolean => !isCooldown(grant) && !hasRequestEnded(grant, step.state.time)
  const earlier = firstHolders(lock, 10 * revokedMax).filter((grant) => revocationOf(grant) !== null && isHeld(grant))
  const fresh: Request[] = []
  for (const grant of eachHolder(lock, lock.group?.revocableFrom)) {
    if (revocationOf(grant) === null && isHeld(grant) && fresh.push(grant) === revokedMax) break
    if (fresh.length === 0 && lock.group !== null) lock.group.revocableFrom = tokenOf(grant)
  }
  return [...earlier.slice(0, revokedMax), ...fresh].sort((a, b) => tokenOf(a) - tokenOf(b))
}

/** Returns the sessions that must be revoked entirely, each with the number of these grants that it holds. */
function sessionsToRevoke(grants: readonly Request[]): ReadonlyMap<Session, number> {
  const counts = new Map<Session, number>()
  for (const { session } of grants) if (session !== null) counts.set(session, (counts.get(session) ?? 0) + 1)
  for (const [session, count] of counts) if (canRevokeSeparately(session, count)) counts.delete(session)
  return counts
}

function revokeGrant(state: LockState, grant: Request, revocation: Revocation): void {
  if (grant.session?.revocation === null) notifySession(state, grant, 'revoked', revocation.reason)
  removeUsage(state, grant)
  const change = changeRequest(state, grant)
  change.deadline = expiryOf(grant)
  change.options = { ...grant.options, revocation }
  addUsage(state, grant)
  scheduleRequest(state, grant)
  emitRevokedEvent(state, grant, revocation)
}

function stopRenewals(state: LockState, session: Session, revocation: Revocation): void {
  removeUsage(state, session)
  changeSession(state, session).revocation = revocation
  addUsage(state, session)
}

/**
 * Removes the waiters of revoked sessions, so that no more locks go to a client that has to stop, and emits a
 * revocation event for each of their grants as far as the budget allows. Grants beyond the budget, and waiters that are
 * granted before the cleanup reaches them, are still safe: they end with the session, whose deadline is now fixed.
 */
function cleanUpRevokedSessions(step: ApplyContext, sessions: Iterable<Session>, revocation: Revocation): void {
  const touched = new Set<Lock>()
  for (const session of sessions) {
    if (session.waiting > 0) cleanUpSession(step, session, touched)
    // If any budget is left, all waiters have been removed, so this visits only grants, in token order.
    for (const grant of session.requests.values()) {
      const isDue = grant.options.revocation === null && !hasRequestEnded(grant, step.state.time)
      if (!spend(step, isDue ? 1 : scanCost)) break
      if (isDue) revokeGrant(step.state, grant, revocation)
    }
  }
  serveAll(step, touched)
}

function resultOf(state: LockState, { lock }: RevokeLock, grants: readonly Request[]): LockRevoked {
  const sessions = new Set<Session>()
  let lastDeadline = state.time
  for (const grant of grants) {
    if (grant.session !== null && grant.session.revocation !== null) sessions.add(grant.session)
    if (expiryOf(grant) > lastDeadline) lastDeadline = expiryOf(grant)
  }
  return {
    kind: 'lockRevoked',
    lock,
    revoked: grants.length,
    endsInMs: lastDeadline - state.time,
    holders: grants.slice(0, holdersReportedMax).map((grant) => holderView(state, grant)),
    sessionCount: sessions.size,
    sessions: [...sessions]
      .slice(0, holdersReportedMax)
      .map(({ id, requests }) => ({ session: id, requests: requests.size })),
  }
}
