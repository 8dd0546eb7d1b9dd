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
import { ownedTerms } from '../state/accounts.ts'
import { noteBirth } from '../state/changes.ts'
import { isRequestOver } from '../state/due.ts'
import { requestsOf, takeSequence } from '../state/state.ts'
import type { Lock, LockState, Request, Session, SeveralWait } from '../state/state.ts'
import { heldTerms } from '../state/terms.ts'

/** These limits affect the outcome of `apply`, so changing one requires a new cluster version. */
export const severalLimits = {
  locksPerRequestMax: 64,
  /** Multi-lock waiters per lock. All of them are updated whenever the lock becomes free or busy. */
  severalPerLockMax: 1_000,
  /** The total number of (waiting request, lock) pairs. */
  severalAwaitedMax: 50_000,
} as const

const partMark = '+'
const noWaits: readonly SeveralWait[] = []

export function namesOf({ lock, terms: { others } }: Request): readonly LockName[] {
  return others === null ? [lock.name] : [lock.name, ...others]
}

/** Returns the locks of a waiter. It also works just after the wait ended, since lock records stay until served. */
export function awaitedBy(state: LockState, wait: Request): readonly Lock[] {
  if (wait.terms.others === null) return [wait.lock]
  return namesOf(wait).map((name) => {
    const lock = state.locks.get(name)
    assert(lock !== undefined, 'a lock that is awaited has a record')
    return lock
  })
}

export function severalWaitsFor({ severalWaits }: LockState, lock: Lock): readonly SeveralWait[] {
  return severalWaits.count === 0 ? noWaits : (severalWaits.byLock.get(lock)?.waits ?? noWaits)
}

/** Inserts the waiter in sequence order, because a checkpoint may load waiters in any order. */
export function addSeveralWait({ severalWaits }: LockState, request: Request, locks: readonly Lock[]): void {
  const wait: SeveralWait = { request, locks, busy: 0 }
  for (const lock of locks) {
    const list = severalWaits.byLock.get(lock) ?? { waits: [], freeBelow: freeBelow(lock) }
    list.waits.splice(list.waits.findLastIndex((other) => other.request.sequence < request.sequence) + 1, 0, wait)
    severalWaits.byLock.set(lock, list)
    if (request.sequence >= list.freeBelow) wait.busy += 1
  }
  severalWaits.count += locks.length
  severalWaits.requests += 1
  if (wait.busy === 0) severalWaits.ready += 1
}

export function removeSeveralWait(state: LockState, request: Request): void {
  const { severalWaits } = state
  const wait = severalWaitsFor(state, request.lock).find((each) => each.request === request)
  assert(wait !== undefined, 'a multi-lock waiter is listed under each of its locks')
  for (const lock of wait.locks) {
    const waits = severalWaits.byLock.get(lock)?.waits ?? []
    waits.splice(waits.indexOf(wait), 1)
    if (waits.length === 0) severalWaits.byLock.delete(lock)
  }
  severalWaits.count -= wait.locks.length
  severalWaits.requests -= 1
  if (wait.busy === 0) severalWaits.ready -= 1
  wait.busy = Infinity
}

/**
 * Updates each multi-lock waiter's count of busy locks after this lock changed. Rechecking all locks of every waiter
 * instead would cost 1.5 ms per release when 1,000 requests wait for 48 locks.
 */
export function recountSeveral({ severalWaits }: LockState, lock: Lock): void {
  const list = severalWaits.count === 0 ? undefined : severalWaits.byLock.get(lock)
  if (list === undefined) return
  const [before, now] = [list.freeBelow, freeBelow(lock)]
  if (before === now) return
  list.freeBelow = now
  for (const wait of list.waits) {
    const { sequence } = wait.request
    if (sequence < before === sequence < now) continue
    if (wait.busy === 0) severalWaits.ready -= 1
    wait.busy += sequence < now ? -1 : 1
    if (wait.busy === 0) severalWaits.ready += 1
  }
}

/** Whether the lock has no holder, and no request in its queue came before `sequence`. */
export function isFreeFor(lock: Lock, sequence: number): boolean {
  return sequence < freeBelow(lock)
}

function freeBelow({ holder, sharers, queue }: Lock): number {
  return holder === null && sharers === null ? (queue.at(0)?.sequence ?? Infinity) : 0
}

/** Returns the earliest multi-lock waiter for this lock whose locks are all available, or null. */
export function nextForSeveral(state: LockState, lock: Lock): Request | null {
  if (state.severalWaits.ready === 0) return null
  const isNext = ({ request, busy }: SeveralWait): boolean => busy === 0 && !isRequestOver(request, state.time)
  return severalWaitsFor(state, lock).find(isNext)?.request ?? null
}

/** Returns the multi-lock waiters whose locks are all available, in sequence order. */
export function readySeveralWaits({ severalWaits }: LockState): readonly SeveralWait[] {
  if (severalWaits.ready === 0) return noWaits
  const ready: SeveralWait[] = []
  for (const [lock, { waits }] of severalWaits.byLock)
    for (const wait of waits) if (wait.busy === 0 && wait.locks[0] === lock) ready.push(wait)
  return ready.sort((a, b) => a.request.sequence - b.request.sequence)
}

/**
 * Creates the part for one additional lock of a request that is being granted. `index` is the lock's index in `others`.
 */
export function createPart(state: LockState, request: Request, lock: Lock, place: number): Request {
  const part: Request = {
    ...request,
    id: partId(request.id, place),
    lock,
    sequence: takeSequence(state),
    terms: ownedTerms(state, heldTerms({ ...request.terms, others: null }), request.terms.identity),
    heapPosition: null,
    digested: 0,
  }
  requestsOf(state, part.session).set(part.id, part)
  noteBirth(state, part)
  return part
}

export function partId(requestId: RequestId, place: number): RequestId {
  return asRequestId(`${requestId}${partMark}${place + 1}`)
}

export function isFurtherPart({ id }: Pick<Request, 'id'>): boolean {
  return id.includes(partMark)
}

/** Returns the remaining parts of a request: the request itself and its extra parts, which may outlive it. */
export function partsOf(state: LockState, session: Session | null, requestId: RequestId): readonly Request[] {
  const requests = requestsOf(state, session)
  const first = requests.get(requestId)
  const parts = first === undefined ? [] : [first]
  const count = first === undefined ? severalLimits.locksPerRequestMax - 1 : (first.terms.others?.length ?? 0)
  for (let place = 0; place < count; place++) {
    const part = requests.get(partId(requestId, place))
    if (part !== undefined) parts.push(part)
  }
  return parts
}

/** Returns the index in `others` of the first lock that a granted request has lost, or null if it holds them all. */
export function lostPlace(state: LockState, { id, session, terms: { others } }: Request): number | null {
  const place = (others ?? []).findIndex((_, each) => {
    const part = requestsOf(state, session).get(partId(id, each))
    return part === undefined || isRequestOver(part, state.time)
  })
  return place < 0 ? null : place
}
