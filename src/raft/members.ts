// Which disk of a member is a voter (DESIGN 6, "Coming back after a wipe"; H28). A lost disk takes its promises with
// it: catching up brings back its entries but not its votes. So votes, acknowledgements and answers to rounds are
// accepted only from a member's *current disk*: the one named by the newest configuration in our own log, committed or
// not (configuration.ts). With any other disk the member gets entries but has no vote, and the size of a majority stays
// the same.
//
// This is about disks alone. Whether a member is a learner, or was removed, is for those to say who count its answers:
// its own log may lack the entry that promotes it, or have a removal that will be taken back (thesis §4.1).
import { asIndex } from '../base/ids.ts'
import type { DiskId, Index, NodeId } from '../base/ids.ts'
import { configurationAt, memberIn, votersOf } from './configuration.ts'
import type { LoggedChange } from './log.ts'
import type { VoterProof } from './message.ts'
import type { RaftState } from './state.ts'

/** The disk that our log names for `member`; null if it is not a member. */
export function currentDisk({ configuration }: RaftState, member: NodeId): DiskId | null {
  return memberIn(configuration, member)?.diskId ?? null
}

/** The current disk of `member` after the entry at `index`; null if it is not a member there. */
export function diskAt(state: RaftState, member: NodeId, index: Index): DiskId | null {
  return memberIn(configurationAt(state, index), member)?.diskId ?? null
}

/**
 * Whether a message comes from the member's current disk, and that disk knows the entry that names it. A disk can be
 * replaced and then named again before it hears of either. Until the entry that names it again is committed, others
 * still accept the disk in between as a voter, and the two disks could elect two leaders in one term.
 */
export function isFromVoter(state: RaftState, member: NodeId, voter: VoterProof | null): boolean {
  return voter !== null && voter.disk === currentDisk(state, member) && voter.since >= currentDiskSince(state, member)
}

/** The newest entry in our log that names the disk of `member`; 0 if it was named before the log starts, which is committed. */
export function currentDiskSince({ log }: RaftState, member: NodeId): Index {
  // Called several times a step, and most logs contain no change.
  if (log.changes.length === 0) return asIndex(0)
  return log.changes.findLast(({ note }) => note.member === member && diskNamedBy(note) !== null)?.index ?? asIndex(0)
}

/** The disk that an entry gives to the member that it concerns; null if that keeps its disk, or goes. */
export function diskNamedBy(note: LoggedChange['note']): DiskId | null {
  if (note.kind === 'memberReplaced') return note.diskId
  return note.change === 'add' ? (memberIn(note.configuration, note.member)?.diskId ?? null) : null
}

/** Whether our disk may vote, and we know it. */
export function isVoter({ voterProof }: Pick<RaftState, 'voterProof'>): boolean {
  return voterProof !== null
}

/** Must be called when the log, its start or the disk has changed, before anything else is sent. */
export function updateMembers(state: RaftState): void {
  const configuration = configurationAt(state, state.log.lastIndex)
  if (configuration !== state.configuration) {
    state.configuration = configuration
    state.members = configuration.map(({ id }) => id)
    state.voters = votersOf(configuration)
  }
  state.voterProof = proofOf(state)
}

/** What `voterProof` has to be. */
export function proofOf(state: RaftState): VoterProof | null {
  const { voterSince, log, diskId } = state
  if (voterSince === null || !hasVoterDisk(state)) return null
  return { disk: diskId, since: asIndex(Math.max(voterSince, log.start.index)) }
}

/**
 * Whether our disk is the current one and knows since which entry. A disk that was replaced and later named again was
 * last a voter since an earlier entry, so it starts anew like an empty one. Otherwise its own acknowledgement would
 * help to commit the entry that names it (H28).
 */
function hasVoterDisk(state: RaftState): boolean {
  const { voterSince, diskId, self } = state
  const isCurrent = (currentDisk(state, self) ?? diskId) === diskId
  return voterSince !== null && isCurrent && voterSince >= currentDiskSince(state, self)
}

/** Whether we, as the leader, hear from the current disk of `member`. */
export function isHeard({ role, options }: RaftState, member: NodeId, now: number): boolean {
  const progress = role.kind === 'leader' ? role.progress.get(member) : undefined
  return progress !== undefined && progress.roundAnswered > 0 && now - progress.contactAt < options.electionTimeoutMinMs
}
