// Checks the invariants that the lock table satisfies between entries, and compares each index with the records that it
// is built from. The checks scan the whole state, so only tests and the simulator run them. `apply` asserts the cheap
// ones itself. This file has the checks that span all sessions and requests, and invariants/ has the others by subject.
import { assert } from '../../../src/base/assert.ts'
import { checkEndedTokens, checkTombstones } from './invariants/dedup.ts'
import { checkIndex, checkOrdered } from './invariants/indexes.ts'
import { checkJobs } from './invariants/jobs.ts'
import { checkBacklog, checkLock, checkMultiLockWaits, checkPauses, checkQuarantine } from './invariants/locks.ts'
import { checkRequest, checkSession } from './invariants/requests.ts'
import { checkAccounts, checkBytes, checkCounts } from './invariants/usage.ts'
import { requestDue, sessionDue } from '../../../src/lockfsm/state/deadlines.ts'
import type { LockState, Request, Session } from '../../../src/lockfsm/state/state.ts'

/** Throws AssertionFailure if the state violates an invariant. */
export function checkState(state: LockState): void {
  const requests = allRequests(state)
  checkNumbers(state, requests)
  for (const session of state.sessions.values()) checkSession(state, session)
  for (const request of requests) checkRequest(state, request)
  for (const [name, lock] of state.locks) {
    assert(lock.name === name, 'a lock is found by its name')
    checkLock(state, lock)
  }
  checkCounts(state, requests)
  checkQuarantine(state)
  checkPauses(state)
  checkAccounts(state, requests)
  checkBytes(state, requests)
  checkMultiLockWaits(state, requests)
  checkBacklog(state, requests)
  const indexed = requests.filter(
    ({ session, lock, token }) => session !== null && (token === null || lock.group !== null),
  )
  checkOrdered(state.sessionRequests, indexed, 'exactly the waiters and shared holders of sessions are indexed')
  checkIndex(state.locksByName, state.locks)
  checkIndex(state.sessionsBySequence, state.sessions)
  checkDeadlines(state, requests)
  checkJobs(state, requests)
  checkIndex(state.jobs.inOrder, state.jobs.byName)
  checkTombstones(state)
  checkEndedTokens(state)
  checkChanges(state, [...state.sessions.values(), ...requests])
}

function allRequests(state: LockState): readonly Request[] {
  const requests: Request[] = []
  for (const [id, request] of state.sessionless) {
    assert(request.session === null && request.id === id, 'a request without session is found by its id')
    requests.push(request)
  }
  for (const session of state.sessions.values()) {
    for (const [id, request] of session.requests) {
      assert(request.session === session && request.id === id, 'a request of a session is found there by its id')
      requests.push(request)
    }
  }
  return requests
}

/** S2: no token or sequence number is issued twice, and the counters exceed all issued values. */
function checkNumbers(state: LockState, requests: readonly Request[]): void {
  const sequences = [...state.sessions.values(), ...requests].map(({ sequence }) => sequence)
  assert(new Set(sequences).size === sequences.length, 'a sequence number is given once')
  assert(
    sequences.every((sequence) => sequence >= 1 && sequence < state.nextSequence),
    'sequence numbers lie below the counter',
  )
  const tokens = requests.flatMap(({ token }) => (token === null ? [] : [token]))
  const ended = [
    ...state.endedTokens.byToken.keys(),
    ...state.tombstones.buckets.flatMap(({ released }) => [...released.keys()]),
  ]
  const given = [...tokens, ...ended]
  assert(new Set(given).size === given.length, 'a token is given once, and its grant ends once')
  assert(
    given.every((token) => token >= 1 && token < state.nextToken),
    'tokens lie below the counter',
  )
}

function checkDeadlines(state: LockState, requests: readonly Request[]): void {
  const { items, times } = state.deadlines
  assert(items.length === times.length, 'every item of the heap has a time')
  items.forEach((item, position) => {
    assert(item.heapPosition === position, 'an item stores its heap position')
    const parent = Math.floor((position - 1) / 2)
    const parentTime = times[parent]
    const parentItem = items[parent]
    const time = times[position]
    if (parentTime === undefined || parentItem === undefined || time === undefined) return
    const isInOrder = parentTime < time || (parentTime === time && parentItem.sequence < item.sequence)
    assert(isInOrder, 'a parent in the heap is due before its children')
  })
  const timeOf = (item: Session | Request): number | null =>
    item.heapPosition === null ? null : (times[item.heapPosition] ?? null)
  for (const session of state.sessions.values())
    assert(timeOf(session) === sessionDue(session), 'a session is due when it ends, or when its cleanup continues')
  for (const request of requests)
    assert(timeOf(request) === requestDue(request), 'a request is due when something happens to it')
  const scheduled = requests.filter(({ heapPosition }) => heapPosition !== null).length
  assert(items.length === state.sessions.size + scheduled, 'nothing that has ended is in the heap')
}

/** Checks change tracking for created and ended records. A missed update cannot be detected from the state alone. */
function checkChanges({ changes }: LockState, live: readonly (Session | Request)[]): void {
  const { changed, ended, reading, firstNewSequence } = changes
  const alive = new Set(live)
  changed.forEach((item, index) => {
    assert(item.changedIndex === index, 'a changed record stores its index')
    assert(alive.has(item), 'every record in the changed list is live')
  })
  for (const item of live) {
    const isNew = item.sequence >= firstNewSequence
    assert(
      !isNew || changed[item.changedIndex] === item,
      'a record created since the last delta is in the changed list',
    )
  }
  for (const item of ended)
    assert(!alive.has(item) && item.sequence < firstNewSequence, 'every record in the ended list was in the last delta')
  assert(new Set(ended).size === ended.length, 'a record ends once')
  reading?.waiting.forEach((item, index) => {
    if (item === null) return
    assert(
      item.changedIndex === index && item.sequence < firstNewSequence,
      'an unread record of a delta has not changed',
    )
  })
  let tombstoneList = changes.tombstoneList.length
  for (const noted of changes.tombstonesBySession.values()) tombstoneList += noted.length
  for (const { tombstoneList: gone } of changes.forgotten) tombstoneList += gone.requests.size
  assert(changes.tombstoneCount === tombstoneList, 'tracked tombstones are counted')
}
