// The operations on sessions: open, renew one or many, close, and read.
import { noCredential } from '../../access/access.ts'
import * as api from '../../api/index.ts'
import { limits } from '../../api/limits.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { asSessionId } from '../../base/ids.ts'
import type { SessionId } from '../../base/ids.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { ownerlessSession } from '../../lockfsm/views/ownerless.ts'
import * as views from '../../lockfsm/views/queries.ts'
import type { AuthContext } from '../auth/authorizer.ts'
import { unauthenticated } from '../auth/permissions.ts'
import { JsonLists } from '../core/reads.ts'
import type { ReadResult } from '../core/reads.ts'
import { InvalidRequest } from '../core/rejections.ts'
import { ok } from '../core/responder.ts'
import { cursorOf, metadataText, pageLimit, requestIdOf, sequenceAfter } from './inputs.ts'
import { operation } from './operation.ts'
import { fittingPage } from './pages.ts'
import type { Call } from './operation.ts'
import { nextRenewalMs } from './renewal-times.ts'
import { noSession, notOwner, resultOf } from './results.ts'
import { parseMetadata } from './views.ts'

export const openSession = operation({
  name: 'openSession',
  requires: { permission: 'hold', on: 'someLock' },
  metric: 'open_session',
  summary: 'Open a session',
  body: api.OpenSessionBody,
  responses: { created: api.OpenSessionResponse, ok: api.OpenSessionResponse },
  errors: ['session_ended', 'request_mismatch', 'quota_exceeded'],
  command: ({ body, idempotencyKey }) => ({
    kind: 'openSession',
    requestId: requestIdOf(idempotencyKey, body.requestId, { isSessionless: true }),
    ttlMs: body.ttlMs ?? limits.ttlDefaultMs,
    name: body.name ?? null,
    metadata: metadataText(body.metadata),
    supportsRevoke: body.supportsRevoke === true,
  }),
})

export const renewSession = operation({
  name: 'renewSession',
  role: 'renewal',
  requires: { permission: 'hold', on: 'someLock' },
  metric: 'renew_session',
  summary: 'Renew a session; its deadline never moves earlier',
  params: api.SessionParams,
  body: api.RenewSessionBody,
  responses: { ok: api.RenewSessionResponse },
  errors: ['session_ended', 'session_unknown'],
  command: ({ params, body }) => ({
    kind: 'renewSessions',
    renewals: [{ session: asSessionId(params.session), ttlMs: body.ttlMs ?? null }],
  }),
  result: (outcome, call) => {
    const renewal = outcome.kind === 'sessionsRenewed' ? outcome.renewals[0] : undefined
    if (renewal === undefined) return resultOf(outcome, call)
    if (!('rejection' in renewal)) return ok({ renewInMs: nextRenewalMs(renewal), ...renewal })
    return {
      problem: renewal.rejection === 'not_owner' ? notOwner : noSession(renewal.rejection, renewal.session, renewal),
    }
  },
})

export const renewSessions = operation({
  name: 'renewSessions',
  role: 'renewal',
  requires: { permission: 'hold', on: 'someLock' },
  metric: 'renew_sessions',
  summary: 'Renew many sessions at once',
  body: api.RenewSessionsBody,
  responses: { ok: api.RenewSessionsResponse },
  command: ({ body }) => ({
    kind: 'renewSessions',
    renewals: body.sessions.map((session) => ({ session: asSessionId(session), ttlMs: null })),
  }),
  result: (outcome, call) => {
    if (outcome.kind !== 'sessionsRenewed' || !call.auth.isAnonymous) return resultOf(outcome, call)
    // An anonymous caller must not learn which sessions of others exist, or why they were revoked.
    const renewals = outcome.renewals.map((renewal) =>
      'rejection' in renewal ? ({ session: renewal.session, rejection: 'session_ended' } as const) : renewal,
    )
    return resultOf({ kind: 'sessionsRenewed', renewals }, call)
  },
})

export const closeSession = operation({
  name: 'closeSession',
  role: 'release',
  requires: { permission: 'hold', on: 'someLock' },
  metric: 'close_session',
  summary: 'Close a session: release all its locks and cancel its waiting requests',
  params: api.SessionParams,
  query: api.CloseSessionQuery,
  responses: { empty: api.NoContent },
  command: ({ params, query }) => {
    const session = asSessionId(params.session)
    if (query.revoke === 'true') {
      if (query.force === 'true') throw new InvalidRequest('force', 'cannot be given with `revoke`')
      return { kind: 'revokeRenewals', session, reason: query.reason ?? null }
    }
    return { kind: query.force === 'true' ? 'forceCloseSession' : 'closeSession', session }
  },
})

export const readSession = operation({
  name: 'readSession',
  requires: { permission: 'read', on: 'someLock' },
  metric: 'read_session',
  summary: 'Show what a session holds and waits for',
  params: api.SessionParams,
  query: api.ReadQuery,
  responses: { ok: api.SessionView },
  errors: ['session_ended', 'session_unknown'],
  isLong: true,
  view: (call) => (state) => ({ steps: showSession(state, asSessionId(call.params.session), call) }),
})

export const readSessionTokens = operation({
  name: 'readSessionTokens',
  role: 'holderRead',
  requires: { permission: 'hold', on: 'someLock' },
  metric: 'read_session_tokens',
  summary: 'List the tokens of the locks that a session holds',
  params: api.SessionParams,
  query: api.ReadQuery,
  responses: { ok: api.SessionTokensView },
  errors: ['session_ended', 'session_unknown'],
  isLong: true,
  view:
    ({ params, auth }) =>
    (state) => {
      const session = asSessionId(params.session)
      const denial = tokensDenial(state, session, auth)
      if (denial === null) return { steps: showTokens(state, session) }
      auth.recordDenial(denial)
      return { problem: denial }
    },
})

export const listSessions = operation({
  name: 'listSessions',
  requires: { permission: 'read', on: 'someLock' },
  metric: 'list_sessions',
  summary: 'List the open sessions, oldest first',
  query: api.SessionsQuery,
  responses: { ok: api.SessionsView },
  isLong: true,
  view: ({ query, auth: { permissions, identity } }) => {
    const page = {
      ownedBy: permissions.onAll('read') ? null : identity,
      prefix: query.prefix,
      after: sequenceAfter('sessions', query.cursor),
      limit: pageLimit(query.limit),
    }
    return (state) => {
      const { sessions, next } = fittingPage(page.limit, {
        read: (limit) => views.listSessions(state, { ...page, limit }),
        rowsOf: (listed) => listed.sessions,
      })
      const shown = sessions.map((session) => ({ ...session, metadata: parseMetadata(session.metadata) }))
      return ok({ sessions: shown, cursor: cursorOf('sessions', next) })
    }
  },
})

/** A session can have 200,000 requests, so each slice of them is a step of its own. */
function* showSession(state: LockState, id: SessionId, call: Call): Generator<void, ReadResult> {
  const slices = views.sliceSession(state, id)
  if (typeof slices === 'string') return { problem: noSession(`session_${slices}`, id) }
  const lists = new JsonLists()
  let body: object | null = null
  for (const slice of slices) {
    const readable = readablePart(slice, call.auth)
    if (readable !== null) {
      const { holds, waits, metadata, ...facts } = readable
      body ??= { ...facts, metadata: parseMetadata(metadata) }
      lists.append('holds', holds)
      lists.append('waits', waits)
    }
    yield
  }
  if (body !== null) return { ...ok(body), lists }
  call.auth.recordDenial(unreadableSession)
  return { problem: unreadableSession }
}

const unreadableSession: ProblemDetails = {
  code: 'forbidden',
  detail: 'the session belongs to another identity, and has no lock that the caller may read',
}

/** The owner sees the whole session. Other callers see only the locks that they may read, or null if there are none. */
function readablePart(session: views.SessionView, auth: AuthContext): views.SessionView | null {
  const { permissions, identity } = auth
  if (session.identity === identity) return session
  const holds = session.holds.filter(({ lock }) => permissions.on('read', lock))
  const waits = session.waits
    .filter(({ lock }) => permissions.on('read', lock))
    .map((wait) => ({ ...wait, requestId: auth.redactRequestId(wait.requestId, session.identity) }))
  return permissions.onAll('read') || holds.length + waits.length > 0 ? { ...session, holds, waits } : null
}

/** A token has at most 16 digits, so the response for the largest session has 3.4 MB, however long its lock names are. */
function* showTokens(state: LockState, session: SessionId): Generator<void, ReadResult> {
  const slices = views.sliceSession(state, session)
  if (typeof slices === 'string') return { problem: noSession(`session_${slices}`, session) }
  const lists = new JsonLists()
  for (const { holds } of slices) {
    const tokens = holds.map(({ token }) => token)
    lists.append('tokens', tokens)
    yield
  }
  return { ...ok({ session }), lists }
}

/** Every caller that may renew a session may read its tokens. A partial list would report held locks as lost. */
function tokensDenial(state: LockState, id: SessionId, auth: AuthContext): ProblemDetails | null {
  if (ownerlessSession(state, id) !== null) return null
  // An anonymous caller must not learn which sessions of others exist.
  if (auth.isAnonymous) return unauthenticated(noCredential)
  const owner = views.ownerOfSession(state, state.sessions.get(id))
  if (owner === null || owner === auth.identity || auth.permissions.onAll('read')) return null
  return { code: 'forbidden', detail: 'the session belongs to another identity, and the caller may not read all locks' }
}
