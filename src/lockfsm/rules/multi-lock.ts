// Multi-lock requests acquire several exclusive locks atomically. A waiting request reserves nothing, because it could
// otherwise block the very holder that it waits for (H55). It is in no queue, and is reconsidered whenever one of its
// locks becomes free. Later requests may overtake it while any of its locks is busy, but it never overtakes an earlier
// queued request.
//
// Once granted, it has one *part* per lock: an ordinary grant with its own token, which is renewed, released and broken
// like any other. The request itself is the first part. The other parts have ids derived from its id, in a form that
// clients cannot use. A retry, withdrawal or `DELETE` of the request applies to all parts (H56).
import { assert } from '../../base/assert.ts'
import { asRequestId } from '../../base/ids.ts'
import type { LockName, RequestId } from '../../base/ids.ts'
import { trackSession, trackSize } from '../state/crowded.ts'
import { optionsWithOwner } from '../state/usage.ts'
import { trackCreation } from '../state/changes.ts'
import { hasRequestEnded } from '../state/deadlines.ts'
import { requestsOf, takeSequence } from '../state/state.ts'
import type { Lock, LockState, Request, Session, MultiLockWait } from '../state/state.ts'
import { storedOptions } from '../state/lock-options.ts'
import { isInWithheldScope } from '../state/unserved.ts'

/** These limits affect the outcome of `apply`, so changing one requires a new cluster version. */
export const multiLockLimits = {
  locksPerRequestMax: 64,
  /** Multi-lock waiters per lock. All of them are updated whenever the lock becomes free or busy. */
  perLockMax: 1_000,
  /** The total number of (waiting request, lock) pairs. */
  awaitedMax: 50_000,
} as const

/** It sorts before every character that a client can use in an id. */
const partMark = '+'
const noWaits: readonly MultiLockWait[] = []

export function namesOf({ lock, options: { others } }: Request): readonly LockName[] {
  return others === null ? [lock.name] : [lock.name, ...others]
}

/** Returns the locks of a waiter. It also works just after the wait ended, since lock records stay until served. */
export function awaitedLocks(state: LockState, wait: Request): readonly Lock[] {
  if (wait.options.others === null) return [wait.lock]
  return namesOf(wait).map((name) => {
    const lock = state.locks.get(name)
    assert(lock !== undefined, 'a lock that is awaited has a record')
    return lock
  })
}

export function multiLockWaitsFor({ multiLockWaits }: LockState, lock: Lock): readonly MultiLockWait[] {
  return multiLockWaits.count === 0 ? noWaits : (multiLockWaits.byLock.get(lock)?.waits ?? noWaits)
}

/** Inserts the waiter in sequence order, because a checkpoint may load waiters in any order. */
export function addMultiLockWait(state: LockState, request: Request, locks: readonly Lock[]): void {
  const { multiLockWaits } = state
  const wait: MultiLockWait = { request, locks, busy: 0 }
  for (const lock of locks) {
    const list = multiLockWaits.byLock.get(lock) ?? { waits: [], freeBelow: freeBelow(state, lock) }
    list.waits.splice(list.waits.findLastIndex((other) => other.request.sequence < request.sequence) + 1, 0, wait)
    multiLockWaits.byLock.set(lock, list)
    trackSize(state.crowded.multiLockQueues, lock, { size: list.waits.length, max: multiLockLimits.perLockMax })
    if (request.sequence >= list.freeBelow) wait.busy += 1
  }
  multiLockWaits.count += locks.length
  multiLockWaits.requests += 1
  if (wait.busy === 0) multiLockWaits.ready += 1
}

export function removeMultiLockWait(state: LockState, request: Request): void {
  const { multiLockWaits } = state
  const wait = multiLockWaitsFor(state, request.lock).find((each) => each.request === request)
  assert(wait !== undefined, 'a multi-lock waiter is listed under each of its locks')
  for (const lock of wait.locks) {
    const waits = multiLockWaits.byLock.get(lock)?.waits ?? []
    waits.splice(waits.indexOf(wait), 1)
    trackSize(state.crowded.multiLockQueues, lock, { size: waits.length, max: multiLockLimits.perLockMax })
    if (waits.length === 0) multiLockWaits.byLock.delete(lock)
  }
  multiLockWaits.count -= wait.locks.length
  multiLockWaits.requests -= 1
  if (wait.busy === 0) multiLockWaits.ready -= 1
  wait.busy = Infinity
}

/**
 * Updates each multi-lock waiter's count of busy locks after this lock changed. Rechecking all locks of every waiter
 * instead would cost 1.5 ms per release when 1,000 requests wait for 48 locks.
 */
export function recountBusyLocks(state: LockState, lock: Lock): void {
  const { multiLockWaits } = state
  const list = multiLockWaits.count === 0 ? undefined : multiLockWaits.byLock.get(lock)
  if (list === undefined) return
  const before = list.freeBelow
  const now = freeBelow(state, lock)
  if (before === now) return
  list.freeBelow = now
  for (const wait of list.waits) {
    const { sequence } = wait.request
    if (sequence < before === sequence < now) continue
    if (wait.busy === 0) multiLockWaits.ready -= 1
    wait.busy += sequence < now ? -1 : 1
    if (wait.busy === 0) multiLockWaits.ready += 1
  }
}

/** Whether the lock has no holder, is in no withheld scope, and no request in its queue came before `sequence`. */
export function isFreeFor(state: LockState, lock: Lock, sequence: number): boolean {
  return sequence < freeBelow(state, lock)
}

function freeBelow(state: LockState, { name, holder, group, queue }: Lock): number {
  if (isInWithheldScope(state, name)) return 0
  return holder === null && group === null ? (queue.at(0)?.sequence ?? Infinity) : 0
}

/** Returns the earliest multi-lock waiter for this lock whose locks are all available, or null. */
export function nextMultiLockWaiter(state: LockState, lock: Lock): Request | null {
  if (state.multiLockWaits.ready === 0) return null
  const isNext = ({ request, busy }: MultiLockWait): boolean => busy === 0 && !hasRequestEnded(request, state.time)
  return multiLockWaitsFor(state, lock).find(isNext)?.request ?? null
}

/** Returns the multi-lock waiters whose locks are all available, in sequence order. */
export function readyMultiLockWaits({ multiLockWaits }: LockState): readonly MultiLockWait[] {
  if (multiLockWaits.ready === 0) return noWaits
  const ready: MultiLockWait[] = []
  for (const [lock, { waits }] of multiLockWaits.byLock)
    for (const wait of waits) if (wait.busy === 0 && wait.locks[0] === lock) ready.push(wait)
  return ready.sort((a, b) => a.request.sequence - b.request.sequence)
}

/**
 * Creates the part for one additional lock of a request that is being granted. `index` is the lock's index in `others`.
 */
export function createPart(state: LockState, request: Request, lock: Lock, index: number): Request {
  const part: Request = {
    ...request,
    id: partId(request.id, index),
    lock,
    sequence: takeSequence(state),
    options: optionsWithOwner(state, storedOptions({ ...request.options, others: null }), request.options.identity),
    heapPosition: null,
    digested: 0,
  }
  requestsOf(state, part.session).set(part.id, part)
  trackSession(state, part.session)
  trackCreation(state, part)
  return part
}

export function partId(requestId: RequestId, index: number): RequestId {
  return asRequestId(`${requestId}${partMark}${index + 1}`)
}

/** Returns the id of the request to which a part belongs. */
export function wholeRequestId(id: RequestId): RequestId {
  const markAt = id.indexOf(partMark)
  return markAt === -1 ? id : asRequestId(id.slice(0, markAt))
}

export function isExtraPart({ id }: Pick<Request, 'id'>): boolean {
  return id.includes(partMark)
}

/** Returns the remaining parts of a request: the request itself and its extra parts, which may outlive it. */
export function partsOf(state: LockState, session: Session | null, requestId: RequestId): readonly Request[] {
  const requests = requestsOf(state, session)
  const first = requests.get(requestId)
  const parts = first === undefined ? [] : [first]
  const count = first === undefined ? multiLockLimits.locksPerRequestMax - 1 : (first.options.others?.length ?? 0)
  for (let index = 0; index < count; index++) {
    const part = requests.get(partId(requestId, index))
    if (part !== undefined) parts.push(part)
  }
  return parts
}

/** Returns the index in `others` of the first lock that a granted request has lost, or null if it holds them all. */
export function lostPartIndex(state: LockState, { id, session, options: { others } }: Request): number | null {
  const index = (others ?? []).findIndex((_, each) => {
    const part = requestsOf(state, session).get(partId(id, each))
    return part === undefined || hasRequestEnded(part, state.time)
  })
  return index < 0 ? null : index
}
