import { assert } from '../base/assert.ts'
import { awaitedLocks, isFreeFor, nextMultiLockWaiter, partsOf, multiLockWaitsFor } from './rules/several.ts'
import { isBounded } from './rules/work.ts'
import type { LockState, Request } from './state/state.ts'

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
    assert(busy === locks.filter((lock) => !isFreeFor(lock, request.sequence)).length, 'busy locks are counted')
  assert(ready === new Set(listed.filter(({ busy }) => busy === 0)).size, 'waits without a busy lock are counted')
  for (const [lock, { waits }] of byLock) {
    const isInOrder = waits.every(({ request }, index) => (waits[index - 1]?.request.sequence ?? 0) < request.sequence)
    assert(waits.length > 0 && isInOrder, 'multi-lock waiters are sorted by sequence number')
    const isServed = isBounded(state) || nextMultiLockWaiter(state, lock) === null
    assert(isServed, 'a multi-lock waiter has a busy lock, unless it is in the backlog')
  }
}
