// Indexes the locks whose next waiter can be granted unless the lock is withheld, and finds the first one that is not.
//
// Withheld locks stay in `unserved`, so that a pause or a resume moves no lock, however many it covers. Skipping them
// for every grant would cost a search for each scope. `gapHeads` therefore has the first lock of each gap between the
// withheld scopes. When that lock leaves, its successor takes its place.
import { isNameBefore, orderedName } from '../collections/byte-order.ts'
import { addOrdered, createOrderedSet, deleteOrdered, firstOrdered } from '../collections/ordered-set.ts'
import { findScope, isInScope } from './scopes.ts'
import type { NameScope } from './scopes.ts'
import type { Lock, LockState } from './state.ts'

/** Whether a pause or a scope of the quarantine covers the lock. The quarantine of all locks is not a scope. */
export function isInWithheldScope({ pauseIndex, quarantineIndex }: LockState, lock: string): boolean {
  return findScope(pauseIndex, lock) !== null || findScope(quarantineIndex, lock) !== null
}

/** Returns the first lock of `unserved`, in name order, that is in no withheld scope. */
export function firstGrantable(state: LockState): Lock | null {
  if (state.unserved.size === 0) return null
  return firstOrdered(hasWithheldScopes(state) ? state.gapHeads : state.unserved)
}

export function addUnserved(state: LockState, lock: Lock): void {
  addOrdered(state.unserved, lock)
  if (hasWithheldScopes(state)) addGapHead(state, lock)
}

export function deleteUnserved(state: LockState, lock: Lock): void {
  deleteOrdered(state.unserved, lock)
  if (deleteOrdered(state.gapHeads, lock)) addGapHead(state, firstAfter(state, { name: lock.name, isPrefix: false }))
}

/** Call after the withheld scopes have been indexed. A gap starts with the first name, or at the end of a scope. */
export function indexGapHeads(state: LockState): void {
  state.gapHeads = createOrderedSet<Lock>(isNameBefore)
  if (!hasWithheldScopes(state)) return
  addGapHead(state, firstOrdered(state.unserved))
  for (const scope of [...state.pauses, ...state.quarantinedScopes]) addGapHead(state, firstAfter(state, scope))
}

function hasWithheldScopes({ pauses, quarantinedScopes }: LockState): boolean {
  return pauses.length > 0 || quarantinedScopes.length > 0
}

function addGapHead(state: LockState, lock: Lock | null): void {
  if (lock !== null && !isInWithheldScope(state, lock.name)) addOrdered(state.gapHeads, lock)
}

function firstAfter({ unserved }: LockState, scope: NameScope): Lock | null {
  const start = orderedName(scope.name)
  return firstOrdered(unserved, (lock) => isNameBefore(lock, start) || isInScope(scope, lock.name))
}
