// Several exclusive locks at once: all or none. While such a request waits it reserves nothing, or it would keep a free
// lock from the very holder that it waits for (H55). It stands in no queue, and is tried whenever one of its locks is
// free. Later requests pass it while it cannot have all; it never passes an earlier one in a queue.
//
// Once granted it has a *part* for each lock: an ordinary grant with a token of its own, which is renewed, released
// and broken like any other. The request itself is the first part. The ids of the others are made of its id, in a form
// that no client can name. What concerns the request (a repeat, a withdrawal, a `DELETE`) concerns all parts (H56).
import { assert } from '../../assert.ts'
import { asRequestId } from '../../ids.ts'
import type { LockName, RequestId } from '../../ids.ts'
import { ownedTerms } from '../state/accounts.ts'
import { noteBirth } from '../state/changes.ts'
import { isRequestOver } from '../state/due.ts'
import { requestsOf, takeSequence } from '../state/state.ts'
import type { Lock, LockState, Request, Session, SeveralWait } from '../state/state.ts'
import { heldTerms } from '../state/terms.ts'

/** Part of the rules, as are the limits of a state. */
export const severalLimits = {
  locksPerRequestMax: 64,
  /** All of them are tried when the lock becomes free. */
  severalPerLockMax: 1_000,
  /** Locks that such requests wait for, each counted once for every request. It bounds what one entry grants. */
  severalAwaitedMax: 50_000,
} as const

const partMark = '+'
const noWaits: readonly SeveralWait[] = []

export function namesOf({ lock, terms: { others } }: Request): readonly LockName[] {
  return others === null ? [lock.name] : [lock.name, ...others]
}

/** The locks of a request that waits, or whose wait has just ended: their records stay until they are served. */
export function awaitedBy(state: LockState, wait: Request): readonly Lock[] {
  if (wait.terms.others === null) return [wait.lock]
  return namesOf(wait).map((name) => {
    const lock = state.locks.get(name)
    assert(lock !== undefined, 'a lock that is awaited has a record')
    return lock
  })
}

export function severalWaitsFor({ severalWaits }: LockState, lock: Lock): readonly SeveralWait[] {
  return severalWaits.count === 0 ? noWaits : (severalWaits.byLock.get(lock) ?? noWaits)
}

/** Records are loaded in any order, so its sequence need not be the highest. */
export function addSeveralWait({ severalWaits }: LockState, wait: SeveralWait): void {
  for (const lock of wait.locks) {
    const waits = severalWaits.byLock.get(lock) ?? []
    waits.splice(waits.findLastIndex(({ request }) => request.sequence < wait.request.sequence) + 1, 0, wait)
    severalWaits.byLock.set(lock, waits)
  }
  severalWaits.count += wait.locks.length
  severalWaits.requests += 1
}

export function removeSeveralWait(state: LockState, wait: Request): void {
  const { severalWaits } = state
  for (const lock of awaitedBy(state, wait)) {
    const waits = severalWaits.byLock.get(lock) ?? []
    const place = waits.findIndex(({ request }) => request === wait)
    assert(place >= 0, 'a wait for several locks is listed under each')
    waits.splice(place, 1)
    if (waits.length === 0) severalWaits.byLock.delete(lock)
    severalWaits.count -= 1
  }
  severalWaits.requests -= 1
}

/** Whether nobody holds the lock, and nobody in its queue came before `sequence`. */
export function isFreeFor({ holder, sharers, queue }: Lock, sequence: number): boolean {
  return holder === null && sharers === null && (queue.at(0)?.sequence ?? Infinity) > sequence
}

/** The earliest request that waits for this lock among others and can have them all now; null if there is none. */
export function nextForSeveral(state: LockState, lock: Lock): Request | null {
  for (const { request, locks } of severalWaitsFor(state, lock)) {
    const { sequence } = request
    if (!isFreeFor(lock, sequence)) break
    if (locks.every((each) => isFreeFor(each, sequence)) && !isRequestOver(request, state.time)) return request
  }
  return null
}

/** A further part of a request that is about to be granted. `place` is that of its lock among the others. */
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

/** The records that a request still has: itself and its further parts, which may outlive it. */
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

/** The first lock that a granted request has lost, as its place among the others; null while it holds them all. */
export function lostPlace(state: LockState, { id, session, terms: { others } }: Request): number | null {
  const place = (others ?? []).findIndex((_, each) => {
    const part = requestsOf(state, session).get(partId(id, each))
    return part === undefined || isRequestOver(part, state.time)
  })
  return place < 0 ? null : place
}
