// Converts the outcome of a command into the result for its client. Most outcomes already have the shape of the response.
import type { ProblemDetails } from '../../api/problem.ts'
import { unreachable } from '../../base/assert.ts'
import { describePause } from '../../base/pause-text.ts'
import type { EndedBy } from '../../base/enums.ts'
import type { RequestId, SessionId } from '../../base/ids.ts'
import type { NotExecutedCode } from '../../codec/frame.ts'
import type {
  NotRunnable,
  Rejection,
  ReleaseResult,
  RevocationFields,
  RunSettled,
  SessionsRenewed,
} from '../../lockfsm/state/outcome.ts'
import type { FinalResult } from '../../node/commands/submission.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import { whyNotReady, whyRejected } from '../core/node-status.ts'
import { ok } from '../core/responder.ts'
import type { Result } from '../core/responder.ts'
import { amountText, limitTable } from '../limits/limit-table.ts'
import type { Call } from './operation.ts'
import { firstRenewalMs, nextRenewalMs } from './renewal-times.ts'
import { showHolders, showPause, showPauseField, showRun } from './views.ts'

export function resultOf(outcome: FinalResult, call: Call): Result {
  switch (outcome.kind) {
    case 'granted':
      // Only this call gets the outcome, so it is extended in place. A copy would be 3 % of a leader's allocations.
      return ok(outcome.session === null ? Object.assign(outcome, { renewInMs: firstRenewalMs(outcome) }) : outcome)
    case 'grantRenewed':
      return ok({ renewInMs: nextRenewalMs(outcome), ...outcome })
    case 'downgraded':
    case 'proclaimed':
    case 'requestCancelled':
    case 'runConfirmed':
    case 'runsForgotten':
    case 'runRequested':
    case 'identitiesSet':
    case 'quarantineShortened':
      return ok(outcome)
    case 'paused': {
      const { pause, previous, kept } = outcome
      return ok({ ...showPause(pause, call), previous: previous && showPause(previous, call), kept })
    }
    case 'resumed': {
      const resumed = outcome.resumed === null ? null : showPause(outcome.resumed, call)
      return ok({ ...outcome, resumed, remaining: outcome.remaining.map((pause) => showPause(pause, call)) })
    }
    case 'released':
      return ok(releasedBody(outcome))
    case 'releasedAll':
      return ok({ released: outcome.released, stale: outcome.stale })
    case 'sessionOpened': {
      const body = { renewInMs: firstRenewalMs(outcome), ...outcome }
      return { status: outcome.repeated ? 'ok' : 'created', body }
    }
    case 'stillWaiting':
      // A caller that has not asked for polling could take the success status for a grant.
      if (Object(call.body).pollMs === undefined) return { problem: unknownOutcome(outcome.requestId) }
      return { status: 'waiting', body: { ...outcome, ...showPauseField(outcome, call) } }
    case 'lockRevoked':
    case 'lockBroken':
      return ok({ ...outcome, holders: showHolders(outcome.holders) })
    case 'done':
      return { status: 'empty', body: undefined }
    case 'sessionsRenewed':
      return ok(renewalsBody(outcome))
    case 'detached':
      return { problem: unknownOutcome(outcome.requestId) }
    case 'rejected':
      return { problem: problemOf(outcome, call) }
    default:
      return unreachable(outcome)
  }
}

function releasedBody({ lock, token, repeated, late, givenUp }: ReleaseResult): object {
  if (givenUp !== undefined) return { lock, token, released: true, repeated, givenUp }
  if (late !== undefined) return { lock, token, released: true, late }
  return repeated === undefined ? { lock, token, released: true } : { lock, token, released: true, repeated }
}

function renewalsBody({ renewals }: SessionsRenewed): object {
  const renewed = renewals.flatMap((renewal) =>
    'rejection' in renewal ? [] : { renewInMs: nextRenewalMs(renewal), ...renewal },
  )
  const rejected = renewals.filter((renewal) => 'rejection' in renewal)
  const gone = rejected.filter(({ rejection }) => rejection !== 'not_owner').map(({ session }) => session)
  const notOwned = rejected.filter(({ rejection }) => rejection === 'not_owner').map(({ session }) => session)
  const revoked = rejected.filter((renewal) => 'revoked' in renewal)
  const rare = { ...(revoked.length > 0 && { revoked }), ...(notOwned.length > 0 && { notOwned }) }
  return { renewed, gone, ...rare }
}

/** The error for a command that certainly had no effect. */
export function nothingDone(node: ServedNode, code: NotExecutedCode, requestId: RequestId | null): ProblemDetails {
  const detail = `nothing was done: ${code === 'no_leader' ? whyNotReady(node) : whyRejected(node, code)}`
  return requestId === null ? { code, detail } : { code, detail, requestId }
}

/** The error for a command that may or may not have taken effect. A retry with its request id reveals which. */
export function unknownOutcome(requestId: RequestId | null): ProblemDetails {
  const detail = 'the request may or may not have taken effect: retry it on any node'
  if (requestId === null) return { code: 'outcome_unknown', detail }
  return { code: 'outcome_unknown', detail: `${detail}, with the same requestId`, requestId }
}

export function noSession(
  code: 'session_unknown' | 'session_ended',
  session: SessionId | null,
  { revoked, reason }: RevocationFields = {},
): ProblemDetails {
  if (revoked === true) {
    const detail = `session ${session} was revoked${inParentheses(reason)}: stop the work that its locks protect, then close it`
    return { code, detail, session, revoked, ...(reason === undefined ? {} : { reason }) }
  }
  const detail = code === 'session_ended' ? `session ${session} has ended` : `there is no session ${session}`
  return { code, detail, session }
}

function inParentheses(reason: string | undefined): string {
  return reason === undefined ? '' : ` (${reason})`
}

export const notOwner: ProblemDetails = {
  code: 'not_owner',
  detail: 'nothing was done: this belongs to another identity, and the caller lacks the operate permission for it',
}

export function omittedSession(requestId: string): ProblemDetails {
  const detail = `nothing was canceled: request ${requestId} belongs to a session, in which it still waits for or holds the lock. Add ?session= with the id of that session`
  return { code: 'request_mismatch', detail, requestId, field: 'session' }
}

const howItEnded: Readonly<Record<EndedBy, string>> = {
  released: 'it was released',
  expired: 'its TTL or that of its session ran out',
  session_closed: 'its session was closed',
  unclaimed: 'no client picked up the grant in time',
  broken: 'another caller ended it',
  revoked: 'it was revoked',
  max_hold: 'it reached its maximum hold time',
  unknown: 'it was not granted for this lock and session, or ended long ago',
}

export function problemOf(rejection: Rejection, call: Call): ProblemDetails {
  switch (rejection.code) {
    case 'session_unknown':
    case 'session_ended':
      return noSession(rejection.code, rejection.session, rejection)
    case 'forbidden': {
      const { code, session } = rejection
      const detail = `nothing was done: session ${session} cannot give up a single lock, and revoking the whole session requires the operate permission on all locks`
      return { code, detail, session }
    }
    case 'lock_held':
    case 'wait_timeout':
      return notFree(rejection, call)
    case 'already_released': {
      const { code, requestId, token, endedBy } = rejection
      // A client library chooses the ids of its requests, so its user could not follow this advice.
      const advice = call.isFromLibrary === true ? '' : '. To acquire the lock again, send a new `requestId`'
      const detail = `this request was granted with token ${token}, but the grant has ended: ${howItEnded[endedBy]}${advice}`
      return { code, detail, requestId, ...hideTokens({ token }, call), endedBy }
    }
    case 'already_done':
    case 'attempts_exhausted':
      return settledRun(rejection, call)
    case 'not_runnable':
      return { code: rejection.code, detail: `nothing was done: ${whyNotRunnable(rejection)}` }
    case 'request_cancelled':
      return {
        code: rejection.code,
        detail: 'a DELETE withdrew this request before it was granted',
        requestId: rejection.requestId,
      }
    case 'request_mismatch': {
      const { code, requestId, field } = rejection
      return { code, detail: `request id ${requestId} was used before with a different ${field}`, requestId, field }
    }
    case 'limit_mismatch': {
      const { code, requestId, max } = rejection
      return {
        code,
        detail: `the current holders and waiters of this semaphore use a limit of ${max} permits`,
        requestId,
        max,
      }
    }
    case 'not_exclusive':
    case 'revision_stale':
    case 'held_by_session':
    case 'redis_key':
      return unsuitableGrant(rejection)
    case 'conflict':
      return { code: 'overloaded', detail: 'nothing was done: other clients kept changing these keys' }
    case 'token_stale':
      return staleToken(rejection)
    case 'quota_exceeded':
      return overQuota(rejection)
    case 'not_owner':
      return notOwner
    case 'deferred':
      return {
        code: 'overloaded',
        detail: 'nothing was done: the cluster is still cleaning up ended sessions and locks',
      }
    case 'too_old':
      return { code: 'no_leader', detail: 'nothing was done: the request took too long to reach the log' }
    default:
      return unreachable(rejection)
  }
}

/** The token holds the lock, but the command does not apply to its grant. */
function unsuitableGrant(
  rejection: Extract<
    Rejection,
    { readonly code: 'not_exclusive' | 'revision_stale' | 'held_by_session' | 'redis_key' }
  >,
): ProblemDetails {
  switch (rejection.code) {
    case 'not_exclusive': {
      const { code, token } = rejection
      return { code, detail: `token ${token} holds semaphore permits, not an exclusive lock`, token }
    }
    case 'revision_stale':
      return {
        code: rejection.code,
        detail: `the metadata has revision ${rejection.revision}`,
        revision: rejection.revision,
      }
    case 'held_by_session':
      return {
        code: rejection.code,
        detail: `the lock is held by session ${rejection.session}: renew the session instead`,
        session: rejection.session,
      }
    case 'redis_key': {
      const { code, token, neverExpires } = rejection
      const why =
        neverExpires === true
          ? 'without a TTL, so a revocation would never end it. Use `break` once its holder has stopped'
          : 'that only a Redis client can renew or change'
      return { code, detail: `nothing was done: token ${token} belongs to a Redis key ${why}`, token }
    }
  }
}

function staleToken({
  code,
  token,
  endedBy,
  reason,
}: Extract<Rejection, { readonly code: 'token_stale' }>): ProblemDetails {
  const what = endedBy === 'revoked' ? 'must no longer be used' : 'does not hold this lock'
  const detail = `token ${token} ${what}: ${howItEnded[endedBy]}${inParentheses(reason)}`
  return { code, detail, token, endedBy, ...(reason === undefined ? {} : { reason }) }
}

function overQuota({
  code,
  limit,
  max,
  identity,
}: Extract<Rejection, { readonly code: 'quota_exceeded' }>): ProblemDetails {
  const row = limitTable[limit]
  const reached = `limit of ${amountText(row, max)}`
  if (identity === undefined) return { code, detail: `the ${reached} is reached. ${row.advice}`, limit, max }
  // `whoami` does not list pauses.
  const usage = limit === 'pauses' ? '' : ', as `holdfast whoami` shows'
  return { code, detail: `${identity} has reached its ${reached}${usage}. ${row.advice}`, limit, max, identity }
}

function notFree(
  {
    code,
    requestId,
    lock,
    holders,
    queueLength,
    quarantineMs,
    pause,
  }: Extract<Rejection, { readonly queueLength: number }>,
  call: Call,
): ProblemDetails {
  const which = lock === undefined ? 'the lock' : `lock ${lock}`
  const problem = {
    code,
    requestId,
    holders: showHolders(holders).map((holder) => hideTokens(holder, call)),
    queueLength,
    ...(lock !== undefined && { lock }),
  }
  if (pause !== undefined) {
    const shown = showPause(pause, call)
    return {
      detail: `${which} is ${describePause(shown)}`,
      pause: shown,
      ...(quarantineMs !== undefined && { quarantineMs }),
      ...problem,
    }
  }
  if (quarantineMs !== undefined) {
    const detail = `the cluster was recovered and is in quarantine: it does not grant this request for another ${Math.ceil(quarantineMs / 1000)} s`
    return { detail, quarantineMs, ...problem }
  }
  const { session } = Object(call.body)
  if (session !== undefined && holders.some((holder) => holder.session === session)) {
    const detail = `this session already holds ${which}, and locks are not reentrant. To get that grant again, send the requestId of its acquire`
    return { detail, ...problem }
  }
  const orBackoff = holders.length === 0 && 'once' in Object(call.body) ? ', or the run is in backoff' : ''
  const detail =
    code === 'lock_held'
      ? `another client holds ${which} or is next in the queue${orBackoff}`
      : `${which} did not become free in time`
  return { detail, ...problem }
}

/**
 * A script that picks the token out of a rejected acquire would work without the lock, and could release another holder's.
 * Only callers that send `Holdfast-Api` get the tokens, because a client library checks the status.
 */
function hideTokens<Fields extends { token: number; fence?: number }>(
  fields: Fields,
  { isFromLibrary = false }: Call,
): Fields | Omit<Fields, 'token' | 'fence'> {
  if (isFromLibrary) return fields
  const { token: _token, fence: _fence, ...others } = fields
  return others
}

function settledRun({ code, requestId, run }: RunSettled, call: Call): ProblemDetails {
  const shown = showRun(run, call)
  // The identity comes first, because a client can choose any owner name. That name is quoted, so that a line break in it
  // cannot inject a line into the client's log.
  const owner = run.owner === null ? null : JSON.stringify(run.owner)
  const who = run.identity !== undefined && owner !== null ? `${run.identity} (${owner})` : (run.identity ?? owner)
  const by = who === null ? '' : ` by ${who}`
  const what = code === 'already_done' ? 'was done' : `was given up after attempt ${run.attempt}`
  const cause = code === 'already_done' ? null : (run.failures?.at(-1)?.cause ?? null)
  const why = cause === null ? '' : `: ${JSON.stringify(cause)}`
  return {
    code,
    detail: `run ${JSON.stringify(run.name)} ${what}${by} at ${shown.endedAt}${why}`,
    requestId,
    run: hideTokens(shown, call),
  }
}

function whyNotRunnable({ job, runName: run, why }: NotRunnable): string {
  const which = `run ${JSON.stringify(run)} of job ${job}`
  const reasons: Readonly<Record<NotRunnable['why'], string>> = {
    unknown: run === null ? `job ${job} has no runs` : `job ${job} has no run ${JSON.stringify(run)}`,
    done: `${which} is done, and only a failed run can be retried`,
    running: `${which} is in progress. If it hangs, revoke the lock`,
    not_scheduled: `no scheduler has announced a job named ${job}`,
    too_soon: `${which} has just been executed. Try again in a second`,
  }
  return reasons[why]
}
