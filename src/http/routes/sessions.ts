// Routes for sessions: open, renew one or many, read, close.
import type { IncomingHttpHeaders } from 'node:http'
import { asSessionId } from '../../base/ids.ts'
import type { SessionId } from '../../base/ids.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { since } from '../../lockfsm/state/version.ts'
import { listSessions, sliceSession } from '../../lockfsm/views.ts'
import type { Pass } from '../access/pass.ts'
import { readableOf, unreadableSession } from '../access/readable.ts'
import * as api from '../../api/index.ts'
import { hasVersion } from '../../service/backend.ts'
import type { App, Backend } from '../../service/backend.ts'
import { cursorOf, sessionAfter } from '../cursor.ts'
import { JsonLists } from '../json-lists.ts'
import { limits } from '../../api/limits.ts'
import { metadataText } from '../metadata.ts'
import { checkQueryEncoding } from '../../api/names.ts'
import { noSession, sendRenewal } from '../outcomes.ts'
import { InvalidRequest } from '../problem.ts'
import type { Shown } from '../read.ts'
import { requestIdOf } from '../request-id.ts'
import { modeFields } from '../caller-words.ts'
import { shownMetadata } from '../shown.ts'
import { checkVersion } from './locks.ts'
import { Routes } from './routes.ts'

const { SessionParams: params } = api

export function addSessionRoutes(app: App, backend: Backend): void {
  const routes = new Routes('sessions', app, backend)
  addSessionCommands(routes, backend)
  addSessionClosing(routes, backend)
  addSessionReads(routes)
}

function addSessionCommands(routes: Routes, backend: Backend): void {
  routes.command('POST /v1/sessions', {
    id: 'openSession',
    needs: { right: 'hold', on: 'someLock' },
    metric: 'open_session',
    summary: 'Open a session',
    body: api.OpenSessionBody,
    answers: { 201: api.SessionOpened, 200: api.SessionOpened },
    idempotencyKey: true,
    problems: ['session_ended', 'request_mismatch', 'quota_exceeded'],
    command: ({ body, headers }) => ({
      kind: 'openSession',
      requestId: requestIdOf(headers['idempotency-key'], body.requestId, { isAlone: true }),
      ttlMs: body.ttlMs ?? limits.ttlDefaultMs,
      name: body.name ?? null,
      metadata: metadataText(body.metadata),
      supportsRevoke: body.supportsRevoke === true && hasVersion(backend, since.revoke),
    }),
  })
  routes.command('POST /v1/sessions/:session/renew', {
    id: 'renewSession',
    needs: { right: 'hold', on: 'someLock', only: 'keeps' },
    metric: 'renew_session',
    summary: 'Renew a session; its deadline never moves earlier',
    params,
    body: api.RenewSessionBody,
    answers: { 200: api.SessionRenewed },
    problems: ['session_ended', 'session_unknown'],
    command: ({ params, body }) => ({
      kind: 'renewSessions',
      renewals: [{ session: asSessionId(params.session), ttlMs: body.ttlMs ?? null }],
    }),
    send: sendRenewal,
  })
  routes.command('POST /v1/sessions/renew', {
    id: 'renewSessions',
    needs: { right: 'hold', on: 'someLock', only: 'keeps' },
    metric: 'renew_sessions',
    summary: 'Renew many sessions at once',
    body: api.RenewSessionsBody,
    bodyBytesMax: limits.renewalBodyBytesMax,
    answers: { 200: api.SessionsRenewed },
    command: ({ body }) => ({
      kind: 'renewSessions',
      renewals: body.sessions.map((session) => ({ session: asSessionId(session), ttlMs: null })),
    }),
  })
}

function addSessionClosing(routes: Routes, backend: Backend): void {
  routes.command('DELETE /v1/sessions/:session', {
    id: 'closeSession',
    needs: { right: 'hold', on: 'someLock', only: 'ends' },
    metric: 'close_session',
    summary: 'Close a session: release all its locks and leave all its queues',
    params,
    query: api.CloseSessionQuery,
    answers: { 204: api.Nothing },
    command: ({ params, query, url }) => {
      checkQueryEncoding(url)
      const session = asSessionId(params.session)
      if (query.revoke === 'true') {
        if (query.force === 'true') throw new InvalidRequest('force', 'cannot be given with `revoke`')
        checkVersion('revoke', since.revoke, backend)
        return { kind: 'revokeRenewals', session, reason: query.reason ?? null }
      }
      // Before there are lock delays, a plain close does all that `force` asks for.
      const isForced = query.force === 'true' && hasVersion(backend, since.holdingRules)
      return { kind: isForced ? 'revokeSession' : 'closeSession', session }
    },
  })
}

function addSessionReads(routes: Routes): void {
  routes.read('GET /v1/sessions/:session', {
    id: 'readSession',
    needs: { right: 'read', on: 'someLock' },
    metric: 'read_session',
    summary: 'Show what a session holds and waits for',
    params,
    query: api.ReadQuery,
    answers: { 200: api.SessionView },
    problems: ['session_ended', 'session_unknown'],
    isLong: true,
    view: ({ params, headers }, pass) => {
      const id = asSessionId(params.session)
      return (state) => ({ steps: showSession(state, id, pass, headers) })
    },
  })
  routes.read('GET /v1/sessions', {
    id: 'listSessions',
    needs: { right: 'read', on: 'someLock' },
    metric: 'list_sessions',
    summary: 'List the open sessions, oldest first',
    query: api.SessionsQuery,
    answers: { 200: api.SessionsView },
    isLong: true,
    view: ({ query }, { rights, identity }) => {
      const page = {
        ownedBy: rights.onAll('read') ? null : identity,
        after: sessionAfter(query.cursor),
        limit: Number(query.limit ?? limits.pageDefault),
      }
      return (state) => {
        const { sessions, next } = listSessions(state, page)
        const shown = sessions.map((session) => ({ ...session, metadata: shownMetadata(session.metadata) }))
        return { body: { sessions: shown, cursor: cursorOf('sessions', next) } }
      }
    },
  })
}

/** A session can have 200,000 requests, so each slice of them is a step of its own. */
function* showSession(
  state: LockState,
  id: SessionId,
  pass: Pass,
  headers: IncomingHttpHeaders,
): Generator<void, Shown> {
  const slices = sliceSession(state, id)
  if (typeof slices === 'string') return { problem: noSession(`session_${slices}`, id) }
  const lists = new JsonLists()
  let body: object | null = null
  for (const slice of slices) {
    const readable = readableOf(slice, pass)
    if (readable !== null) {
      const { holds, waits, metadata, ...facts } = readable
      body ??= { ...facts, metadata: shownMetadata(metadata) }
      lists.append(
        'holds',
        holds.map(({ lock, token, mode }) => ({ lock, token, ...modeFields(headers, mode) })),
      )
      lists.append('waits', waits)
    }
    yield
  }
  if (body !== null) return { body, lists }
  pass.recordRefusal(unreadableSession)
  return { problem: unreadableSession }
}
