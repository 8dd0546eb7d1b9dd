// Who leads (§5.2, §5.4.1): pre-votes, campaigns and votes, from the side of the member that asks and of those that
// answer. Pre-vote, check-quorum and stickiness keep a leader in place while a majority hears it (thesis §9.6, §6.2,
// §4.2.3).
import { assert } from '../base/assert.ts'
import { asTerm } from '../base/ids.ts'
import type { Index, NodeId, Term } from '../base/ids.ts'
import { isEligible } from './configuration.ts'
import { persistHardState, send, writeUnderWayMs } from './durability.ts'
import type { Effect } from './effect.ts'
import { lastTerm } from './log.ts'
import { isFromVoter, isVoter } from './members.ts'
import type { Message, PreVote, PreVoteResponse, RequestVote, RequestVoteResponse, Sender } from './message.ts'
import { isQuorum, reachedByVoters } from './quorum.ts'
import {
  awaitLeader,
  becomeCandidate,
  becomeLeader,
  becomePreCandidate,
  drawBetween,
  drawElectionTimeout,
  drawRetryPause,
  stepDown,
} from './roles.ts'
import type { Leader, RaftState } from './state.ts'

/** A node whose write has been under way this long neither campaigns nor accepts leadership. */
export const slowWriteMs = 1000

/** The election timer of a member that does not lead. */
export function tickElection(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'leader' || state.now < role.electionDeadline) return
  // The requests of a campaign leave only when our own vote is on disk; until then there is no campaign to give up.
  const isUnsent = role.kind === 'candidate' && !role.grantedBy.has(state.self)
  // A leader with a slow disk would make everybody wait.
  if (!mayCampaign(state) || isUnsent || writeUnderWayMs(state) >= slowWriteMs) {
    state.role = { ...role, electionDeadline: state.now + drawElectionTimeout(state) }
    return
  }
  startPreVote(state, role.retryFastUntil, effects)
}

/** Whether we may ask for votes: we must be a voter ourselves, and have a state to lead with. */
export function mayCampaign(state: RaftState): boolean {
  return isVoter(state) && state.hasState && isEligible(state)
}

/** The leader's process is certainly gone, so there is no leader to protect and no timeout to wait for (DESIGN 3). */
export function onPeerGone(state: RaftState, peer: NodeId): void {
  const { role } = state
  if (role.kind !== 'follower' || role.leader !== peer) return
  role.leader = null
  role.leaderHeardAt = -Infinity
  role.retryFastUntil = role.electionDeadline
  // All members learn this within milliseconds of each other; the random delay keeps them from splitting the vote.
  role.electionDeadline = Math.min(role.electionDeadline, state.now + drawBetween(state.random, 10, 50))
}

/** Asks for pre-votes. While the leader is known to be gone it asks again soon: others may learn that later (H33). */
function startPreVote(state: RaftState, retryFastUntil: number, effects: Effect[]): void {
  const preVoteRound = becomePreCandidate(state, retryFastUntil)
  broadcast(state, effects, {
    kind: 'preVote',
    term: nextTerm(state),
    preVoteRound,
    lastLogIndex: state.log.lastIndex,
    lastLogTerm: lastTerm(state.log),
  })
  countPreVotes(state, effects)
}

/**
 * Begins an election. The requests leave once our vote, and with it every entry before, is on disk: after a crash we
 * could vote again (B01, B10).
 */
export function campaign(state: RaftState, transfer: boolean, effects: Effect[]): void {
  becomeCandidate(state, state.role.kind === 'leader' ? -Infinity : state.role.retryFastUntil, effects)
  broadcast(state, effects, {
    kind: 'requestVote',
    term: state.currentTerm,
    lastLogIndex: state.log.lastIndex,
    lastLogTerm: lastTerm(state.log),
    transfer,
  })
}

/**
 * Granting a pre-vote changes nothing here, no term, vote or timer, so that a member with a bad link disturbs nobody
 * (B07, B46).
 */
export function onPreVote(state: RaftState, sender: Sender, message: PreVote, effects: Effect[]): void {
  const { from } = sender
  const isNeeded = message.term > state.currentTerm && !hearsLeader(state)
  const granted = isNeeded && mayVoteFor(state, sender) && isUpToDate(state, message)
  const term = granted ? message.term : state.currentTerm
  send(state, effects, from, { kind: 'preVoteResponse', term, preVoteRound: message.preVoteRound, granted })
}

export function onPreVoteResponse(
  state: RaftState,
  { from, voter }: Sender,
  message: PreVoteResponse,
  effects: Effect[],
): void {
  const { role } = state
  if (role.kind !== 'preCandidate' || !message.granted || !isFromVoter(state, from, voter)) return
  // Answers to an earlier pre-vote round or term are void: grants of several rounds must not add up (B45).
  if (message.preVoteRound !== role.preVoteRound || message.term !== nextTerm(state)) return
  role.grantedBy.add(from)
  countPreVotes(state, effects)
}

/** `message` is of the current term: step.ts enters a later term first, or ignores the request. */
export function onRequestVote(state: RaftState, sender: Sender, message: RequestVote, effects: Effect[]): void {
  const { from } = sender
  const isFree = state.votedFor === null && state.leaderOfTerm === null
  const granted = (state.votedFor === from || isFree) && mayVoteFor(state, sender) && isUpToDate(state, message)
  if (granted && state.votedFor === null) {
    state.votedFor = from
    persistHardState(state, effects)
    awaitLeader(state)
  }
  send(state, effects, from, { kind: 'requestVoteResponse', term: state.currentTerm, granted })
}

export function onRequestVoteResponse(
  state: RaftState,
  { from, voter }: Sender,
  message: RequestVoteResponse,
  effects: Effect[],
): void {
  const { role } = state
  if (role.kind !== 'candidate' || !isFromVoter(state, from, voter)) return
  if (message.granted) {
    role.grantedBy.add(from)
    countVotes(state, effects)
  } else {
    // Somebody else campaigns, or has a better log. With the leader gone there is no reason to wait for the whole timeout.
    role.electionDeadline = Math.min(role.electionDeadline, state.now + drawRetryPause(state, role.retryFastUntil))
  }
}

/** A write completed, perhaps the one with our vote for ourselves. */
export function onVoteStored(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'candidate' || state.durability.doneWrite < role.voteWrite || role.grantedBy.has(state.self)) return
  role.grantedBy.add(state.self)
  // The requests leave only now, so the timeout for their answers starts now.
  role.electionDeadline = state.now + drawElectionTimeout(state)
  countVotes(state, effects)
}

/** Stickiness: while we hear a leader, nobody needs another one. A leader hears itself. */
export function hearsLeader(state: RaftState): boolean {
  const { role } = state
  if (role.kind === 'leader') return true
  if (role.kind !== 'follower' || role.leader === null) return false
  return state.now - role.leaderHeardAt < state.options.electionTimeoutMinMs
}

/** Check-quorum: a leader out of contact with a majority for an election timeout steps down (thesis §6.2). */
export function checkQuorum(state: RaftState, leader: Leader, effects: Effect[]): void {
  const contactAt = reachedByVoters(state, leader, 'contactAt', state.now)
  if (state.now - contactAt <= state.options.electionTimeoutMaxMs) return
  stepDown(state, leader, effects)
}

/**
 * A new disk does not know the votes of the one it replaces and could vote twice, so only the current disk votes (H28).
 * Of the candidate we ask only that it says it is a voter itself, because our log may not have the entry that names its
 * current disk yet. A candidate that was replaced without knowing it lacks an entry that a majority has, and cannot
 * win.
 */
function mayVoteFor(state: RaftState, { voter }: Sender): boolean {
  return isVoter(state) && voter !== null
}

/** §5.4.1: the log with the later last term is more up to date; of equal terms, the longer log. */
function isUpToDate(state: RaftState, theirs: { lastLogIndex: Index; lastLogTerm: Term }): boolean {
  const ours = lastTerm(state.log)
  if (theirs.lastLogTerm !== ours) return theirs.lastLogTerm > ours
  return theirs.lastLogIndex >= state.log.lastIndex
}

function countPreVotes(state: RaftState, effects: Effect[]): void {
  const { role } = state
  assert(role.kind === 'preCandidate', 'only a pre-candidate counts pre-votes')
  if (isQuorum(state, role.grantedBy)) campaign(state, false, effects)
}

function countVotes(state: RaftState, effects: Effect[]): void {
  const { role } = state
  assert(role.kind === 'candidate', 'only a candidate counts votes')
  if (isQuorum(state, role.grantedBy)) becomeLeader(state, effects)
}

function nextTerm(state: RaftState): Term {
  return asTerm(state.currentTerm + 1)
}

function broadcast(state: RaftState, effects: Effect[], message: Message): void {
  for (const member of state.voters) if (member !== state.self) send(state, effects, member, message)
}
