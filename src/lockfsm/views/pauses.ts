// Lists the pauses, and gives the layers above the lock table what they need to name a scope.
import { pauseView } from '../state/pauses.ts'
import type { PauseView } from '../state/pauses.ts'
import { compareScopes } from '../state/scopes.ts'
import type { NameScope } from '../state/scopes.ts'
import type { LockState } from '../state/state.ts'

export { pausesMax } from '../state/pauses.ts'
export { scopeText } from '../state/scopes.ts'

/** Returns the pauses whose scopes pass `mayRead`, sorted by scope. */
export function listPauses(state: LockState, mayRead: (scope: NameScope) => boolean): readonly PauseView[] {
  return state.pauses
    .filter(mayRead)
    .sort(compareScopes)
    .map((pause) => pauseView(state, pause))
}
