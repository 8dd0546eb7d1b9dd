// The operations that change locks: acquire, renew, release, and take a lock away.
import type { Static } from 'typebox'
import * as api from '../../api/index.ts'
import { limits } from '../../api/limits.ts'
import { defaultMode } from '../../base/enums.ts'
import { asLockName, asToken } from '../../base/ids.ts'
import type { Acquire, Release, ReleaseFailed, Unstamped } from '../../lockfsm/state/command.ts'
import type { GrantResult } from '../../lockfsm/state/outcome.ts'
import type { RunOptions } from '../../lockfsm/state/lock-options.ts'
import { addressedLock } from '../auth/permissions.ts'
import { InvalidRequest } from '../core/rejections.ts'
import { ok } from '../core/responder.ts'
import { metadataText, requestAddress, requestIdOf, sessionOrNull } from './inputs.ts'
import { operation } from './operation.ts'
import type { Backend, Call } from './operation.ts'
import { firstRenewalMs } from './renewal-times.ts'
import { omittedSession, resultOf } from './results.ts'

type AcquireCall = Call<unknown, unknown, Static<typeof api.AcquireBody>>
type ReleaseCall = Call<Static<typeof api.LockParams>, unknown, Static<typeof api.ReleaseBody>>

export const acquireLock = operation({
  name: 'acquireLock',
  requires: { permission: 'hold', on: addressedLock },
  metric: 'acquire',
  summary: 'Acquire a lock, optionally waiting for it',
  params: api.LockParams,
  body: api.AcquireBody,
  responses: { ok: api.Grant, waiting: api.QueuePosition },
  errors: [
    'lock_held',
    'wait_timeout',
    'already_released',
    'already_done',
    'attempts_exhausted',
    'request_cancelled',
    'session_ended',
    'session_unknown',
    'request_mismatch',
    'limit_mismatch',
    'quota_exceeded',
  ],
  command: (call) => acquireCommand(call.params.lock, call),
})

export const acquireLocks = operation({
  name: 'acquireLocks',
  metric: 'acquire_several',
  summary: 'Acquire multiple exclusive locks atomically (multi-lock), optionally waiting until all are free',
  body: api.AcquireAllBody,
  requires: { permission: 'hold', on: ({ body }) => body.locks },
  responses: { ok: api.MultiLockGrant, waiting: api.MultiLockPending },
  errors: [
    'lock_held',
    'wait_timeout',
    'already_released',
    'request_cancelled',
    'session_ended',
    'session_unknown',
    'request_mismatch',
    'quota_exceeded',
  ],
  command: (call) => {
    checkDistinct(call.body.locks)
    const [lock = '', ...others] = call.body.locks
    const command = acquireCommand(lock, call)
    return others.length === 0 ? command : { ...command, others: others.map(asLockName) }
  },
  result: (outcome, call) => (outcome.kind === 'granted' ? ok(grantsBody(outcome)) : resultOf(outcome, call)),
})

export const renewLock = operation({
  name: 'renewLock',
  role: 'renewal',
  requires: { permission: 'hold', on: addressedLock },
  metric: 'renew_grant',
  summary: 'Renew a grant that has its own TTL',
  params: api.LockParams,
  body: api.RenewGrantBody,
  responses: { ok: api.RenewGrantResponse },
  errors: ['token_stale', 'held_by_session', 'redis_key'],
  command: ({ params, body }) => ({
    kind: 'renewGrant',
    lock: asLockName(params.lock),
    token: asToken(body.token),
    ttlMs: body.ttlMs ?? null,
  }),
})

export const releaseLock = operation({
  name: 'releaseLock',
  role: 'release',
  requires: { permission: 'hold', on: addressedLock },
  metric: 'release',
  summary: 'Release a lock by its token',
  params: api.LockParams,
  body: api.ReleaseBody,
  responses: { ok: api.ReleaseResponse },
  errors: ['token_stale'],
  command: releaseCommand,
})

export const releaseLocks = operation({
  name: 'releaseLocks',
  metric: 'release_several',
  summary: 'Release multiple locks together, each by its token',
  body: api.ReleaseAllBody,
  role: 'release',
  requires: { permission: 'hold', on: ({ body }) => body.locks.map(({ lock }) => lock) },
  responses: { ok: api.ReleaseAllResponse },
  command: ({ body: { locks, session } }) => {
    checkDistinct(locks.map(({ lock }) => lock))
    return {
      kind: 'releaseAll',
      grants: locks.map(({ lock, token }) => ({ lock: asLockName(lock), token: asToken(token) })),
      session: sessionOrNull(session),
    }
  },
})

export const cancelRequest = operation({
  name: 'cancelRequest',
  role: 'cancellation',
  requires: { permission: 'hold', on: addressedLock },
  metric: 'cancel_request',
  summary: 'Cancel a request: it stops waiting or releases its lock, and delayed retries are rejected',
  params: api.RequestParams,
  query: api.RequestQuery,
  responses: { ok: api.CancelResponse },
  errors: ['session_unknown', 'request_mismatch', 'quota_exceeded'],
  command: ({ params, query }) => ({ kind: 'cancelRequest', ...requestAddress(params, query) }),
  result: (outcome, call) => {
    if (outcome.kind !== 'requestCancelled') return resultOf(outcome, call)
    const { lock, requestId } = call.params
    return outcome.isInSession === true ? { problem: omittedSession(requestId) } : ok({ lock, ...outcome })
  },
})

export const downgradeLock = operation({
  name: 'downgradeLock',
  role: 'grantUpdate',
  requires: { permission: 'hold', on: addressedLock },
  metric: 'downgrade',
  summary: 'Downgrade an exclusive lock to shared mode without releasing it',
  params: api.LockParams,
  body: api.DowngradeBody,
  responses: { ok: api.DowngradeResponse },
  errors: ['token_stale', 'not_exclusive', 'redis_key'],
  command: ({ params, body }) => ({ kind: 'downgrade', lock: asLockName(params.lock), token: asToken(body.token) }),
})

export const proclaim = operation({
  name: 'proclaim',
  requires: { permission: 'hold', on: addressedLock },
  metric: 'proclaim',
  summary: 'Replace the metadata of a holder, such as the address of a leader',
  params: api.LockParams,
  body: api.ProclaimBody,
  responses: { ok: api.ProclaimResponse },
  errors: ['token_stale', 'revision_stale', 'quota_exceeded', 'redis_key'],
  command: ({ params, body }) => ({
    kind: 'proclaim',
    lock: asLockName(params.lock),
    token: asToken(body.token),
    metadata: metadataText(body.metadata),
    revision: body.revision ?? null,
  }),
})

export const revokeLock = operation({
  name: 'revokeLock',
  requires: { permission: 'operate', on: addressedLock },
  metric: 'revoke',
  summary: 'Revoke a lock safely: it becomes available when its holders release it or reach their current deadlines',
  params: api.LockParams,
  body: api.RevokeBody,
  responses: { ok: api.RevokeResponse },
  errors: ['token_stale', 'redis_key'],
  command: ({ params, body: { token, reason }, auth }) => ({
    kind: 'revokeLock',
    lock: asLockName(params.lock),
    token: token === undefined ? null : asToken(token),
    reason: reason ?? null,
    mayRevokeAnySession: auth.permissions.onAll('operate'),
  }),
})

export const breakLock = operation({
  name: 'breakLock',
  requires: { permission: 'operate', on: addressedLock },
  metric: 'break',
  summary: 'Break a lock immediately, although its holders may still be working',
  params: api.LockParams,
  body: api.BreakBody,
  responses: { ok: api.BreakResponse },
  errors: ['token_stale'],
  command: ({ params, body: { token, reason } }) => ({
    kind: 'breakLock',
    lock: asLockName(params.lock),
    token: token === undefined ? null : asToken(token),
    reason: reason ?? null,
  }),
})

function acquireCommand(lock: string, { body, idempotencyKey, backend }: AcquireCall): Unstamped<Acquire> {
  const { session, ttlMs, waitMs = 0, pollMs, minHoldMs = 0, maxHoldMs = 0, lockDelayMs = 0 } = body
  if (maxHoldMs > 0 && maxHoldMs < minHoldMs) throw new InvalidRequest('maxHoldMs', 'must be at least `minHoldMs`')
  const { mode, permits, limit } = modeOf(body)
  const requestId = requestIdOf(idempotencyKey, body.requestId, { isSessionless: session === undefined })
  checkDurations(body)
  const once = runOf(body, backend)
  return {
    kind: 'acquire',
    lock: asLockName(lock),
    session: sessionOrNull(session),
    requestId,
    ttlMs: session === undefined ? (ttlMs ?? limits.ttlDefaultMs) : null,
    waitMs,
    pollMs: pollMs ?? waitMs,
    owner: body.owner ?? null,
    metadata: metadataText(body.metadata),
    once,
    mode,
    permits,
    limit,
    minHoldMs,
    maxHoldMs,
    lockDelayMs,
    others: null,
    isMultiplexed: false,
  }
}

function modeOf({ mode, permits, limit }: AcquireCall['body']): Pick<Acquire, 'mode' | 'permits' | 'limit'> {
  if (mode === 'permits' || (mode === undefined && limit !== undefined)) {
    if (limit === undefined)
      throw new InvalidRequest('limit', 'is required in mode permits: it is the total number of permits')
    if (permits !== undefined && permits > limit) throw new InvalidRequest('permits', 'must be at most `limit`')
    return { mode: 'permits', permits: permits ?? 1, limit }
  }
  if (limit !== undefined) throw new InvalidRequest('limit', `is not allowed in mode ${mode}`)
  if (permits !== undefined) throw new InvalidRequest('permits', 'is allowed only with `limit`')
  return { mode: mode ?? defaultMode, permits: 0, limit: 0 }
}

function checkDurations({ session, ttlMs, waitMs = 0, pollMs }: AcquireCall['body']): void {
  if (pollMs === undefined && waitMs > limits.callMaxMs) {
    const rule = `must be at most ${limits.callMaxMs} without pollMs. To wait longer, send pollMs and repeat the call after each 202`
    throw new InvalidRequest('waitMs', rule)
  }
  if (session !== undefined && ttlMs !== undefined) {
    const rule = 'is allowed only without a session: with a session, the lock is held as long as the session lives'
    throw new InvalidRequest('ttlMs', rule)
  }
}

const runFields = ['maxAttempts', 'retryMs', 'confirm', 'keep'] as const

function runOf(body: AcquireCall['body'], backend: Backend): RunOptions | null {
  const {
    once,
    maxAttempts = limits.runAttemptsDefault,
    retryMs = 0,
    confirm = false,
    keep = false,
    mode,
    limit,
  } = body
  if (once === undefined) {
    const stray = runFields.find((field) => (field === 'confirm' ? confirm : body[field] !== undefined))
    if (stray !== undefined) throw new InvalidRequest(stray, 'is allowed only with `once`')
    return null
  }
  if (limit !== undefined || (mode !== undefined && mode !== 'exclusive'))
    throw new InvalidRequest('once', 'requires an exclusive lock: a run has one holder at a time')
  const at = Math.max(0, Math.floor(backend.wallClock()))
  return { run: once, maxAttempts, attempt: 0, at, retryMs, mustConfirm: confirm, keep }
}

function releaseCommand({ params, body }: ReleaseCall): Release | ReleaseFailed {
  const { outcome, cause = null } = body
  const lock = asLockName(params.lock)
  const token = asToken(body.token)
  const session = sessionOrNull(body.session)
  if (outcome === 'failed' || outcome === 'interrupted')
    return { kind: 'releaseFailed', lock, token, session, cause, isInterrupted: outcome === 'interrupted' }
  if (cause !== null) throw new InvalidRequest('cause', 'is allowed only with the outcome `failed` or `interrupted`')
  return { kind: 'release', lock, token, session, lacksOutcome: outcome === undefined || undefined }
}

function checkDistinct(names: readonly string[]): void {
  const twice = names.find((name, position) => names.indexOf(name) < position)
  if (twice !== undefined) throw new InvalidRequest('locks', `names ${JSON.stringify(twice)} twice`)
}

/** A retry can arrive after some of the locks were renewed, so the shortest validity is reported. */
function grantsBody(first: GrantResult): object {
  const { session, requestId, sequence, ttlMs, maxValidForMs, others = [] } = first
  const locks = [first, ...others]
  const validForMs = Math.min(...locks.map((grant) => grant.validForMs))
  const body = { locks, session, requestId, sequence, ttlMs, validForMs, maxValidForMs }
  return session === null ? { renewInMs: firstRenewalMs(body), ...body } : body
}
