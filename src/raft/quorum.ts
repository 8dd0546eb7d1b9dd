// All quorum calculations: for votes, acknowledgments, heartbeat responses and contact times. Only the voters of our
// newest configuration count, which excludes learners (B17) and a leader that has removed itself (B95).
import type { NodeId } from '../base/ids.ts'
import type { Leader, RaftState } from './state.ts'

export function majority(memberCount: number): number {
  return Math.floor(memberCount / 2) + 1
}

/** Whether the votes of these members are a majority. */
export function isQuorum({ voters }: Pick<RaftState, 'voters'>, granted: ReadonlySet<NodeId>): boolean {
  return voters.filter((voter) => granted.has(voter)).length >= majority(voters.length)
}

/** The greatest value of a progress field that a majority of voters has reached. `own` is the leader's value. */
export function reachedByVoters(
  { self, voters }: RaftState,
  { progress }: Leader,
  measure: 'voterMatchIndex' | 'roundAnswered' | 'contactAt',
  own: number,
): number {
  const values: number[] = []
  for (const voter of voters) values.push(voter === self ? own : (progress.get(voter)?.[measure] ?? 0))
  return reachedByMajority(values)
}

/** The greatest value that a majority of the members has reached; one value per member, in any order. */
export function reachedByMajority(values: readonly number[]): number {
  const needed = majority(values.length)
  let greatest: number | null = null
  // There are few members, and this runs at every step: counting is cheaper than sorting a copy.
  for (const value of values) {
    if (greatest !== null && value <= greatest) continue
    let count = 0
    for (const other of values) if (other >= value) count++
    if (count >= needed) greatest = value
  }
  return greatest ?? 0
}
