// Replaces a member's lost disk with a new one (DESIGN 6, H28). The leader proposes memberReplaced, and a majority of
// all members commits it *without* the affected member. Every member with that entry in its log then accepts only the
// new disk as a voter (voter-disks.ts). The new disk votes only once it has the entry on disk, knows it to be
// committed, and has stored that fact.
//
// This is safe because the entry is on a majority that excludes the member. The lost disk may have helped to elect an
// earlier leader, but that leader cannot commit without a member of this majority, and all of them are in a later term.
// Every later leader has the entry, because one of them voted for it.
import { asIndex } from '../base/ids.ts'
import { hasCommittedInTerm } from './commit.ts'
import { isChanging, isEligible } from './configuration.ts'
import type { Effect, RejectReplacement } from './effect.ts'
import type { ReplaceMember } from './input.ts'
import { currentDisk, currentDiskSince, isVoter, updateMembers } from './voter-disks.ts'
import { createProgress } from './progress.ts'
import { appendOwn } from './propose.ts'
import type { RaftState } from './state.ts'

/** Proposes `diskId` as the current disk of `member`, or rejects the request with a reason. */
export function replaceMember(state: RaftState, request: ReplaceMember, effects: Effect[]): void {
  const { member, diskId } = request
  const reason = whyNotReplace(state, request)
  if (reason !== null || state.role.kind !== 'leader') {
    effects.push({ kind: 'rejectReplacement', member, diskId, reason: reason ?? 'notLeader' })
    return
  }
  appendOwn(
    state,
    state.role,
    { payload: new Uint8Array(0), note: { kind: 'memberReplaced', member, diskId } },
    effects,
  )
  // Reset the progress: the lost disk's acknowledgments and last contact no longer count.
  state.role.progress.set(member, createProgress(state.log.lastIndex, -Infinity))
}

function whyNotReplace(state: RaftState, { member, diskId }: ReplaceMember): RejectReplacement['reason'] | null {
  const { role, members, self } = state
  if (role.kind !== 'leader') return 'notLeader'
  if (role.transfer !== null || !isEligible(state)) return 'transferring'
  // The new disk is no voter until the entry is committed, so a leader that replaced itself would lead without a vote.
  if (!members.includes(member) || member === self) return 'unknownMember'
  // Until the leader commits in its own term, it cannot tell which replacement was committed last (B93).
  if (!hasCommittedInTerm(state, role)) return 'takingOver'
  // The earlier replacement may be uncommitted. A retrying caller watches the log for it, like the first caller.
  if (currentDisk(state, member) === diskId) return 'alreadyCurrent'
  // One at a time: two majorities that each leave out a different member need not intersect (B94).
  return isChanging(state) ? 'underWay' : null
}

/** Persists our voter status once it is confirmed. Call it after the log, the commit index or the disk changes. */
export function storeVoterSince(state: RaftState, effects: Effect[]): void {
  // A member without the checkpoint at the start of its log only assumes that its own disk is the current one, so it
  // cannot confirm its voter status.
  if (!state.hasState) return
  if (state.storingVoterSince !== null || currentDisk(state, state.self) !== state.diskId || isVoter(state)) return
  // If no entry in the log names our disk, the checkpoint at its start does.
  const since = asIndex(Math.max(currentDiskSince(state, state.self), state.log.start.index))
  if (since > state.commitIndex || since > state.durability.durableIndex) return
  state.storingVoterSince = since
  effects.push({ kind: 'storeVoterSince', diskId: state.diskId, since })
}

/** Our voter status is durable, so we may vote for as long as our disk is the current one. */
export function onVoterSinceStored(state: RaftState): void {
  state.voterSince = state.storingVoterSince
  state.storingVoterSince = null
  updateMembers(state)
}
