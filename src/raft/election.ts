// Leader election (§5.2, §5.4.1): pre-votes, campaigns and votes, for both candidates and voters. Pre-vote,
// check-quorum and leader stickiness keep a leader in place while a majority hears from it (thesis §9.6, §6.2, §4.2.3).
import { assert } from '../base/assert.ts'
import { asTerm } from '../base/ids.ts'
import type { Index, NodeId, Term } from '../base/ids.ts'
import { isEligible } from './configuration.ts'
import { isHoldingMessages, persistHardState, send, oldestWriteAgeMs } from './durability.ts'
import type { Effect } from './effect.ts'
import { lastTerm } from './log.ts'
import { isFromVoter, isVoter } from './voter-disks.ts'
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
  votesOf,
} from './roles.ts'
import type { Leader, RaftState } from './state.ts'

/** A write that has taken this long makes a node unfit: it neither campaigns nor accepts a leadership transfer. */
export const slowWriteMs = 1000

/** Starts a pre-vote round if the election timer of a non-leader has expired. */
export function tickElection(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'leader' || state.now < role.electionDeadline) return
  // Vote requests are sent only once our own vote is on disk, so the campaign cannot time out before that.
  const isUnsent = role.kind === 'candidate' && !role.grantedBy.has(state.self)
  // A node with a slow disk does not campaign, because as leader it would slow down the cluster.
  if (!mayCampaign(state) || isUnsent || oldestWriteAgeMs(state) >= slowWriteMs) {
    state.role = { ...role, electionDeadline: state.now + drawElectionTimeout(state) }
    return
  }
  startPreVote(state, role.retryFastUntil, effects)
}

/** Whether we may campaign: we must be a voter and have an intact state machine. */
export function mayCampaign(state: RaftState): boolean {
  return isVoter(state) && state.hasState && isEligible(state)
}

/** If the leader's process is known to be dead, ends stickiness and shortens the election timeout (DESIGN 3). */
export function onPeerGone(state: RaftState, peer: NodeId): void {
  const { role } = state
  if (role.kind !== 'follower' || role.leader !== peer) return
  role.leader = null
  role.leaderHeardAt = -Infinity
  role.retryFastUntil = role.electionDeadline
  // All members notice the leader's death within milliseconds; the random delay avoids a split vote.
  role.electionDeadline = Math.min(role.electionDeadline, state.now + drawBetween(state.random, 10, 50))
}

/** Requests pre-votes. If the leader is known to be dead, it retries quickly, as peers may notice later (H33). */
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
 * Starts an election. Vote requests are sent once our own vote and all earlier entries are on disk; otherwise we could
 * vote twice after a crash (B01, B10).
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
 * Granting a pre-vote changes no term, vote or timer, so a member with a bad link cannot disrupt the cluster (B07,
 * B46).
 */
export function onPreVote(state: RaftState, sender: Sender, message: PreVote, effects: Effect[]): void {
  const { from } = sender
  const isNeeded = message.term > state.currentTerm && !hearsLeader(state)
  // A grant that waits behind our vote would depose the leader that the vote elects.
  const granted = !isHoldingMessages(state) && isNeeded && mayVoteFor(state, sender) && isUpToDate(state, message)
  if (granted) yieldToRival(state, from)
  const term = granted ? message.term : state.currentTerm
  send(state, effects, from, { kind: 'preVoteResponse', term, preVoteRound: message.preVoteRound, granted })
}

/**
 * Two members whose pre-vote rounds overlap would both campaign and split the vote, which on slow links happens in most
 * elections. So the one with the greater ID gives up its round. It does that only once, as the rival may be unable to win.
 */
function yieldToRival(state: RaftState, rival: NodeId): void {
  const { role } = state
  if (role.kind !== 'preCandidate' || role.hasYielded || rival > state.self) return
  state.role = { ...role, preVoteRound: ++state.preVoteRound, hasYielded: true }
}

export function onPreVoteResponse(
  state: RaftState,
  { from, voter }: Sender,
  message: PreVoteResponse,
  effects: Effect[],
): void {
  const { role } = state
  if (role.kind !== 'preCandidate' || !message.granted || !isFromVoter(state, from, voter)) return
  // Ignore responses from an earlier pre-vote round or term: grants of different rounds must not add up (B45).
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

/** A vote counts for as long as its term lasts, because a slow voter may need longer than any election timeout. */
export function onRequestVoteResponse(
  state: RaftState,
  { from, voter }: Sender,
  message: RequestVoteResponse,
  effects: Effect[],
): void {
  const { role } = state
  const votes = votesOf(role)
  if (votes === null || !isFromVoter(state, from, voter)) return
  if (message.granted) {
    votes.add(from)
    countVotes(state, effects)
  } else if (role.kind === 'candidate') {
    // Another member is campaigning or has a better log. If the leader is dead, retry before the full timeout.
    role.electionDeadline = Math.min(role.electionDeadline, state.now + drawRetryPause(state, role.retryFastUntil))
  }
}

/** Counts our vote for ourselves once its write is durable. */
export function onVoteStored(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'candidate' || state.durability.doneWrite < role.voteWrite || role.grantedBy.has(state.self)) return
  role.grantedBy.add(state.self)
  // The vote requests are sent only now, so restart the election timeout.
  role.electionDeadline = state.now + drawElectionTimeout(state)
  countVotes(state, effects)
}

/** Whether we heard from a leader recently, or are the leader. If so, we support no other candidate (stickiness). */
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
 * A new disk lacks the votes of the disk it replaces and could vote twice, so only a confirmed voter disk votes (H28).
 * The candidate only has to claim that it is a voter, because our log may lack the entry that names its current disk. A
 * candidate that was replaced without knowing it lacks an entry that a majority has, so it cannot win.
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
  const votes = votesOf(state.role)
  assert(votes !== null, 'only a member that has campaigned counts votes')
  if (isQuorum(state, votes)) becomeLeader(state, effects)
}

function nextTerm(state: RaftState): Term {
  return asTerm(state.currentTerm + 1)
}

function broadcast(state: RaftState, effects: Effect[], message: Message): void {
  for (const member of state.voters) if (member !== state.self) send(state, effects, member, message)
}
