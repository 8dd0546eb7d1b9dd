// What members tell each other. `term` is the sender's current term, except in a PreVote and in the answer that grants
// it, where it is the term in which the sender of the PreVote would campaign (thesis §9.6).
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

/** What a voter sends with every message to show that it is one (members.ts). */
export interface VoterProof {
  readonly disk: DiskId
  /** The sender knows that its disk is a voter after the entries up to here, and that they are committed. */
  readonly since: Index
}

export interface PreVote {
  readonly kind: 'preVote'
  readonly term: Term
  /** Answers to an earlier round of the sender are void. */
  readonly preVoteRound: number
  readonly lastLogIndex: Index
  readonly lastLogTerm: Term
}

export interface PreVoteResponse {
  readonly kind: 'preVoteResponse'
  /** The term asked for if granted, else the current term of the member that refuses. */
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
  /** Number of the leader's last heartbeat round; the answer repeats it (thesis §6.4). */
  readonly round: number
}

export type AppendEntriesResponse = AppendAccepted | AppendRejected

export interface AppendAccepted {
  readonly kind: 'appendAccepted'
  readonly term: Term
  readonly round: number
  /** Up to here the sender's *durable* log equals the leader's. */
  readonly matchIndex: Index
}

export interface AppendRejected {
  readonly kind: 'appendRejected'
  readonly term: Term
  readonly round: number
  /** The `prevLogIndex` that did not match, so that the leader recognises the answer to an older probe. */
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
  /** null: the sender does not lead, ask again. */
  readonly index: Index | null
}

export type MessageKind = Message['kind']

/** Who sent a message, and which disk makes it a voter; null while it is none (members.ts). */
export interface Sender {
  readonly from: NodeId
  readonly voter: VoterProof | null
}
