// The Raft state of one member: the state of Figure 2, plus what each role adds. It is a plain mutable object that only
// `step` may change. The behavior is in the other files of this directory.
import type { DiskId, Index, WriteNumber, NodeId, Term } from '../base/ids.ts'
import type { LeaderClock } from './cluster-time.ts'
import type { Configuration } from './entry.ts'
import type { Log } from './log.ts'
import type { VoterProof } from './message.ts'
import type { RaftOptions } from './options.ts'
import type { Progress } from './progress.ts'
import type { Rounds } from './rounds.ts'

export interface RaftState {
  readonly self: NodeId
  readonly options: RaftOptions
  /** Seeded generator of numbers in [0, 1), for election timeouts only. */
  readonly random: () => number
  /** `now` of the newest input. */
  now: number

  // Figure 2, persistent state. `durability` tracks how much of it is on disk.
  currentTerm: Term
  votedFor: NodeId | null
  readonly log: Log
  readonly durability: Durability

  // Figure 2, volatile state. Leader-only state is in the role.
  commitIndex: Index
  /** The last entry emitted in an `apply` effect: the paper's `lastApplied`. */
  appliedIndex: Index
  role: Role

  /** The leader of `currentTerm`, if known. Kept after we stop following it, as a term has only one leader (B41). */
  leaderOfTerm: NodeId | null
  /** Newest heartbeat round seen in `currentTerm`. Replays of older rounds do not count as contact (B54). */
  lastHeartbeatRound: number
  /** Number of our newest request for pre-votes. */
  preVoteRound: number

  // Entries that are being read back from disk (entry-loading.ts).
  nextLoad: number
  /** The pending loads, and the first index of each. */
  readonly loads: Map<number, Index>
  /** The load whose entries are to be applied; null if there is none. */
  applyLoad: number | null

  // Membership (configuration.ts). `updateMembers` derives the other fields from `startConfiguration` and the log.
  /** The configuration at the start of the log, or at a later checkpoint. */
  startConfiguration: Configuration
  /** The configuration at the end of the log. It excludes us before we are added and after we are removed. */
  configuration: Configuration
  /** IDs of all members, and of the voters among them, in ascending order. */
  members: readonly NodeId[]
  voters: readonly NodeId[]

  // Whether our disk may vote (voter-disks.ts).
  /** Our own disk. */
  readonly diskId: DiskId
  /** Stored index of the entry that made our disk a voter. 0 for an initial member; null if not confirmed yet. */
  voterSince: Index | null
  /** The value of `voterSince` that is being written; null if no such write is in flight. */
  storingVoterSince: Index | null
  /** Goes with every message that we send; null while we are not a voter. Kept up to date by `updateMembers`. */
  voterProof: VoterProof | null
  /** False if our state machine was lost. Then we neither apply nor campaign until a snapshot is installed. */
  hasState: boolean
}

/** Which writes are on disk (durability.ts). */
export interface Durability {
  lastWrite: WriteNumber
  doneWrite: WriteNumber
  /** The newest write that outgoing messages must wait for. */
  awaitedWrite: WriteNumber
  /** The log on disk equals the log in memory up to this index. */
  durableIndex: Index
  /** The last write of each range of entries above `durableIndex`, ascending in both fields. */
  readonly unsynced: WrittenSpan[]
  /** Writes in flight, oldest first. */
  readonly inFlight: { readonly writeNumber: WriteNumber; readonly since: number }[]
}

/** The entries from `firstIndex` up to the next span, or to the end of the log, were last written by `writeNumber`. */
interface WrittenSpan {
  readonly firstIndex: Index
  readonly writeNumber: WriteNumber
}

export type Role = Follower | PreCandidate | Candidate | Leader

export interface Follower {
  readonly kind: 'follower'
  /** Null if no leader is known in this term, or if it is known to be dead. */
  leader: NodeId | null
  /** When the newest heartbeat round of `leader` arrived. */
  leaderHeardAt: number
  /** When to ask for pre-votes. */
  electionDeadline: number
  /** Until this time, pre-vote rounds are retried quickly, because the leader is known to be dead. */
  retryFastUntil: number
  /** Our log matches the leader's up to this index, durable or not. */
  verifiedIndex: Index
  /** The highest index that we have acknowledged to the leader as durable. */
  acknowledgedIndex: Index
  /** Greatest commit index that the leader has told us; our log may not reach it yet. */
  leaderCommit: Index
}

export interface PreCandidate {
  readonly kind: 'preCandidate'
  readonly preVoteRound: number
  readonly grantedBy: Set<NodeId>
  /** The votes of our timed-out campaign in the current term, which late votes may complete; null without one. */
  readonly votes: Set<NodeId> | null
  /** Whether we have given up a round for a rival since we became a pre-candidate. */
  readonly hasYielded: boolean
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
  /** Replication progress of every other member. */
  readonly progress: Map<NodeId, Progress>
  readonly clock: LeaderClock
  readonly rounds: Rounds
  readonly reads: LeaderReads
  transfer: Transfer | null
  heartbeatDueAt: number
  /** The fittest voter to lead next, and whether it would be clearly faster, according to the shell. */
  successor: NodeId | null
  isSlow: boolean
  /** When a slow leader may next offer leadership. */
  nextOfferAt: number
  /** Bytes of entries of this term that are not committed. */
  uncommittedBytes: number
}

export interface LeaderReads {
  /** Reads that are not assigned to a heartbeat round yet. */
  readonly waiting: ReadRequest[]
  /** Reads waiting for a round that began after they arrived, in one batch for each round, oldest first. */
  readonly confirming: { readonly round: number; readonly index: Index; readonly requests: readonly ReadRequest[] }[]
}

interface ReadRequest {
  /** The member that asked, possibly ourselves. */
  readonly from: NodeId
  readonly id: number
}

/** A leadership transfer in progress (transfer.ts). */
export interface Transfer {
  readonly to: NodeId
  /** False if the leader started the transfer itself, because it is slow or was removed. */
  readonly isRequested: boolean
  /** When the leader gives up. */
  deadline: number
  isTimeoutNowSent: boolean
}
