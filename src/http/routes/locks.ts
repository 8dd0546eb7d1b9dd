// Routes for locks: acquire, renew, release, check a token, and read.
import type { Static } from 'typebox'
import { asLockName, asSessionId, asToken, type ClusterVersion } from '../../base/ids.ts'
import type { Rights } from '../../access/rights.ts'
import { listLocks, stretchOfLocks } from '../../lockfsm/search-views.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { LockKind } from '../../base/enums.ts'
import type { Acquire } from '../../lockfsm/state/command.ts'
import { checkToken, viewLock } from '../../lockfsm/views.ts'
import type { Unstamped } from '../../node/commands/submission.ts'
import { lockInPath, prefixInQuery } from '../access/needs.ts'
import { readablePage } from '../access/readable.ts'
import type { PageAsked } from '../access/readable.ts'
import * as api from '../../api/index.ts'
import { endedByFields } from '../caller-words.ts'
import { clusterVersion, hasVersion, type App, type Backend } from '../../service/backend.ts'
import { cursorOf, lockAfter } from '../cursor.ts'
import { limits } from '../../api/limits.ts'
import { metadataText } from '../metadata.ts'
import { checkQueryEncoding } from '../../api/names.ts'
import { termsIn } from '../lock-terms.ts'
import { InvalidRequest, justFounded, NotReady } from '../problem.ts'
import { requestIdOf } from '../request-id.ts'
import { shownHolders, shownSeveralWaiter, shownWaiter } from '../shown.ts'
import { Routes } from './routes.ts'
import type { Asked } from './routes.ts'
import { since } from '../../lockfsm/state/version.ts'
import { onceIn } from '../runs.ts'

const { LockParams: params } = api

export function addLockRoutes(app: App, backend: Backend): void {
  const routes = new Routes('locks', app, backend)
  addLockCommands(routes, backend)
  addDowngrade(routes, backend)
  addRevoke(routes, backend)
  addBreak(routes, backend)
  addLockReads(routes)
}

function addLockCommands(routes: Routes, backend: Backend): void {
  routes.command('POST /v1/locks/:lock/acquire', {
    id: 'acquireLock',
    needs: { right: 'hold', on: lockInPath },
    metric: 'acquire',
    summary: 'Take a lock, or wait for it',
    params,
    body: api.AcquireBody,
    answers: { 200: api.Granted, 202: api.StillWaiting },
    idempotencyKey: true,
    problems: [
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
    command: (asked) => acquireCommand(asked, backend),
  })
  routes.command('POST /v1/locks/:lock/renew', {
    id: 'renewLock',
    needs: { right: 'hold', on: lockInPath, only: 'keeps' },
    metric: 'renew_grant',
    summary: 'Renew a grant that has a TTL of its own',
    params,
    body: api.RenewGrantBody,
    answers: { 200: api.GrantRenewed },
    problems: ['token_stale', 'held_by_session'],
    command: ({ params, body }) => ({
      kind: 'renewGrant',
      lock: asLockName(params.lock),
      token: asToken(body.token),
      ttlMs: body.ttlMs ?? null,
    }),
  })
  routes.command('POST /v1/locks/:lock/release', {
    id: 'releaseLock',
    needs: { right: 'hold', on: lockInPath, only: 'ends' },
    metric: 'release',
    summary: 'Release a lock by its token',
    params,
    body: api.ReleaseBody,
    answers: { 200: api.Released },
    problems: ['token_stale'],
    command: ({ params, body }) => {
      if (body.outcome === 'failed') checkVersion('outcome', since.once, backend)
      return {
        kind: body.outcome === 'failed' ? 'releaseFailed' : 'release',
        lock: asLockName(params.lock),
        token: asToken(body.token),
        session: body.session === undefined ? null : asSessionId(body.session),
      }
    },
  })
}

function addDowngrade(routes: Routes, backend: Backend): void {
  routes.command('POST /v1/locks/:lock/downgrade', {
    id: 'downgradeLock',
    needs: { right: 'hold', on: lockInPath, only: 'keeps' },
    metric: 'downgrade',
    summary: 'Let others share a lock that is held exclusively, without letting go of it',
    params,
    body: api.DowngradeBody,
    answers: { 200: api.Downgraded },
    problems: ['token_stale', 'not_exclusive'],
    command: ({ params, body }) => {
      checkVersion('downgrade', since.modes, backend)
      return { kind: 'downgrade', lock: asLockName(params.lock), token: asToken(body.token) }
    },
  })
}

function addRevoke(routes: Routes, backend: Backend): void {
  routes.command('POST /v1/locks/:lock/revoke', {
    id: 'revokeLock',
    needs: { right: 'operate', on: lockInPath },
    metric: 'revoke',
    summary: 'Take a lock away safely: it passes on when its holders release it, or at their current deadlines',
    params,
    body: api.RevokeBody,
    answers: { 200: api.LockRevoked },
    problems: ['token_stale'],
    command: ({ params, body: { token, reason } }, { rights }) => {
      checkVersion('revoke', since.revoke, backend)
      return {
        kind: 'revokeLock',
        lock: asLockName(params.lock),
        token: token === undefined ? null : asToken(token),
        reason: reason ?? null,
        mayRevokeAnySession: rights.onAll('operate'),
      }
    },
  })
}

function addBreak(routes: Routes, backend: Backend): void {
  routes.command('POST /v1/locks/:lock/break', {
    id: 'breakLock',
    needs: { right: 'operate', on: lockInPath },
    metric: 'break',
    summary: 'Take a lock away at once, although its holders may still be working',
    params,
    body: api.BreakBody,
    answers: { 200: api.LockBroken },
    problems: ['token_stale'],
    command: ({ params, body: { token, reason } }) => {
      checkVersion('break', since.holdingRules, backend)
      return {
        kind: 'breakLock',
        lock: asLockName(params.lock),
        token: token === undefined ? null : asToken(token),
        reason: reason ?? null,
      }
    },
  })
}

/**
 * Throws InvalidRequest if fields contradict each other, or need a later version of the cluster; NotReady if this node does
 * not know the version yet.
 */
export function acquireCommand(
  { params: { lock }, body, headers }: Asked<typeof params, typeof api.NoQuery, typeof api.AcquireBody>,
  backend: Backend,
): Unstamped<Acquire> {
  const { session, ttlMs, waitMs = 0, pollMs } = body
  const terms = termsIn(body)
  const requestId = requestIdOf(headers['idempotency-key'], body.requestId, { isAlone: session === undefined })
  checkSessionFields(body, backend)
  if (terms.minHoldMs > 0) checkVersion('minHoldMs', since.minHold, backend)
  if (terms.mode !== 'exclusive') checkVersion(`mode ${terms.mode}`, since.modes, backend)
  if (terms.maxHoldMs > 0) checkVersion('maxHoldMs', since.holdingRules, backend)
  if (terms.lockDelayMs > 0) checkVersion('lockDelayMs', since.holdingRules, backend)
  const once = onceIn(body, backend)
  if (once !== null) checkVersion('once', since.once, backend)
  return {
    kind: 'acquire',
    lock: asLockName(lock),
    session: session === undefined ? null : asSessionId(session),
    requestId,
    ttlMs: session === undefined ? (ttlMs ?? limits.ttlDefaultMs) : null,
    waitMs,
    pollMs: pollMs ?? (session === undefined ? waitMs : limits.pollDefaultMs),
    owner: body.owner ?? null,
    metadata: metadataText(body.metadata),
    once,
    mode: terms.mode,
    permits: terms.permits,
    limit: terms.limit,
    minHoldMs: terms.minHoldMs,
    maxHoldMs: terms.maxHoldMs,
    lockDelayMs: terms.lockDelayMs,
    others: terms.others,
  }
}

/** Some fields make sense only with a session, others only without. */
function checkSessionFields(
  { session, ttlMs, waitMs = 0, pollMs }: Static<typeof api.AcquireBody>,
  backend: Backend,
): void {
  if (session === undefined) {
    if (pollMs !== undefined) checkVersion('pollMs without a session', since.pollWithoutSession, backend)
    else if (waitMs > limits.callMaxMs)
      throw new InvalidRequest('waitMs', `must be at most ${limits.callMaxMs} without a session or pollMs`)
  } else if (ttlMs !== undefined) {
    throw new InvalidRequest(
      'ttlMs',
      'can only be given without a session: with one the lock is held as long as the session lives',
    )
  }
}

/** Members that do not know a field would apply the command without it. */
export function checkVersion(what: string, needed: ClusterVersion, backend: Backend): void {
  if (hasVersion(backend, needed)) return
  const version = clusterVersion(backend)
  if (backend.node.programs.isFirstRaiseAhead(version)) throw new NotReady(justFounded)
  const [field = what] = what.split(' ')
  const advice = 'upgrade every node, then finalize the upgrade'
  throw new InvalidRequest(field, `${what} needs cluster version ${needed}, and this cluster has ${version}: ${advice}`)
}

function addLockReads(routes: Routes): void {
  routes.read('POST /v1/locks/:lock/check', {
    id: 'checkToken',
    needs: { right: 'read', on: lockInPath },
    metric: 'check',
    summary: 'Check whether a token still holds its lock',
    params,
    body: api.CheckBody,
    answers: { 200: api.Checked },
    view: ({ params, body, headers }) => {
      const asked = { lock: asLockName(params.lock), token: asToken(body.token) }
      return (state) => {
        const { endedBy, holders, ...checked } = checkToken(state, asked)
        const ended = endedBy === undefined ? {} : endedByFields(headers, endedBy)
        return { body: { ...checked, ...ended, holders: shownHolders(holders, headers) } }
      }
    },
  })
  routes.read('GET /v1/locks/:lock', {
    id: 'readLock',
    needs: { right: 'read', on: lockInPath },
    metric: 'read_lock',
    summary: 'Show who holds a lock and who waits for it',
    params,
    query: api.ReadQuery,
    answers: { 200: api.LockView },
    view: ({ params, headers }, pass) => {
      const name = asLockName(params.lock)
      return (state) => {
        const lock = viewLock(state, name)
        const queue = lock.queue.map((wait) => shownWaiter(wait, headers, pass))
        const waitingForSeveral = lock.waitingForSeveral?.map((wait) => shownSeveralWaiter(wait, headers, pass))
        return { body: { ...lock, queue, waitingForSeveral, holders: shownHolders(lock.holders, headers) } }
      }
    },
  })
  routes.read('GET /v1/locks', {
    id: 'listLocks',
    needs: { right: 'read', on: prefixInQuery },
    metric: 'list_locks',
    summary: 'List the locks that are held or waited for, in byte order of their names',
    query: api.LockSearchQuery,
    answers: { 200: api.LocksView },
    isLong: true,
    view: ({ query, url, headers }, { rights }) => {
      checkQueryEncoding(url)
      const { prefix = '' } = query
      const page = { prefix, after: lockAfter(query.cursor), limit: Number(query.limit ?? limits.pageDefault) }
      return (state) => {
        const { locks, next } = pageOfLocks(state, rights, page, query.only)
        const shown = locks.map((lock) => ({ ...lock, holders: shownHolders(lock.holders, headers) }))
        return { body: { locks: shown, cursor: cursorOf('locks', next) } }
      }
    },
  })
}

function pageOfLocks(state: LockState, rights: Rights, page: PageAsked, only?: LockKind): ReturnType<typeof listLocks> {
  return listLocks(state, { ...page, only }, (searched) =>
    readablePage(rights, searched, { rows: (part) => stretchOfLocks(state, part).rows, nameOf: ({ name }) => name }),
  )
}
