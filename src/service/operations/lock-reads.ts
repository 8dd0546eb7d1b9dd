// The operations that read locks, tokens and requests.
import * as api from '../../api/index.ts'
import { asLockName, asToken } from '../../base/ids.ts'
import * as search from '../../lockfsm/views/queries.ts'
import * as views from '../../lockfsm/views/queries.ts'
import { addressedLock, queriedPrefix } from '../auth/permissions.ts'
import { ok } from '../core/responder.ts'
import { cursorOf, lockCursorOf, lockPositionAfter, pageLimit, pageOf, requestAddress } from './inputs.ts'
import type { PageRequest } from './inputs.ts'
import { findDeadlocks } from '../../lockfsm/views/deadlocks.ts'
import { listFolders } from '../../lockfsm/views/folders.ts'
import { operation } from './operation.ts'
import { fittingPage, isShort, shortPage } from './pages.ts'
import { readablePage, showBlockers, showHolders, showMultiLockWaiter, showPauseField, showWaiter } from './views.ts'

export const checkToken = operation({
  name: 'checkToken',
  requires: { permission: 'read', on: addressedLock },
  metric: 'check',
  summary: 'Check whether a token still holds its lock',
  params: api.LockParams,
  body: api.CheckBody,
  responses: { ok: api.CheckResponse },
  view: (call) => (state) => {
    const grant = { lock: asLockName(call.params.lock), token: asToken(call.body.token) }
    const { holders, ...checked } = views.checkToken(state, grant)
    return ok({ lock: grant.lock, ...checked, holders: showHolders(holders) })
  },
})

export const readLock = operation({
  name: 'readLock',
  requires: { permission: 'read', on: addressedLock },
  metric: 'read_lock',
  summary: 'Show the holders and waiters of a lock',
  params: api.LockParams,
  query: api.LockQuery,
  responses: { ok: api.LockView },
  view: (call) => {
    const after = lockPositionAfter(call.query.cursor)
    return (state, isLong) => {
      const page = (isLong ? fittingPage : shortPage)(pageLimit(call.query.limit), {
        read: (limit) => views.viewLock(state, asLockName(call.params.lock), { after, limit }),
        rowsOf: sideBySide,
      })
      if (page === 'long') return page
      const { next, ...lock } = page
      const queue = lock.queue.map((wait) => showWaiter(wait, call))
      const waitingForSeveral = lock.waitingForSeveral?.map((wait) => showMultiLockWaiter(wait, call))
      return ok({
        ...lock,
        queue,
        waitingForSeveral,
        holders: showHolders(lock.holders),
        ...showPauseField(lock, call),
        cursor: lockCursorOf(next),
      })
    }
  },
})

/** The limit of a page applies to each of its lists, so a row is one entry of each. */
function sideBySide({ holders, queue, waitingForSeveral = [] }: views.LockView): readonly object[] {
  const length = Math.max(holders.length, queue.length, waitingForSeveral.length)
  return Array.from({ length }, (_, index) => [holders[index], queue[index], waitingForSeveral[index]])
}

export const listLocks = operation({
  name: 'listLocks',
  requires: { permission: 'read', on: queriedPrefix },
  metric: 'list_locks',
  summary: 'List the locks that are held or waited for, in byte order of their names',
  query: api.LockSearchQuery,
  responses: { ok: api.LocksView },
  isLong: true,
  view: (call) => {
    const page = { ...pageOf(call.query), only: call.query.only, allHolders: call.query.allHolders === 'true' }
    return (state) => {
      const rangeOf = (searched: PageRequest) =>
        readablePage(call.auth.permissions, searched, {
          rows: (part) => search.lockRange(state, part).rows,
          nameOf: ({ name }) => name,
        })
      const isGrouped = call.query.folders === 'true' && page.only === undefined
      const list = isGrouped ? listFolders : search.listLocks
      const { locks, next, ...groups } = fittingPage(page.limit, {
        read: (limit) => list(state, { ...page, limit }, rangeOf),
        rowsOf: (listed) => listed.locks,
      })
      const shown = locks.map((lock) => ({
        ...lock,
        holders: showHolders(lock.holders),
        ...showPauseField(lock, call),
      }))
      return ok({ ...groups, locks: shown, cursor: cursorOf('locks', next) })
    }
  },
})

export const listDeadlocks = operation({
  name: 'listDeadlocks',
  requires: { permission: 'read', on: 'someLock' },
  metric: 'list_deadlocks',
  summary: 'List suspected deadlocks: cycles of owners that wait for each other',
  query: api.DeadlocksQuery,
  responses: { ok: api.DeadlocksView },
  isLong: true,
  view: ({ auth, query }) => {
    const through = query.lock === undefined ? undefined : asLockName(query.lock)
    return (state) => ok(findDeadlocks(state, (lock) => auth.permissions.on('read', lock), through))
  },
})

export const readRequest = operation({
  name: 'readRequest',
  requires: { permission: 'read', on: addressedLock },
  metric: 'read_request',
  summary: 'Show the status of a request',
  params: api.RequestParams,
  query: api.RequestReadQuery,
  responses: { ok: api.RequestView },
  errors: ['not_found'],
  view: (call) => (state, isLong) => {
    const address = requestAddress(call.params, call.query)
    const request = views.viewRequest(state, address, call.auth.identity)
    if (request === null) {
      const detail = 'this request is unknown: it never arrived, was rejected, or ended too long ago'
      return { problem: { code: 'not_found', detail, requestId: address.requestId } }
    }
    const view = { lock: address.lock, ...request }
    if (request.state !== 'waiting') return ok(view)
    if (!isLong && !isShort(request.blockedBy)) return 'long'
    return ok({ ...view, blockedBy: showBlockers(request.blockedBy, call) })
  },
})
