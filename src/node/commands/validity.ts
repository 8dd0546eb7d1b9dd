// Turns the time that a client is still waiting into a limit that the lock table enforces, so that it holds however long
// the command is delayed on its way to the leader.
import { asClusterTime } from '../../base/ids.ts'
import type { Index } from '../../base/ids.ts'
import type { ChangeLocks } from '../../lockfsm/state/command.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { termAt } from '../../raft/log.ts'
import type { RaftState } from '../../raft/state.ts'

export type ValidityStamp = Pick<ChangeLocks, 'submittedAt' | 'validity'>

/**
 * Returns the fields with which a command is valid for at most `leftMs` from now. Returns null until the table has an
 * entry of the current term, because cluster time stands still before a leader's first commit.
 */
export function limitValidity(
  { role, currentTerm, log }: RaftState,
  table: LockState,
  appliedIndex: Index,
  leftMs: number,
): ValidityStamp | null {
  if (termAt(log, appliedIndex) !== currentTerm) return null
  // A follower's time lags behind the leader's, which only makes the limit earlier.
  const until = asClusterTime(Math.floor((role.kind === 'leader' ? role.clock.time : table.time) + leftMs))
  return { submittedAt: table.time, validity: { term: currentTerm, until } }
}
