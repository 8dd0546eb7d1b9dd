// The present state as events, for a listener that has missed some. A million locks cannot be read out at one moment, so
// entries may be applied between any two items. Each item is true when it is taken, and every request that lives from
// the first to the last is among them. Together with the events of that time they give the exact state.
import type { LockName } from '../ids.ts'
import { isNameBefore, orderedName } from './collections/byte-order.ts'
import { sortedFrom } from './collections/sorted.ts'
import { factsOf } from './rules/events.ts'
import { isRest } from './rules/rest.ts'
import { grantOf, holdersIn } from './rules/sharing.ts'
import type { EventFacts } from './state/event.ts'
import { requestsOf } from './state/state.ts'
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

function* requestsFor(state: LockState, lock: Lock): Generator<EventFacts, void> {
  for (const request of [...holdersIn(lock), ...lock.queue]) {
    const { token, session, id } = request
    if (token === null) {
      if (requestsOf(state, session).get(id) === request) yield factsOf(state, 'waiting', request)
    } else if (grantOf(lock, token) === request) yield factsOf(state, isRest(request) ? 'resting' : 'held', request)
  }
}
