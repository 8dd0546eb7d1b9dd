// Ends a waiter or a grant on release, expiry or cancellation: removes its record, emits results for its attempts and
// writes its tombstone. These functions do not serve the lock's queue. The caller does so after it has ended everything
// that ends together, or a lock could be granted to a session that is about to end (H6).
import type { LockName, Token } from '../../base/ids.ts'
import type { GrantEndReason } from '../../base/enums.ts'
import { trackQueue } from '../state/crowded.ts'
import { trackBlock, trackEnd, trackTombstone } from '../state/changes.ts'
import { unschedule } from '../collections/deadline-heap.ts'
import { addEndedToken } from '../dedup/ended-tokens.ts'
import {
  notAllGranted,
  notGranted,
  withheldRejection,
  queueIndexOf,
  rejected,
  revocationFields,
  emitResult,
  tokenOf,
} from './results.ts'
import type { ApplyContext } from './work-budget.ts'
import type { Actor } from '../state/command.ts'
import { breakOf, revocationOf } from '../state/deadlines.ts'
import type { Rejection } from '../state/outcome.ts'
import {
  bucketNumber,
  lockOfReleased,
  appendRelease,
  findRequestTombstone,
  addOpeningTombstone,
  addTokenTombstone,
  addRequestTombstone,
} from '../dedup/tombstones.ts'
import type { Tombstone, RequestKey } from '../dedup/tombstones.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState, Request, Session } from '../state/state.ts'
import { chargeTombstone } from '../state/usage.ts'
import { removeWait } from '../state/waiter-index.ts'
import { since } from '../state/version.ts'
import { emitEndEvent, emitHolderEvent, emitWaiterEvent } from './events.ts'
import { updateBacklog } from './backlog.ts'
import { startCooldown } from './cooldown.ts'
import { removeHolder } from './holders.ts'
import { removeFromJob } from '../state/jobs.ts'
import { endRunAttempt, settledRunRejection } from './runs.ts'
import type { ReportedOutcome } from './runs.ts'
import { awaitedLocks, isFreeFor, namesOf, removeMultiLockWait } from './multi-lock.ts'
import { unindexInSession } from './session-requests.ts'
import { unlistRevoked, notifySession } from './taken-grants.ts'

/** Removes a waiter from its queue and rejects each of its attempts. It writes no tombstone. */
export function endWait(
  step: ApplyContext,
  wait: Request,
  code: 'wait_timeout' | 'session_ended' | 'request_cancelled',
): void {
  const { state } = step
  leaveQueue(state, wait)
  unschedule(state.deadlines, wait)
  requestsOf(state, wait.session).delete(wait.id)
  trackEnd(state, wait)
  emitWaiterEvent(state, 'left', wait)
  removeFromJob(state, wait)
  updateBacklog(state, wait.lock)
  if (wait.attempts.length === 0) return
  const result = waiterRejection(state, wait, code)
  for (const attempt of wait.attempts) emitResult(step, attempt, result)
}

interface EndGrantOptions {
  readonly mayCoolDown?: boolean
  /** A client other than the owner released the grant or closed its session, so the holder may still be working. */
  readonly isTaken?: boolean
  /** The reason given by the client that broke the lock, or by the holder whose job run failed. */
  readonly reason?: string | null
  /** The job run outcome that was reported with a release by token. */
  readonly outcome?: ReportedOutcome | null
}

/**
 * Ends a grant and removes it from its lock, which may enter cooldown. An unclaimed grant causes no cooldown. The
 * request gets a tombstone unless its session has already ended.
 */
export function endGrant(
  state: LockState,
  grant: Request,
  endedBy: GrantEndReason,
  {
    mayCoolDown = endedBy !== 'unclaimed',
    isTaken = isClosedByOther(grant),
    outcome = null,
    reason: givenReason,
  }: EndGrantOptions = {},
): void {
  const reason = givenReason ?? reasonOf(grant, endedBy)
  const token = tokenOf(grant)
  const lock = grant.lock
  removeHolder(state, grant)
  state.held -= 1
  unschedule(state.deadlines, grant)
  trackEnd(state, grant)
  emitEndEvent(state, grant, endedBy, endedBy === 'released' ? null : reason, endedBy === 'session_closed' && isTaken)
  const isKnown = requestsOf(state, grant.session).delete(grant.id)
  if (endedBy === 'released') recordRelease(state, grant, token)
  else {
    const ended = { token, lock: lock.name, endedBy, reason, endedAt: state.time, ordinal: state.nextEnding }
    state.nextEnding += 1
    addEndedToken(state.endedTokens, ended, state.limits.endedTokensMax)
    if (isKnown) recordTombstone(state, keyOf(grant), { how: endedBy, token }, grant.options.identity)
    if (endedBy === 'broken' || endedBy === 'max_hold') notifySession(state, grant, endedBy, reason)
  }
  if (endedBy === 'released' && grant.options.revocation !== null) unlistRevoked(state, grant)
  if (grant.options.once !== null) {
    endRunAttempt(state, grant, { endedBy, outcome, cause: reason })
    removeFromJob(state, grant)
  }
  const cooldown = mayCoolDown ? startCooldown(state, grant, isTaken ? 'broken' : endedBy) : null
  if (cooldown !== null) emitHolderEvent(state, 'resting', cooldown)
  updateBacklog(state, lock)
}

/** Returns the reason that an operator gave earlier when breaking or revoking the grant. */
export function reasonOf(grant: Request, endedBy: GrantEndReason): string | null {
  if (endedBy === 'broken') return breakOf(grant)?.reason ?? null
  return endedBy === 'revoked' ? (revocationOf(grant)?.reason ?? null) : null
}

function isClosedByOther(grant: Request): boolean {
  const closure = grant.session?.closure ?? null
  return closure !== null && (closure.isForced || isTakenBy(closure.by ?? undefined, grant))
}

/** Whether the actor is ending another identity's grant. Always false if authentication is off. */
export function isTakenBy(by: Actor | undefined, { options: { identity } }: Request): boolean {
  return by !== undefined && identity !== null && identity !== by.identity
}

/** Writes the tombstones of a released grant: one by token and one by request id. */
function recordRelease(state: LockState, grant: Request, token: Token): void {
  const bucket = bucketNumber(state.time)
  const lock = grant.lock.name
  addTokenTombstone(state.tombstones, bucket, token, lock)
  if (state.version < since.releaseBlocks) {
    trackTombstone(state, { kind: 'releasedToken', bucket, token, lock })
    return recordTombstone(state, keyOf(grant), { how: 'released', token }, null)
  }
  chargeTombstone(state, grant.options.identity, lock)
  const release = { token, lock, session: grant.session?.id ?? null, requestId: grant.id }
  trackBlock(state, appendRelease(state.tombstones, bucket, release))
}

/** The tombstone counts toward the quota of `identity`. */
export function recordTombstone(
  state: LockState,
  key: RequestKey,
  tombstone: Tombstone,
  identity: string | null,
): void {
  chargeTombstone(state, identity)
  const bucket = bucketNumber(state.time)
  addRequestTombstone(state.tombstones, bucket, key, tombstone)
  const { session, requestId } = key
  trackTombstone(state, { kind: 'rememberedRequest', bucket, session, requestId, ...tombstone })
}

/** Writes a tombstone for the request id that opened an ended session. */
export function recordSessionTombstone(state: LockState, { id, requestId, identity }: Session): void {
  chargeTombstone(state, identity)
  const bucket = bucketNumber(state.time)
  addOpeningTombstone(state.tombstones, bucket, requestId, id)
  trackTombstone(state, { kind: 'rememberedOpening', bucket, requestId, session: id })
}

/**
 * Returns the tombstone of a request for `lock`, or 'otherLock' if that request id was used for a different lock. A
 * mismatch is detected only if the request was granted, and only while its token is retained.
 */
export function findTombstoneForLock(
  state: LockState,
  key: RequestKey,
  lock: LockName,
): Tombstone | 'otherLock' | null {
  const { tombstones, endedTokens } = state
  const tombstone = findRequestTombstone(tombstones, key)
  if (tombstone === null || tombstone.token === null) return tombstone
  const { how, token } = tombstone
  const grantedFor =
    how === 'released' ? lockOfReleased(tombstones, token) : (endedTokens.byToken.get(token)?.lock ?? null)
  return grantedFor === null || grantedFor === lock ? tombstone : 'otherLock'
}

export function leaveQueue(state: LockState, wait: Request): void {
  removeWait(state, wait)
  unindexInSession(state, wait)
  if (wait.options.others !== null) return removeMultiLockWait(state, wait)
  wait.lock.queue.remove(queueIndexOf(wait.lock, wait))
  trackQueue(state, wait.lock)
}

export function keyOf(request: Request): RequestKey {
  return { session: request.session?.id ?? null, requestId: request.id }
}

function waiterRejection(
  state: LockState,
  wait: Request,
  code: 'wait_timeout' | 'session_ended' | 'request_cancelled',
): Rejection {
  switch (code) {
    case 'wait_timeout': {
      // A waiter for a job run also ends this way when the run is settled (queue.ts).
      const { once } = wait.options
      const runRejection = once === null ? null : settledRunRejection(state, wait.lock.name, once, wait.id)
      const rejection = runRejection ?? withheldRejection(state, code, namesOf(wait), wait.id)
      if (rejection !== null) return rejection
      if (wait.options.others === null) return notGranted(state, code, wait.lock, wait.id)
      const busy = awaitedLocks(state, wait).find((lock) => !isFreeFor(state, lock, wait.sequence))
      return notAllGranted(state, code, busy ?? wait.lock, wait.id)
    }
    case 'session_ended':
      return rejected({
        code,
        session: wait.session?.id ?? null,
        ...revocationFields(wait.session?.revocation ?? null),
      })
    case 'request_cancelled':
      return rejected({ code, requestId: wait.id })
  }
}
