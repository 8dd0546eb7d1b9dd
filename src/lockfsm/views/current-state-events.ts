// Describes the current holders and waiters as events, to resynchronize a watcher that missed events. A million locks
// cannot be read at once, so entries may be applied between any two items. Each item is accurate when it is yielded,
// and every request that has no live event during the scan is included. Combined with those live events, the items give
// the exact state.
import type { LockName } from '../../base/ids.ts'
import { isNameBefore, orderedName } from '../collections/byte-order.ts'
import { sortedFrom } from '../collections/ordered-set.ts'
import { tokenOf } from '../rules/results.ts'
import { rawEventOf } from '../rules/events.ts'
import { holderFrom, isCooldown } from '../rules/holders.ts'
import { isUnclaimed } from '../state/deadlines.ts'
import type { RawEvent } from '../state/event.ts'
import type { Lock, LockState } from '../state/state.ts'

/** One lock, or all locks with a name prefix. */
export type Selection = { readonly lock: LockName } | { readonly prefix: string }

const locksPerBatch = 256

export function isSelected(selection: Selection, name: LockName): boolean {
  return 'lock' in selection ? name === selection.lock : name.startsWith(selection.prefix)
}

/** Unlike the other views, this includes requests past their deadline, because their end events are still to come. */
export function* currentStateEvents(state: LockState, selection: Selection): Generator<RawEvent, void> {
  let locks = locksAfter(state, selection, null)
  while (locks.length > 0) {
    for (const lock of locks) yield* requestsFor(state, lock)
    locks = locksAfter(state, selection, locks.at(-1) ?? null)
  }
}

/** Returns the next batch of locks. It searches the index again, which may have changed since the last batch. */
function locksAfter(state: LockState, selection: Selection, last: Lock | null): readonly Lock[] {
  const first = orderedName('lock' in selection ? selection.lock : selection.prefix)
  const isPassed = (lock: Lock): boolean => (last === null ? isNameBefore(lock, first) : !isNameBefore(last, lock))
  const locks: Lock[] = []
  for (const lock of sortedFrom(state.locksByName, isPassed)) {
    if (locks.length === locksPerBatch || !isSelected(selection, lock.name)) break
    locks.push(lock)
  }
  return locks
}

/** Iterates without copying the holders or the queue, because a lock can have very many requests and watchers. */
function* requestsFor(state: LockState, lock: Lock): Generator<RawEvent, void> {
  // Skip requests that arrive during the scan. They have live events, and could keep the scan from finishing.
  const { nextToken, nextSequence } = state
  for (let grant = holderFrom(lock, 0); grant !== null; grant = holderFrom(lock, tokenOf(grant) + 1)) {
    if (tokenOf(grant) >= nextToken) break
    if (!isUnclaimed(state, grant)) yield rawEventOf(state, isCooldown(grant) ? 'resting' : 'held', grant)
  }
  for (let index = 0; ; index++) {
    const wait = lock.queue.at(index)
    if (wait === undefined || wait.sequence >= nextSequence) return
    yield rawEventOf(state, 'waiting', wait)
    // Earlier waiters may have left the queue during the yield, so find the position again.
    while (index >= 0 && (lock.queue.at(index)?.sequence ?? Infinity) > wait.sequence) index--
  }
}
