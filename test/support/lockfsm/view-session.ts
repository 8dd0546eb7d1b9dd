// Reads a whole session in one step. A node reads it in slices, so that a large session does not block it.
import type { SessionId } from '../../../src/base/ids.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { sliceSession } from '../../../src/lockfsm/views/queries.ts'
import type { SessionView } from '../../../src/lockfsm/views/queries.ts'

export function viewSession(state: LockState, id: SessionId): SessionView | 'unknown' | 'ended' {
  const slices = sliceSession(state, id)
  if (typeof slices === 'string') return slices
  return [...slices].reduce((whole, { holds, waits }) => ({
    ...whole,
    holds: whole.holds.concat(holds),
    waits: whole.waits.concat(waits),
  }))
}
