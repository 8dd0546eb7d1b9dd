// Decides which disk of a member may vote (DESIGN 6, "Coming back after a wipe"; H28). A member that lost its disk can
// recover its entries, but not its past votes. So votes, acknowledgments and heartbeat responses count only from the
// member's *current disk*: the one in the newest configuration of our own log, committed or not (configuration.ts).
// With any other disk the member receives entries but has no vote, and the quorum size stays the same.
//
// This file concerns only disks. The member that counts a response decides whether its sender is a learner or was
// removed, because the sender's log may lack its promotion, or hold a removal that will be truncated (thesis §4.1).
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
 * Whether a message comes from the member's current disk, and that disk knows the entry that names it. The second check
 * matters when a disk is replaced and then reinstated without seeing either entry. Until the reinstatement commits,
 * peers still accept the interim disk as a voter, and the two disks could elect two leaders in one term.
 */
export function isFromVoter(state: RaftState, member: NodeId, voter: VoterProof | null): boolean {
  return voter !== null && voter.disk === currentDisk(state, member) && voter.since >= currentDiskSince(state, member)
}

/**
 * Index of the newest entry in our log that assigns `member` a disk; 0 if that precedes the log and is thus committed.
 */
export function currentDiskSince({ log }: RaftState, member: NodeId): Index {
  // Called several times a step, and most logs contain no change.
  if (log.changes.length === 0) return asIndex(0)
  return log.changes.findLast(({ note }) => note.member === member && diskNamedBy(note) !== null)?.index ?? asIndex(0)
}

/** The disk that this note assigns to its member; null if the member keeps its disk or is removed. */
export function diskNamedBy(note: LoggedChange['note']): DiskId | null {
  if (note.kind === 'memberReplaced') return note.diskId
  return note.change === 'add' ? (memberIn(note.configuration, note.member)?.diskId ?? null) : null
}

/** Whether our disk is confirmed as a voter. */
export function isVoter({ voterProof }: Pick<RaftState, 'voterProof'>): boolean {
  return voterProof !== null
}

/** Recomputes the membership and our voter proof. Call it after the log or the disk status changes, before sending. */
export function updateMembers(state: RaftState): void {
  const configuration = configurationAt(state, state.log.lastIndex)
  if (configuration !== state.configuration) {
    state.configuration = configuration
    state.members = configuration.map(({ id }) => id)
    state.voters = votersOf(configuration)
  }
  state.voterProof = proofOf(state)
}

/** Computes the value of `voterProof`. */
export function proofOf(state: RaftState): VoterProof | null {
  const { voterSince, log, diskId } = state
  if (voterSince === null || !hasVoterDisk(state)) return null
  return { disk: diskId, since: asIndex(Math.max(voterSince, log.start.index)) }
}

/**
 * Whether our disk is the current one and has stored the entry that made it so. A reinstated disk has an outdated
 * `voterSince` and must be confirmed again like an empty disk. Otherwise its own acknowledgment would help to commit
 * the entry that reinstates it (H28).
 */
function hasVoterDisk(state: RaftState): boolean {
  const { voterSince, diskId, self } = state
  const isCurrent = (currentDisk(state, self) ?? diskId) === diskId
  return voterSince !== null && isCurrent && voterSince >= currentDiskSince(state, self)
}

/** Whether we are the leader and the current disk of `member` has responded within the minimum election timeout. */
export function isInContact({ role, options }: RaftState, member: NodeId, now: number): boolean {
  const progress = role.kind === 'leader' ? role.progress.get(member) : undefined
  return progress !== undefined && progress.roundAnswered > 0 && now - progress.contactAt < options.electionTimeoutMinMs
}
