// Leadership transfer (thesis §3.10). The leader rejects new proposals until the target has caught up, received
// TimeoutNow and taken over, or until the transfer times out. A slow leader (DESIGN 3) *offers* leadership in the same
// way, but only briefly, and only if a majority is faster: if all members are slow, the cluster still needs a leader
// (B62, H35). A leader that removes itself transfers once the removal is committed (thesis §4.2.2).
import type { Index, NodeId } from '../base/ids.ts'
import { isEligible } from './configuration.ts'
import { send, oldestWriteAgeMs } from './durability.ts'
import { campaign, mayCampaign, slowWriteMs } from './election.ts'
import type { Effect } from './effect.ts'
import type { SuccessorChosen } from './input.ts'
import type { TimeoutNow } from './message.ts'
import { stepDown } from './roles.ts'
import type { Leader, RaftState } from './state.ts'

/** A leader offers leadership when its write has been in flight this long, and repeats the offer at this interval. */
const offerAfterMs = 3000

/** Begins a transfer to `to`, or to the best successor. */
export function transferLeadership(state: RaftState, to: NodeId | null, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'leader') {
    effects.push({ kind: 'rejectTransfer', reason: 'notLeader' })
    return
  }
  const target = to ?? bestSuccessor(state, role)
  if (target === null || !state.voters.includes(target)) {
    effects.push({ kind: 'rejectTransfer', reason: 'unknownMember' })
  } else if (role.transfer !== null && role.transfer.isRequested && role.transfer.to !== target) {
    effects.push({ kind: 'rejectTransfer', reason: 'alreadyTransferring' })
  } else if (target === state.self) {
    // The target is already the leader, so report success.
    effects.push({ kind: 'roleChanged', role: 'leader', term: state.currentTerm, leader: state.self })
  } else if (role.transfer === null || !role.transfer.isRequested) {
    const deadline = state.now + state.options.electionTimeoutMaxMs
    role.transfer = { to: target, isRequested: true, deadline, isTimeoutNowSent: false }
    sendTimeoutNowIfCaughtUp(state, role, effects)
  }
}

/** Sends TimeoutNow once the transfer's target has the whole log. Call it on every acknowledgment. */
export function sendTimeoutNowIfCaughtUp(state: RaftState, leader: Leader, effects: Effect[]): void {
  const { transfer } = leader
  const { lastIndex } = state.log
  if (transfer === null || transfer.isTimeoutNowSent || leader.progress.get(transfer.to)?.voterMatchIndex !== lastIndex)
    return
  transfer.isTimeoutNowSent = true
  if (!transfer.isRequested) transfer.deadline = state.now + state.options.electionTimeoutMaxMs
  send(state, effects, transfer.to, { kind: 'timeoutNow', term: state.currentTerm, lastLogIndex: lastIndex })
}

export function onSuccessorChosen({ role }: RaftState, { to, isFaster }: SuccessorChosen): void {
  if (role.kind !== 'leader') return
  role.successor = to
  role.isSlow = isFaster
}

/** Aborts a transfer that has timed out, and offers leadership while the leader is slow. */
export function tickTransfer(state: RaftState, leader: Leader, effects: Effect[]): void {
  if (!isEligible(state)) return resign(state, leader, effects)
  const { transfer } = leader
  const isSlow = leader.isSlow || oldestWriteAgeMs(state) >= offerAfterMs
  if (transfer !== null && state.now >= transfer.deadline) {
    if (transfer.isRequested) effects.push({ kind: 'rejectTransfer', reason: 'timedOut' })
    leader.transfer = null
  } else if (transfer !== null && !transfer.isRequested && !transfer.isTimeoutNowSent && !isSlow) {
    leader.transfer = null
  }
  if (leader.transfer === null && isSlow && state.now >= leader.nextOfferAt) offer(state, leader, effects)
}

/** After our removal is committed, steps down once a successor was sent TimeoutNow, or none could be (B95). */
function resign(state: RaftState, leader: Leader, effects: Effect[]): void {
  const to = bestSuccessor(state, leader)
  if (leader.transfer === null && to !== null) {
    const deadline = state.now + state.options.electionTimeoutMinMs
    leader.transfer = { to, isRequested: false, deadline, isTimeoutNowSent: false }
    sendTimeoutNowIfCaughtUp(state, leader, effects)
  }
  const { transfer } = leader
  if (transfer === null || transfer.isTimeoutNowSent || state.now >= transfer.deadline) stepDown(state, leader, effects)
}

/**
 * Offers leadership to a faster successor. If the shell knows none, the best successor gets the offer if entries are
 * being committed without our disk, which shows that a majority has faster disks. Proposals are paused as in any
 * transfer, because entries that reached only other members would cost the target their votes. The pause is short,
 * because the target may have become slow too.
 */
function offer(state: RaftState, leader: Leader, effects: Effect[]): void {
  const isOvertaken = state.commitIndex > state.durability.durableIndex
  const to = leader.isSlow ? leader.successor : isOvertaken ? bestSuccessor(state, leader) : null
  if (to === null || !state.voters.includes(to)) return
  // Our own pauses or links may delay a successor's acknowledgment for as long as check-quorum allows.
  const catchUpMs = leader.isSlow ? state.options.electionTimeoutMaxMs : 2 * state.options.heartbeatMs
  leader.nextOfferAt = state.now + Math.max(offerAfterMs, 3 * catchUpMs)
  leader.transfer = {
    to,
    isRequested: false,
    deadline: state.now + catchUpMs,
    isTimeoutNowSent: false,
  }
  sendTimeoutNowIfCaughtUp(state, leader, effects)
}

/**
 * Campaigns immediately, without a pre-vote, at the leader's request. Ignored if our log lacks entries or our disk is
 * slow, because we would lose the election or lead badly (B56).
 */
export function onTimeoutNow(state: RaftState, from: NodeId, message: TimeoutNow, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'follower' || role.leader !== from) return
  if (!mayCampaign(state)) return
  if (state.log.lastIndex < message.lastLogIndex || oldestWriteAgeMs(state) >= slowWriteMs) return
  campaign(state, true, effects)
}

/** Among the voters in contact, the shell's choice if it has all committed entries, or else the longest durable log. */
function bestSuccessor(state: RaftState, leader: Leader): NodeId | null {
  let best: { member: NodeId; voterMatchIndex: Index } | null = null
  for (const [member, { voterMatchIndex, contactAt }] of leader.progress) {
    if (!state.voters.includes(member) || state.now - contactAt > state.options.electionTimeoutMaxMs) continue
    if (member === leader.successor && voterMatchIndex >= state.commitIndex) return member
    if (best === null || voterMatchIndex > best.voterMatchIndex) best = { member, voterMatchIndex }
  }
  return best?.member ?? null
}
