// The state of one member: Figure 2's state, and what each role adds to it. It is a plain mutable record with one
// owner. All behaviour is in the files beside this one, and `step` is the only way in.
import type { DiskId, Index, WriteNumber, NodeId, Term } from '../base/ids.ts'
import type { LeaderClock } from './cluster-time.ts'
import type { Durability } from './durability.ts'
import type { Configuration } from './entry.ts'
import type { Log } from './log.ts'
import type { VoterProof } from './message.ts'
import type { RaftOptions } from './options.ts'
import type { Progress } from './progress.ts'
import type { LeaderReads } from './reads.ts'
import type { Rounds } from './rounds.ts'
import type { Transfer } from './transfer.ts'

export interface RaftState {
  readonly self: NodeId
  readonly options: RaftOptions
  /** Seeded generator of numbers in [0, 1), for election timeouts only. */
  readonly random: () => number
  /** `now` of the newest input. */
  now: number

  // Figure 2, persistent state. `durability` knows how much of it is on disk already.
  currentTerm: Term
  votedFor: NodeId | null
  readonly log: Log
  readonly durability: Durability

  // Figure 2, volatile state. What only leaders have is in the role.
  commitIndex: Index
  /** The last entry handed out by an `apply` effect: the paper's `lastApplied`. */
  appliedIndex: Index
  role: Role

  /** Who leads or has led `currentTerm`, if we know. A role forgets its leader; a term never gets another (B41). */
  leaderOfTerm: NodeId | null
  /** Newest heartbeat round heard of in `currentTerm`: a replay of an older one proves nothing (B54). */
  lastHeartbeatRound: number
  /** Number of our newest request for pre-votes. */
  preVoteRound: number

  // Entries that are being read back from disk (old-entries.ts).
  nextLoad: number
  /** The unanswered loads, and the index from which each reads. */
  readonly loads: Map<number, Index>
  /** The load whose entries are to be applied; null if there is none. */
  applyLoad: number | null

  // Who the members are (configuration.ts). `updateMembers` derives all but the first.
  /** The members where the log starts, or at a later checkpoint. */
  startConfiguration: Configuration
  /** The members where the log ends. We may be none of them: not yet, or no longer. */
  configuration: Configuration
  /** Their ids, and those of the ones that make majorities; ascending. */
  members: readonly NodeId[]
  voters: readonly NodeId[]

  // Which disk of each member is a voter (members.ts).
  /** Our own disk. */
  readonly diskId: DiskId
  /**
   * The entry that made our disk a voter, as stored on that disk. 0: it founded the cluster; null: it knows of none.
   */
  voterSince: Index | null
  /** What `voterSince` will be once it is stored; null if that is not under way. */
  storingVoterSince: Index | null
  /** Goes with every message that we send; null while we are not a voter. Kept up to date by `updateMembers`. */
  voterProof: VoterProof | null
  /** False: the records of our state are lost, so we neither apply nor campaign until a snapshot is installed. */
  hasState: boolean
}

export type Role = Follower | PreCandidate | Candidate | Leader

export interface Follower {
  readonly kind: 'follower'
  /** null: not known in this term, or known to be gone. */
  leader: NodeId | null
  /** When the newest heartbeat round of `leader` arrived. */
  leaderHeardAt: number
  /** When to ask for pre-votes. */
  electionDeadline: number
  /** Until then pre-vote rounds follow each other quickly, because the leader is known to be gone. */
  retryFastUntil: number
  /** Up to here our log equals the leader's, durable or not. */
  verifiedIndex: Index
  /** How much of that we have acknowledged as durable. */
  acknowledgedIndex: Index
  /** Greatest commit index that the leader has told us; our log may not reach it yet. */
  leaderCommit: Index
}

export interface PreCandidate {
  readonly kind: 'preCandidate'
  readonly preVoteRound: number
  readonly grantedBy: Set<NodeId>
  readonly electionDeadline: number
  readonly retryFastUntil: number
}

export interface Candidate {
  readonly kind: 'candidate'
  /** Our own vote is valid once this write is durable. */
  readonly voteWrite: WriteNumber
  readonly grantedBy: Set<NodeId>
  electionDeadline: number
  readonly retryFastUntil: number
}

export interface Leader {
  readonly kind: 'leader'
  /** Index of the no-op that began the term. */
  readonly termStart: Index
  /** Of every other member. */
  readonly progress: Map<NodeId, Progress>
  readonly clock: LeaderClock
  readonly rounds: Rounds
  readonly reads: LeaderReads
  transfer: Transfer | null
  heartbeatDueAt: number
  /** When leadership may next be offered because of a slow disk. */
  nextOfferAt: number
  /** Bytes of entries of this term that are not committed. */
  uncommittedBytes: number
}
