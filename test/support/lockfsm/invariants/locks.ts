// The invariants of locks: mutual exclusion, the order and progress of their queues, and the backlog.
import { assert } from '../../../../src/base/assert.ts'
import { orderedFrom } from '../../../../src/lockfsm/collections/ordered-set.ts'
import { hasGrantableWaiter, hasSettledWaits, isUnserved } from '../../../../src/lockfsm/rules/backlog.ts'
import { isCompatible, holdersIn, isCooldown } from '../../../../src/lockfsm/rules/holders.ts'
import {
  awaitedLocks,
  isFreeFor,
  multiLockWaitsFor,
  nextMultiLockWaiter,
  partsOf,
} from '../../../../src/lockfsm/rules/multi-lock.ts'
import { tokenOf } from '../../../../src/lockfsm/rules/results.ts'
import { nextInQueue } from '../../../../src/lockfsm/rules/runs.ts'
import { isBounded } from '../../../../src/lockfsm/rules/work-budget.ts'
import { breakOf, hasRequestEnded } from '../../../../src/lockfsm/state/deadlines.ts'
import type { HolderGroup, Lock, LockState, Request } from '../../../../src/lockfsm/state/state.ts'
import { checkOrdered } from './indexes.ts'
import { pausesMax } from '../../../../src/lockfsm/state/pauses.ts'
import { findScope, isInScope, scopeText } from '../../../../src/lockfsm/state/scopes.ts'
import type { NameScope } from '../../../../src/lockfsm/state/scopes.ts'
import { firstGrantable, isInWithheldScope } from '../../../../src/lockfsm/state/unserved.ts'

/** Checks mutual exclusion (S1) and the queue's order and progress (L2). */
export function checkLock(state: LockState, lock: Lock): void {
  const { holder, group } = lock
  const queue = [...lock.queue]
  const isAwaited = queue.length > 0 || state.multiLockWaits.byLock.has(lock)
  assert(
    holder !== null || group !== null || isAwaited,
    () => `lock ${lock.name} has a record, but no holder or waiter`,
  )
  assert(holder === null || group === null, 'an exclusive holder is alone')
  assert(holder === null || holder.token !== null, 'a holder has a token')
  assert(holder === null || holder.options.mode === 'exclusive', 'an exclusive holder is in exclusive mode')
  if (group !== null) checkHolderGroup(group)
  const limits = [...holdersIn(lock), ...queue.filter((wait) => !hasRequestEnded(wait, state.time))]
    .filter((request) => request.options.mode === 'permits')
    .map(({ options }) => options.limit)
  assert(new Set(limits).size <= 1, 'all requests for a semaphore have the same limit')
  queue.forEach((wait, index) => {
    const before = queue[index - 1]
    assert(wait.token === null, 'a waiter has no token')
    assert(before === undefined || before.sequence < wait.sequence, 'a queue is sorted by sequence number')
  })
  const next = nextInQueue(state, lock)
  const isServed = next === undefined || hasRequestEnded(next, state.time) || !isCompatible(lock, next.options)
  assert(
    isServed || ((group !== null || isBounded(state)) && isUnserved(state, lock)),
    'an available lock has no waiter, unless that has expired or is in the backlog',
  )
}

function checkHolderGroup(group: HolderGroup): void {
  const { mode, limit, fence } = group.options
  assert(group.grants.size > 0, 'a holder group is not empty')
  assert(mode !== 'exclusive', 'a holder group is not in exclusive mode')
  let permits = 0
  let before = 0
  const grants = [...orderedFrom(group.grants)]
  assert(grants.length === group.grants.size, 'the holders of a lock are counted')
  assert(grants.filter(isCooldown).length === group.cooldowns, 'the cooldowns of a lock are counted')
  for (const { options, token } of grants) {
    assert(token !== null && before < token, 'a holder group is sorted by token')
    before = token
    assert(options.mode === mode && options.limit === limit, 'a holder group has one mode and limit')
    assert(options.fence === fence && (fence !== null) === (mode === 'shared'), 'a holder group has one fence')
    permits += options.permits
  }
  assert(permits === group.permits && permits <= limit, 'no more permits are held than there are')
}

export function checkQuarantine(state: LockState): void {
  const { quarantineUntil, quarantinedScopes, time, held } = state
  for (const { until } of quarantinedScopes) assert(until > time, 'the quarantine of a scope ends when it is due')
  for (const { name, holder, group } of quarantinedScopes.length === 0 ? [] : state.locks.values())
    assert(
      (holder ?? group) === null || !quarantinedScopes.some((scope) => isInScope(scope, name)),
      'no lock of a quarantined scope is held',
    )
  assert(quarantineUntil === null || quarantineUntil > time, 'a quarantine ends when it is due')
  assert(quarantineUntil === null || held === 0, 'nothing is held during a quarantine')
}

export function checkPauses(state: LockState): void {
  const { pauses, quarantinedScopes, pauseIndex, quarantineIndex, locks, time } = state
  const ends = pauses.map(({ until }) => until ?? Infinity)
  assert(
    ends.every((end, index) => end > time && end >= (ends[index - 1] ?? 0)),
    'pauses are sorted by their ends, and end when they are due',
  )
  assert(new Set(pauses.map(scopeText)).size === pauses.length, 'a scope has one pause')
  assert(pauses.length <= pausesMax, 'the number of pauses is bounded')
  for (const { name } of locks.values()) {
    const lastOf = (scopes: readonly NameScope[]) => scopes.findLast((scope) => isInScope(scope, name)) ?? null
    assert(findScope(pauseIndex, name) === lastOf(pauses), 'the index has exactly the pauses')
    assert(
      findScope(quarantineIndex, name) === lastOf(quarantinedScopes),
      'the index has exactly the quarantined scopes',
    )
  }
}

export function checkMultiLockWaits(state: LockState, requests: readonly Request[]): void {
  const { byLock, count, ready } = state.multiLockWaits
  const listed = [...byLock.values()].flatMap(({ waits }) => waits)
  let awaited = 0
  for (const wait of requests) {
    if (wait.token !== null || wait.options.others === null) continue
    assert(partsOf(state, wait.session, wait.id).length === 1, 'a multi-lock waiter holds none of its locks')
    for (const lock of awaitedLocks(state, wait)) {
      const isListed = multiLockWaitsFor(state, lock).some(({ request }) => request === wait)
      assert(isListed, 'a multi-lock waiter is listed under each of its locks')
      awaited += 1
    }
  }
  assert(count === awaited && listed.length === awaited, 'every listed multi-lock request is waiting')
  for (const { request, locks, busy } of new Set(listed))
    assert(busy === locks.filter((lock) => !isFreeFor(state, lock, request.sequence)).length, 'busy locks are counted')
  assert(ready === new Set(listed.filter(({ busy }) => busy === 0)).size, 'waits without a busy lock are counted')
  for (const [lock, { waits }] of byLock) {
    const isInOrder = waits.every(({ request }, index) => (waits[index - 1]?.request.sequence ?? 0) < request.sequence)
    assert(waits.length > 0 && isInOrder, 'multi-lock waiters are sorted by sequence number')
    const isServed = isBounded(state) || nextMultiLockWaiter(state, lock) === null
    assert(isServed, 'a multi-lock waiter has a busy lock, unless it is in the backlog')
  }
}

/** Checks that the backlog indexes, which tell the next entry where to resume, match the records. */
export function checkBacklog(state: LockState, requests: readonly Request[]): void {
  const locks = [...state.locks.values()]
  const unserved = locks.filter((lock) => hasGrantableWaiter(state, lock))
  checkOrdered(state.unserved, unserved, 'exactly the locks that could be served are in the backlog')
  const grantable = [...orderedFrom(state.unserved)].find(({ name }) => !isInWithheldScope(state, name)) ?? null
  assert(firstGrantable(state) === grantable, 'the backlog skips exactly the withheld locks')
  const swept = state.sweep?.identities ?? []
  assert(
    swept.length === state.sweptBefore.size &&
      swept.every(({ identity, before }) => state.sweptBefore.get(identity) === before),
    'exactly the identities of the sweep are in their index',
  )
  const undismissed = locks.filter((lock) => hasSettledWaits(state, lock))
  checkOrdered(state.undismissed, undismissed, 'exactly the locks with waiters for settled runs are in their index')
  const waits = requests.filter(({ token }) => token === null)
  checkOrdered(state.waits, waits, 'exactly the waits are in their index')
  const cleanups = [...state.sessions.values()].filter(({ cleanupAt }) => cleanupAt !== null)
  assert(
    cleanups.length === state.cleanups.size && cleanups.every((session) => state.cleanups.has(session)),
    'exactly the sessions with an unfinished cleanup are listed',
  )
  for (const lock of state.locks.values()) {
    const broken = state.breaks.find((each) => each.lock === lock.name) ?? null
    for (const grant of holdersIn(lock))
      assert(breakOf(grant) === (tokenOf(grant) < (broken?.below ?? 0) ? broken : null), 'a break marks its grants')
  }
  const isSplit = cleanups.length > 0 || state.sweep !== null || state.breaks.length > 0
  assert(isBounded(state) || !isSplit, 'older versions split no cleanup')
}
