// Withholds grants by lock name, for pauses (pauses.ts) and for the quarantine (quarantine.ts). Each keeps its own
// scopes, and a lock is withheld while any of them covers it, so ending one never shortens another.
//
// A withheld lock behaves as if it were busy: requests queue or are rejected. Its queue stays in the backlog index, which
// skips whole scopes (state/unserved.ts). Ending a scope therefore changes no queue, however many it has,
// and later entries serve them within their budgets.
import type { LockName } from '../../base/ids.ts'
import { isAllQuarantined } from '../state/quarantine.ts'
import { findScope, indexScopes } from '../state/scopes.ts'
import type { NameScope } from '../state/scopes.ts'
import type { LockState } from '../state/state.ts'
import { indexGapHeads, isInWithheldScope } from '../state/unserved.ts'
import { recountBusyLocks } from './multi-lock.ts'

export function isWithheld(state: LockState, lock: LockName): boolean {
  return isAllQuarantined(state) || isInWithheldScope(state, lock)
}

/**
 * Call after the pauses or the scopes of the quarantine have changed. `changed` has the scopes that began or ended.
 * `multiLockLimits.awaitedMax` bounds the work.
 */
export function indexWithheldScopes(state: LockState, changed: readonly NameScope[]): void {
  state.pauseIndex = indexScopes(state.pauses)
  state.quarantineIndex = indexScopes(state.quarantinedScopes)
  indexGapHeads(state)
  const affected = indexScopes(changed)
  for (const lock of state.multiLockWaits.byLock.keys())
    if (findScope(affected, lock.name) !== null) recountBusyLocks(state, lock)
}
