// Revocation takes a lock away without breaking a promise (DESIGN 5). The grant keeps the deadline that its holder was
// last given, and no renewal moves that deadline again. The lock passes on when the holder releases it or at the
// deadline, so holders never overlap.
//
// A session renewal is a promise for all the locks of the session, unless its client declared that it reads the
// exceptions in the response (taken-grants.ts). Without that declaration, the only safe way to stop extending one lock is
// to stop renewing the whole session (H72).
import { changeRequest, changeSession } from '../state/changes.ts'
import type { OnBehalf, RevokeLock, RevokeRenewals } from '../state/command.ts'
import { isRequestOver, revocationOf, scheduleRequest } from '../state/due.ts'
import { bytesOf } from '../state/footprint.ts'
import type { LockRevoked, Result } from '../state/outcome.ts'
import type { Lock, LockState, Request, Session } from '../state/state.ts'
import type { Revocation } from '../state/terms.ts'
import { done, holdersMentioned, holderView, livesUntil, refused } from './answers.ts'
import type { Step } from './answers.ts'
import { endWait } from './ending.ts'
import { announceRevocation } from './events.ts'
import { heldBy, stale } from './grants.ts'
import { serveAll, settleLock, takeDismissal } from './queue.ts'
import { grantsInOrder, waitsInOrder } from './session-end.ts'
import { eachHolder, isRest } from './sharing.ts'
import { liveSession } from './sessions.ts'
import { awaitedBy } from './several.ts'
import { hasRoomForRevoked, tellSession } from './taken-grants.ts'

/** The most grants that one command revokes. A later command continues with the others. */
const revokedMax = 10_000

/** Revoking a grant again changes nothing and has the same result, so a command that names a token can be retried. */
export function revokeLock(step: Step, command: RevokeLock & OnBehalf): Result {
  const { state } = step
  const { lock, token, reason, mayRevokeAnySession, by } = command
  const grants = namedGrants(step, command)
  if (token !== null && grants.length === 0) return stale(state, lock, token)
  const fresh = grants.filter((grant) => revocationOf(grant) === null)
  const sessions = sessionsToRevoke(fresh)
  for (const [session, count] of sessions) {
    const isOwn = session.identity !== null && session.identity === by?.identity
    if (session.requests.size > count && !mayRevokeAnySession && !isOwn)
      return refused({ code: 'forbidden', session: session.id })
  }
  const revocation = { reason }
  for (const session of sessions.keys()) stopRenewals(state, session, revocation)
  for (const grant of fresh) revokeGrant(state, grant, revocation)
  windDown(step, sessions.keys(), revocation)
  return resultOf(state, command, grants)
}

export function revokeRenewals(step: Step, { session: id, reason }: RevokeRenewals): Result {
  const session = liveSession(step.state, id)
  if (typeof session === 'string' || session.revocation !== null) return done
  stopRenewals(step.state, session, { reason })
  windDown(step, [session], { reason })
  return done
}

/** In the order of their tokens. A cooldown has no holder, so there is nothing to revoke. */
function namedGrants(step: Step, { lock: name, token }: RevokeLock): readonly Request[] {
  if (token !== null) {
    const grant = heldBy(step, name, token)
    return grant === null || isRest(grant) ? [] : [grant]
  }
  const lock = settleLock(step, name)
  const grants: Request[] = []
  let freshCount = 0
  for (const grant of lock === null ? [] : eachHolder(lock)) {
    if (isRest(grant) || isRequestOver(grant, step.state.time)) continue
    if (revocationOf(grant) === null && ++freshCount > revokedMax) break
    grants.push(grant)
  }
  return grants
}

/** The sessions that cannot outlive the revocation of these grants, each with the number of the grants that it has. */
function sessionsToRevoke(grants: readonly Request[]): ReadonlyMap<Session, number> {
  const counts = new Map<Session, number>()
  for (const { session } of grants) if (session !== null) counts.set(session, (counts.get(session) ?? 0) + 1)
  for (const [session, count] of counts)
    if (session.supportsRevoke && hasRoomForRevoked(session, count)) counts.delete(session)
  return counts
}

function revokeGrant(state: LockState, grant: Request, revocation: Revocation): void {
  if (grant.session?.revocation === null) tellSession(state, grant, 'revoked', revocation.reason)
  state.livingBytes -= bytesOf(grant)
  const change = changeRequest(state, grant)
  change.deadline = livesUntil(grant)
  change.terms = { ...grant.terms, revocation }
  state.livingBytes += bytesOf(grant)
  scheduleRequest(state, grant)
  announceRevocation(state, grant, revocation)
}

function stopRenewals(state: LockState, session: Session, revocation: Revocation): void {
  state.livingBytes -= bytesOf(session)
  changeSession(state, session).revocation = revocation
  state.livingBytes += bytesOf(session)
}

/**
 * The waits of revoked sessions leave their queues, so that other locks are not granted to a client that has to stop, and
 * each of their grants gets its event. An entry handles only so many requests. The others are safe without it: they end
 * with their session, whose deadline no longer moves.
 */
function windDown(step: Step, sessions: Iterable<Session>, revocation: Revocation): void {
  const touched = new Set<Lock>()
  for (const session of sessions) {
    for (const wait of waitsInOrder(session.requests.values())) {
      if (!takeDismissal(step)) break
      endWait(step, wait, 'session_ended')
      for (const lock of awaitedBy(step.state, wait)) touched.add(lock)
    }
    for (const grant of grantsInOrder(session.requests.values())) {
      if (grant.terms.revocation !== null || isRequestOver(grant, step.state.time)) continue
      if (!takeDismissal(step)) break
      revokeGrant(step.state, grant, revocation)
    }
  }
  serveAll(step, touched)
}

function resultOf(state: LockState, { lock }: RevokeLock, grants: readonly Request[]): LockRevoked {
  const sessions = new Set<Session>()
  let lastDeadline = state.time
  for (const grant of grants) {
    if (grant.session !== null && grant.session.revocation !== null) sessions.add(grant.session)
    if (livesUntil(grant) > lastDeadline) lastDeadline = livesUntil(grant)
  }
  return {
    kind: 'lockRevoked',
    lock,
    revoked: grants.length,
    endsInMs: lastDeadline - state.time,
    holders: grants.slice(0, holdersMentioned).map((grant) => holderView(state, grant)),
    sessionCount: sessions.size,
    sessions: [...sessions]
      .slice(0, holdersMentioned)
      .map(({ id, requests }) => ({ session: id, requests: requests.size })),
  }
}
