// The transitions between roles (Figure 4). Role-specific state lives in the role object and is discarded with it.
// Term, vote, log and commit index outlive the role and are kept outside.
import { asIndex, asTerm } from '../base/ids.ts'
import type { NodeId, Term } from '../base/ids.ts'
import { startClock } from './cluster-time.ts'
import { persistHardState } from './durability.ts'
import type { Effect } from './effect.ts'
import { createProgress } from './progress.ts'
import { appendOwn } from './propose.ts'
import { createReads, rejectReads } from './reads.ts'
import { createRounds } from './rounds.ts'
import type { Follower, Leader, RaftState, Role } from './state.ts'

/** Draws a new random duration on every call, so that the members' timers drift apart (§5.2). */
export function drawBetween(random: () => number, minMs: number, maxMs: number): number {
  return minMs + random() * (maxMs - minMs)
}

export function drawElectionTimeout({ random, options }: Pick<RaftState, 'random' | 'options'>): number {
  return drawBetween(random, options.electionTimeoutMinMs, options.electionTimeoutMaxMs)
}

/**
 * The delay after a pre-vote round or a rejected campaign. It is short while the leader is known to be dead, because
 * peers may notice that slightly later (H33).
 */
export function drawRetryPause(state: RaftState, retryFastUntil: number): number {
  return state.now < retryFastUntil ? drawBetween(state.random, 50, 100) : drawElectionTimeout(state)
}

/** Enters a later term, with no vote given and no leader known (§5.1). */
export function enterTerm(state: RaftState, term: Term, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'leader') rejectReads(state, role.reads, effects)
  state.currentTerm = term
  state.votedFor = null
  state.leaderOfTerm = null
  state.lastHeartbeatRound = -1
  persistHardState(state, effects)
  // A higher term alone does not reset the election timer.
  state.role = followerOf(null, role.kind === 'leader' ? state.now + drawElectionTimeout(state) : role.electionDeadline)
}

/**
 * Steps down within the term, as a leader without a quorum does. Its vote stays, because a member votes once in a term
 * (B06).
 */
export function stepDown(state: RaftState, leader: Leader, effects: Effect[]): void {
  rejectReads(state, leader.reads, effects)
  state.role = followerOf(null, state.now + drawElectionTimeout(state))
}

export function becomeFollower(state: RaftState, leader: NodeId): Follower {
  const follower = followerOf(leader, state.now + drawElectionTimeout(state))
  follower.leaderHeardAt = state.now
  state.leaderOfTerm = leader
  state.role = follower
  return follower
}

/** Abandons our pre-vote round or campaign, and waits a full election timeout for a leader. */
export function awaitLeader(state: RaftState): void {
  state.role = followerOf(null, state.now + drawElectionTimeout(state))
}

export function followerOf(leader: NodeId | null, electionDeadline: number): Follower {
  return {
    kind: 'follower',
    leader,
    leaderHeardAt: -Infinity,
    electionDeadline,
    retryFastUntil: -Infinity,
    verifiedIndex: asIndex(0),
    acknowledgedIndex: asIndex(0),
    leaderCommit: asIndex(0),
  }
}

/** Starts a pre-vote round, which changes neither term nor vote (thesis §9.6). Returns the round's number. */
export function becomePreCandidate(state: RaftState, retryFastUntil: number): number {
  const electionDeadline = state.now + drawRetryPause(state, retryFastUntil)
  const preVoteRound = ++state.preVoteRound
  const { role } = state
  state.role = {
    kind: 'preCandidate',
    preVoteRound,
    grantedBy: new Set([state.self]),
    votes: votesOf(role),
    hasYielded: role.kind === 'preCandidate' && role.hasYielded,
    electionDeadline,
    retryFastUntil,
  }
  return preVoteRound
}

/** The votes that we have received in the current term; null unless we campaigned in it and may still win. */
export function votesOf(role: Role): Set<NodeId> | null {
  if (role.kind === 'candidate') return role.grantedBy
  return role.kind === 'preCandidate' ? role.votes : null
}

/** Begins a new term with a vote for ourselves, which is valid once `voteWrite` is durable. */
export function becomeCandidate(state: RaftState, retryFastUntil: number, effects: Effect[]): void {
  state.currentTerm = asTerm(state.currentTerm + 1)
  state.votedFor = state.self
  state.leaderOfTerm = null
  state.lastHeartbeatRound = -1
  const voteWrite = persistHardState(state, effects)
  const electionDeadline = state.now + drawElectionTimeout(state)
  state.role = { kind: 'candidate', voteWrite, grantedBy: new Set(), electionDeadline, retryFastUntil }
}

/** Becomes leader and appends a no-op, because only an entry of our term can commit earlier entries (§5.4.2, §8). */
export function becomeLeader(state: RaftState, effects: Effect[]): void {
  const others = state.members.filter((member) => member !== state.self)
  const leader: Leader = {
    kind: 'leader',
    termStart: asIndex(state.log.lastIndex + 1),
    progress: new Map(others.map((member) => [member, createProgress(state.log.lastIndex, state.now)])),
    clock: startClock(state.log.lastTime, state.now),
    rounds: createRounds(),
    reads: createReads(),
    transfer: null,
    heartbeatDueAt: state.now,
    successor: null,
    isSlow: false,
    nextOfferAt: -Infinity,
    uncommittedBytes: 0,
  }
  state.leaderOfTerm = state.self
  state.role = leader
  appendOwn(state, leader, { payload: new Uint8Array(0), note: null }, effects)
}
