// Who the members are (thesis §4.1). Each member goes by the newest configuration in its own log, committed or not,
// or else by that of its checkpoint or of the founding. Truncating the log takes a change back like any other entry.
import { asIndex } from '../base/ids.ts'
import type { Index, NodeId } from '../base/ids.ts'
import type { Configuration, Member } from './entry.ts'
import type { RaftState } from './state.ts'

/** The members with which a cluster begins. */
export function firstConfiguration(founders: readonly Pick<Member, 'id' | 'diskId'>[]): Configuration {
  return ascending(founders.map(({ id, diskId }) => ({ id, diskId, address: null, isLearner: false })))
}

export function ascending(members: readonly Member[]): Configuration {
  return members.toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

export function memberIn(configuration: Configuration, id: NodeId): Member | null {
  for (const member of configuration) if (member.id === id) return member
  return null
}

/** The members that make majorities. */
export function votersOf(configuration: Configuration): readonly NodeId[] {
  return configuration.filter(({ isLearner }) => !isLearner).map(({ id }) => id)
}

/** The members after the entry at `index`, which is not before our checkpoint. */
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
 * Whether we are one of the voters, or may still be needed as one. A leader that has removed itself may be the only one
 * with that entry. The others then cannot win without its vote, which their shorter logs do not get (thesis §4.2.2).
 */
export function isEligible(state: RaftState): boolean {
  if (state.voters.includes(state.self)) return true
  return votersOf(outgoingConfiguration(state)).includes(state.self)
}

/** The members before the newest change, while that may still be taken back; otherwise none. */
export function outgoingConfiguration(state: RaftState): Configuration {
  const newest = state.log.changes.at(-1)
  return newest === undefined || !isChanging(state) ? [] : configurationAt(state, asIndex(newest.index - 1))
}
