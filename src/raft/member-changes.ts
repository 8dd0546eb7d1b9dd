// Single-server membership changes on the leader: add, promote, remove and move (thesis §4). Each change is one entry
// and affects one member, so any old majority overlaps any new majority. There is no joint consensus.
//
// A new member starts as a learner, which leaves the quorum unchanged. Its disk is confirmed as a voter before the
// promotion (voter-disks.ts), so it counts as soon as it stores the promotion and helps to commit that entry.
import { unreachable } from '../base/assert.ts'
import { hasCommittedInTerm } from './commit.ts'
import { sortedById, isChanging, isEligible, memberIn } from './configuration.ts'
import type { Effect, RejectChange } from './effect.ts'
import type { Configuration, MembersChanged } from './entry.ts'
import type { ChangeMembers, MemberChange } from './input.ts'
import { createProgress } from './progress.ts'
import { appendOwn } from './propose.ts'
import type { RaftState } from './state.ts'

/** Every commit waits for a majority, so more members only slow a cluster down. */
const membersMax = 9

/** Appends the membership change, or rejects it with a reason. */
export function changeMembers(state: RaftState, { change, addresses }: ChangeMembers, effects: Effect[]): void {
  const { role } = state
  const reason = whyNotChange(state, change)
  if (reason !== null || role.kind !== 'leader') {
    effects.push({ kind: 'rejectChange', reason: reason ?? 'notLeader' })
    return
  }
  const { kind, member } = change
  const before = state.configuration.map((each) => ({
    ...each,
    address: each.address ?? addresses.get(each.id) ?? null,
  }))
  const note: MembersChanged = { kind: 'membersChanged', change: kind, member, configuration: changed(before, change) }
  appendOwn(state, role, { payload: new Uint8Array(0), note }, effects)
  if (kind === 'add') role.progress.set(member, createProgress(state.commitIndex, state.now))
  if (kind === 'remove') role.progress.delete(member)
}

/** The reason why the change would be rejected now; null if it would be appended. */
export function whyNotChange(state: RaftState, change: MemberChange): RejectChange['reason'] | null {
  const { role, configuration, voters } = state
  if (role.kind !== 'leader') return 'notLeader'
  if (role.transfer !== null || !isEligible(state)) return 'transferring'
  // An earlier leader may have left an uncommitted change in some log, whose majorities need not overlap ours. Only a
  // commit in our term prevents that change from taking effect later (B93).
  if (!hasCommittedInTerm(state, role)) return 'takingOver'
  // One change at a time, including disk replacements: majorities two changes apart need not overlap (B94).
  if (isChanging(state)) return 'underWay'
  const member = memberIn(configuration, change.member)
  if (change.kind === 'add') {
    if (member !== null) return 'alreadyMember'
    return configuration.length < membersMax ? null : 'tooMany'
  }
  if (member?.diskId !== change.diskId) return 'unknownMember'
  if (change.kind === 'remove' && !member.isLearner && voters.length === 1) return 'lastVoter'
  if (change.kind !== 'promote') return null
  if (!member.isLearner) return 'alreadyMember'
  // Committing the promotion may need this member, so its disk must have acknowledged entries as a voter.
  return role.progress.get(member.id)?.voterMatchIndex === 0 ? 'notCaughtUp' : null
}

function changed(members: Configuration, change: MemberChange): Configuration {
  const { member: id, diskId } = change
  switch (change.kind) {
    case 'add':
      return sortedById([...members, { id, diskId, address: change.address, isLearner: true }])
    case 'promote':
      return members.map((member) => (member.id === id ? { ...member, isLearner: false } : member))
    case 'remove':
      return members.filter((member) => member.id !== id)
    case 'move':
      return members.map((member) => (member.id === id ? { ...member, address: change.address } : member))
    default:
      return unreachable(change)
  }
}
