// What is true between two entries of the requests that wait for several locks. `invariants.ts` calls it.
import { assert } from '../assert.ts'
import { awaitedBy, nextForSeveral, partsOf, severalWaitsFor } from './rules/several.ts'
import type { LockState, Request } from './state/state.ts'

export function checkSeveralWaits(state: LockState, requests: readonly Request[]): void {
  const { byLock, count } = state.severalWaits
  let awaited = 0
  for (const wait of requests) {
    if (wait.token !== null || wait.terms.others === null) continue
    assert(partsOf(state, wait.session, wait.id).length === 1, 'who waits for several locks holds none of them')
    for (const lock of awaitedBy(state, wait)) {
      const isListed = severalWaitsFor(state, lock).some(({ request }) => request === wait)
      assert(isListed, 'who waits for several locks is listed under each')
      awaited += 1
    }
  }
  assert(count === awaited && [...byLock.values()].flat().length === awaited, 'whoever is listed waits')
  for (const [lock, waits] of byLock) {
    const isInOrder = waits.every(({ request }, place) => (waits[place - 1]?.request.sequence ?? 0) < request.sequence)
    assert(waits.length > 0 && isInOrder, 'waits for several locks stand in the order of their sequence numbers')
    assert(nextForSeveral(state, lock) === null, 'nobody waits for several locks that are all free')
  }
}
