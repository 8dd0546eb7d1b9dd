// The present state as events, for a listener that has missed some. A million locks cannot be read out at one moment, so
// entries may be applied between any two items. Each item is true when it is taken, and every request that has no event
// meanwhile is among them. Together with the events of that time they give the exact state.
import type { LockName } from '../base/ids.ts'
import { isNameBefore, orderedName } from './collections/byte-order.ts'
import { sortedFrom } from './collections/sorted.ts'
import { tokenOf } from './rules/answers.ts'
import { factsOf } from './rules/events.ts'
import { holderFrom, isRest } from './rules/sharing.ts'
import type { EventFacts } from './state/event.ts'
import type { Lock, LockState } from './state/state.ts'

/** One lock, or all whose names begin alike. */
export type Selection = { readonly lock: LockName } | { readonly prefix: string }

const locksAtOnce = 256

export function isSelected(selection: Selection, name: LockName): boolean {
  return 'lock' in selection ? name === selection.lock : name.startsWith(selection.prefix)
}

/** Unlike the views it includes what is past its deadline, because the event of its end is still to come. */
export function* presentState(state: LockState, selection: Selection): Generator<EventFacts, void> {
  let locks = locksAfter(state, selection, null)
  while (locks.length > 0) {
    for (const lock of locks) yield* requestsFor(state, lock)
    locks = locksAfter(state, selection, locks.at(-1) ?? null)
  }
}

/** The index is searched anew for each few, because it may have changed since the last. */
function locksAfter(state: LockState, selection: Selection, last: Lock | null): readonly Lock[] {
  const first = orderedName('lock' in selection ? selection.lock : selection.prefix)
  const isPassed = (lock: Lock): boolean => (last === null ? isNameBefore(lock, first) : !isNameBefore(last, lock))
  const locks: Lock[] = []
  for (const lock of sortedFrom(state.locksByName, isPassed)) {
    if (locks.length === locksAtOnce || !isSelected(selection, lock.name)) break
    locks.push(lock)
  }
  return locks
}

/** Nothing is copied: a lock can have very many requests, and very many listeners. */
function* requestsFor(state: LockState, lock: Lock): Generator<EventFacts, void> {
  // Those who come later have events of their own, and may never stop coming.
  const { nextToken, nextSequence } = state
  for (let grant = holderFrom(lock, 0); grant !== null; grant = holderFrom(lock, tokenOf(grant) + 1)) {
    if (tokenOf(grant) >= nextToken) break
    yield factsOf(state, isRest(grant) ? 'resting' : 'held', grant)
  }
  for (let place = 0; ; place++) {
    const wait = lock.queue.at(place)
    if (wait === undefined || wait.sequence >= nextSequence) return
    yield factsOf(state, 'waiting', wait)
    // The queue may have moved up meanwhile.
    while (place >= 0 && (lock.queue.at(place)?.sequence ?? Infinity) > wait.sequence) place--
  }
}
