// Finds a session's request by its lock and id, for a cancellation that has omitted the session. A lock can have a million
// holders, so waiters and shared holders are indexed. An exclusive holder needs no entry, which spares most grants the cost.
import type { LockName, RequestId } from '../../base/ids.ts'
import { addOrdered, deleteOrdered, orderedFrom } from '../collections/ordered-set.ts'
import { hasRequestEnded } from '../state/deadlines.ts'
import { compareAddresses } from '../state/state.ts'
import type { Lock, LockState, Request, RequestAddress } from '../state/state.ts'
import { multiLockWaitsFor, wholeRequestId } from './multi-lock.ts'
import { scanCost, spend } from './work-budget.ts'
import type { ApplyContext } from './work-budget.ts'

interface SoughtRequest {
  readonly lock: LockName
  readonly identity: string | null
  readonly requestId: RequestId
}

/** Call when a request begins to wait, or joins a group of holders. */
export function indexInSession({ sessionRequests }: LockState, request: Request): void {
  if (request.session !== null) addOrdered(sessionRequests, request)
}

export function unindexInSession({ sessionRequests }: LockState, request: Request): void {
  if (request.session !== null) deleteOrdered(sessionRequests, request)
}

/** Whether any session has a request of this identity with this id that waits for the lock or holds it. */
export function hasSessionRequest(step: ApplyContext, sought: SoughtRequest): boolean | 'deferred' {
  const { state } = step
  const lock = state.locks.get(sought.lock)
  if (lock === undefined) return false
  const isSought = ({ session, options, id }: Request): boolean =>
    session !== null && options.identity === sought.identity && wholeRequestId(id) === sought.requestId
  const isLive = (request: Request): boolean => !hasRequestEnded(request, state.time)
  if (unindexedRequests(state, lock).some((request) => isSought(request) && isLive(request))) return true
  // The ids of a multi-lock's parts directly follow the id of their request in this order.
  const address: RequestAddress = { lock, options: sought, id: sought.requestId }
  for (const request of orderedFrom(state.sessionRequests, (each) => compareAddresses(each, address) < 0)) {
    if (request.lock !== lock || !isSought(request)) break
    if (isLive(request)) return true
    // Any number of ended sessions can share the id, until the backlog has removed their requests.
    if (!spend(step, scanCost)) return 'deferred'
  }
  return false
}

/** A multi-lock waiter is indexed only under its first lock. A lock has at most 1,000 of them. */
function unindexedRequests(state: LockState, lock: Lock): readonly Request[] {
  const waits = multiLockWaitsFor(state, lock).map(({ request }) => request)
  return lock.holder === null ? waits : [lock.holder, ...waits]
}
