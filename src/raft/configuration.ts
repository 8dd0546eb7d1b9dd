// Tracks the cluster membership (thesis §4.1). Each member uses the newest configuration in its own log, committed or
// not, or else that of its checkpoint or of the bootstrap. Truncating the log reverts a membership change like any
// other entry.
import { asIndex } from '../base/ids.ts'
import type { Index, NodeId } from '../base/ids.ts'
import type { Configuration, Member } from './entry.ts'
import type { RaftState } from './state.ts'

/** The configuration of a newly bootstrapped cluster. */
export function initialConfiguration(initialMembers: readonly Pick<Member, 'id' | 'diskId'>[]): Configuration {
  return sortedById(initialMembers.map(({ id, diskId }) => ({ id, diskId, address: null, isLearner: false })))
}

export function sortedById(members: readonly Member[]): Configuration {
  return members.toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

export function memberIn(configuration: Configuration, id: NodeId): Member | null {
  for (const member of configuration) if (member.id === id) return member
  return null
}

/** The members that count toward a quorum: all but the learners. */
export function votersOf(configuration: Configuration): readonly NodeId[] {
  return configuration.filter(({ isLearner }) => !isLearner).map(({ id }) => id)
}

/** The configuration after the entry at `index`, which must not precede our checkpoint. */
export function configurationAt({ log, startConfiguration }: RaftState, index: Index): Configuration {
  let members = startConfiguration
  for (const { index: at, note } of log.changes) {
    if (at > index) break
    if (note.kind === 'membersChanged') members = note.configuration
    else members = members.map((member) => (member.id === note.member ? { ...member, diskId: note.diskId } : member))
  }
  return members
}

export function committedConfiguration(state: RaftState): Configuration {
  return configurationAt(state, state.commitIndex)
}

/** Whether our log has a change of members or disks that we do not know to be committed. */
export function isChanging({ log, commitIndex }: RaftState): boolean {
  return (log.changes.at(-1)?.index ?? 0) > commitIndex
}

/**
 * Whether we are a voter, or our removal is not known to be committed. A leader that removed itself may be the only
 * member with that entry, and must still campaign: the others need its vote, which it denies to their shorter logs
 * (thesis §4.2.2).
 */
export function isEligible(state: RaftState): boolean {
  if (state.voters.includes(state.self)) return true
  return votersOf(outgoingConfiguration(state)).includes(state.self)
}

/** The configuration before the newest change while that change is uncommitted; otherwise empty. */
export function outgoingConfiguration(state: RaftState): Configuration {
  const newest = state.log.changes.at(-1)
  return newest === undefined || !isChanging(state) ? [] : configurationAt(state, asIndex(newest.index - 1))
}
