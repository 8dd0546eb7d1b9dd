// The Raft messages between members. `term` is the sender's current term, except in a PreVote and in a response that
// grants it. There it is the term in which the pre-candidate would campaign (thesis §9.6).
import type { DiskId, Index, NodeId, Term } from '../base/ids.ts'
import type { Entry } from './entry.ts'

export type Message =
  | PreVote
  | PreVoteResponse
  | RequestVote
  | RequestVoteResponse
  | AppendEntries
  | AppendEntriesResponse
  | TimeoutNow
  | ReadIndex
  | ReadIndexResponse

/** Attached to every message from a voter, to show that its disk may vote (voter-disks.ts). */
export interface VoterProof {
  readonly disk: DiskId
  /** A committed index as of which the sender knows its disk to be a voter. */
  readonly since: Index
}

export interface PreVote {
  readonly kind: 'preVote'
  readonly term: Term
  /** Lets the sender ignore responses to its earlier pre-vote rounds. */
  readonly preVoteRound: number
  readonly lastLogIndex: Index
  readonly lastLogTerm: Term
}

export interface PreVoteResponse {
  readonly kind: 'preVoteResponse'
  /** The requested term if granted; otherwise the responder's current term. */
  readonly term: Term
  readonly preVoteRound: number
  readonly granted: boolean
}

export interface RequestVote {
  readonly kind: 'requestVote'
  readonly term: Term
  readonly lastLogIndex: Index
  readonly lastLogTerm: Term
  /** The leader asked for this campaign, so stickiness does not apply (thesis §3.10). */
  readonly transfer: boolean
}

export interface RequestVoteResponse {
  readonly kind: 'requestVoteResponse'
  readonly term: Term
  readonly granted: boolean
}

export interface AppendEntries {
  readonly kind: 'appendEntries'
  readonly term: Term
  readonly prevLogIndex: Index
  readonly prevLogTerm: Term
  readonly entries: readonly Entry[]
  readonly leaderCommit: Index
  /** Number of the leader's latest heartbeat round, which the response echoes (thesis §6.4). */
  readonly round: number
}

export type AppendEntriesResponse = AppendAccepted | AppendRejected

export interface AppendAccepted {
  readonly kind: 'appendAccepted'
  readonly term: Term
  readonly round: number
  /** The sender's *durable* log matches the leader's up to this index. */
  readonly matchIndex: Index
}

export interface AppendRejected {
  readonly kind: 'appendRejected'
  readonly term: Term
  /** A round of `term`, or 0 if the append was from an earlier term. */
  readonly round: number
  /** The `prevLogIndex` that did not match, so that the leader can recognize a response to an older probe. */
  readonly rejectedIndex: Index
  /** The sender's last entry at or below `rejectedIndex` that could match: its term is not above `prevLogTerm`. */
  readonly hintIndex: Index
  readonly hintTerm: Term
}

/** Campaign now (thesis §3.10). A member whose log does not reach `lastLogIndex` ignores this. */
export interface TimeoutNow {
  readonly kind: 'timeoutNow'
  readonly term: Term
  readonly lastLogIndex: Index
}

/** A follower asks for a read index. `id` is unique over all process epochs of the sender. */
export interface ReadIndex {
  readonly kind: 'readIndex'
  readonly term: Term
  readonly id: number
}

export interface ReadIndexResponse {
  readonly kind: 'readIndexResponse'
  readonly term: Term
  readonly id: number
  /** Null if the sender is not the leader; the read must be retried. */
  readonly index: Index | null
}

export type MessageKind = Message['kind']

/** The sender of a message and its voter proof, which is null for a non-voter (voter-disks.ts). */
export interface Sender {
  readonly from: NodeId
  readonly voter: VoterProof | null
}
