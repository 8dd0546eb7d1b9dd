// How a new disk takes the place of a lost one (DESIGN 6, H28). The leader proposes memberReplaced, a majority of all
// members *without* this one commits it, and every member with the entry in its log accepts only the new disk as a
// voter from then on (members.ts). The new disk votes only once it has the entry on disk, knows it to be committed, and
// has stored that it knows.
//
// Why this is enough: the entry is on a majority that does not include the member. The lost disk may have helped to
// elect an earlier leader, but that leader can commit nothing more without one of this majority, and all of them have
// entered a later term. Every later leader has the entry, because one of them voted for it.
import { asIndex } from '../base/ids.ts'
import { hasCommittedInTerm } from './commit.ts'
import { isChanging, isEligible } from './configuration.ts'
import type { Effect, RefuseReplacement } from './effect.ts'
import type { ReplaceMember } from './input.ts'
import { currentDisk, currentDiskSince, isVoter, updateMembers } from './members.ts'
import { createProgress } from './progress.ts'
import { appendOwn } from './propose.ts'
import type { RaftState } from './state.ts'

/** Proposes `diskId` as the current disk of `member`, or refuses with a reason. */
export function replaceMember(state: RaftState, request: ReplaceMember, effects: Effect[]): void {
  const { member, diskId } = request
  const reason = whyNot(state, request)
  if (reason !== null || state.role.kind !== 'leader') {
    effects.push({ kind: 'refuseReplacement', member, diskId, reason: reason ?? 'notLeader' })
    return
  }
  appendOwn(
    state,
    state.role,
    { payload: new Uint8Array(0), note: { kind: 'memberReplaced', member, diskId } },
    effects,
  )
  // Acknowledgements of the lost disk are void from here on, and so is its last contact.
  state.role.progress.set(member, createProgress(state.log.lastIndex, -Infinity))
}

function whyNot(state: RaftState, { member, diskId }: ReplaceMember): RefuseReplacement['reason'] | null {
  const { role, members, self } = state
  if (role.kind !== 'leader') return 'notLeader'
  if (role.transfer !== null || !isEligible(state)) return 'transferring'
  // The new disk is no voter until the entry is committed, so a leader that replaced itself would lead without a vote.
  if (!members.includes(member) || member === self) return 'unknownMember'
  // Until then it does not know which replacement was the last to be committed (B93).
  if (!hasCommittedInTerm(state, role)) return 'takingOver'
  // The entry may not be committed yet. Whoever asks a second time follows it in the log, as the first did.
  if (currentDisk(state, member) === diskId) return 'alreadyCurrent'
  // One at a time: two majorities that each leave out a different member need not intersect (B94).
  return isChanging(state) ? 'underWay' : null
}

/** Must be called when the log, the commit index or the disk has changed: we may now know that our disk is a voter. */
export function storeVoterSince(state: RaftState, effects: Effect[]): void {
  // A member without the checkpoint at the start of its log only assumes that its own disk is the current one
  // (starting.ts).
  if (!state.hasState) return
  if (state.storingVoterSince !== null || currentDisk(state, state.self) !== state.diskId || isVoter(state)) return
  // If no entry in the log names our disk, the checkpoint at its start does.
  const since = asIndex(Math.max(currentDiskSince(state, state.self), state.log.start.index))
  if (since > state.commitIndex || since > state.durability.durableIndex) return
  state.storingVoterSince = since
  effects.push({ kind: 'storeVoterSince', diskId: state.diskId, since })
}

/** From now on we are a voter, as long as our disk is the current one. */
export function onVoterSinceStored(state: RaftState): void {
  state.voterSince = state.storingVoterSince
  state.storingVoterSince = null
  updateMembers(state)
}
