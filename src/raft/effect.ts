// The outputs of the Raft core: I/O that the shell (src/node) performs in order. It may batch the effects of a whole
// turn.
//
// A `send` names the write that it must wait for. The shell keeps writes in order, may merge queued writes into one,
// and reports completion with `persisted`. A failed write stops the process (DESIGN 3).
import type { DiskId, Index, WriteNumber, NodeId, Term } from '../base/ids.ts'
import type { Entry, HardState, SnapshotMeta } from './entry.ts'
import type { Message, VoterProof } from './message.ts'

export type Effect =
  | Persist
  | Send
  | Apply
  | ReadReady
  | RejectProposal
  | RejectRead
  | RejectTransfer
  | LoadEntries
  | RoleChanged
  | SendSnapshot
  | InstallSnapshot
  | IgnoreSnapshot
  | StoreVoterSince
  | RejectReplacement
  | RejectChange

/** One atomic write: first the truncation, then the entries. Write numbers only increase. */
export interface Persist {
  readonly kind: 'persist'
  readonly writeNumber: WriteNumber
  readonly hardState: HardState | null
  readonly truncateFrom: Index | null
  /** These entries always extend to the end of the current log. */
  readonly entries: readonly Entry[]
  /** If set, the log now starts after this entry, which is already durable. */
  readonly trimTo: Index | null
}

export interface Send {
  readonly kind: 'send'
  readonly to: NodeId
  /** Proves to the receiver that we are a voter; null while we are not. */
  readonly voter: VoterProof | null
  readonly message: Message
  /** The write that must be durable first; null: send at once. */
  readonly after: WriteNumber | null
}

/** Committed entries for the state machine. Each is emitted once, in order, without gaps. */
export interface Apply {
  readonly kind: 'apply'
  readonly entries: readonly Entry[]
}

/** Any member that has applied `index` may serve the read. */
export interface ReadReady {
  readonly kind: 'readReady'
  readonly id: number
  readonly index: Index
}

/** The proposal of this step was not appended and never will be. */
export interface RejectProposal {
  readonly kind: 'rejectProposal'
  readonly reason: 'notLeader' | 'transferring' | 'overloaded'
}

/** No leader is available for this read. The caller retries when there is one. */
export interface RejectRead {
  readonly kind: 'rejectRead'
  readonly id: number
}

export interface RejectTransfer {
  readonly kind: 'rejectTransfer'
  readonly reason: 'notLeader' | 'unknownMember' | 'alreadyTransferring' | 'timedOut'
}

/** Read the durable entries `from..to`, or a prefix of about `bytesMax`, from disk and respond with `entriesLoaded`. */
export interface LoadEntries {
  readonly kind: 'loadEntries'
  readonly load: number
  readonly from: Index
  readonly to: Index
  readonly bytesMax: number
}

/** Role, term or leader changed in this step. Also emitted for a transfer to the member that already leads. */
export interface RoleChanged {
  readonly kind: 'roleChanged'
  readonly role: 'follower' | 'preCandidate' | 'candidate' | 'leader'
  readonly term: Term
  readonly leader: NodeId | null
}

/**
 * Send a snapshot to `to`, which needs trimmed entries. Supersedes any transfer to it. Respond with `snapshotEnded`.
 */
export interface SendSnapshot {
  readonly kind: 'sendSnapshot'
  readonly to: NodeId
}

/**
 * The snapshot replaces our state at once, and our log up to its index with the write `writeNumber`. Like any other
 * write, no part of it may reach the disk before the writes requested earlier.
 */
export interface InstallSnapshot {
  readonly kind: 'installSnapshot'
  readonly writeNumber: WriteNumber
  readonly snapshot: SnapshotMeta
  /** True: the log has the snapshot's last entry, so later entries are kept. False: the whole log is discarded. */
  readonly keepsTail: boolean
}

/** Discard the received snapshot: we already have its contents, or we are the leader. */
export interface IgnoreSnapshot {
  readonly kind: 'ignoreSnapshot'
  readonly snapshot: SnapshotMeta
}

/** A durable, committed entry makes our disk a voter. Store its index, then respond with `voterSinceStored`. */
export interface StoreVoterSince {
  readonly kind: 'storeVoterSince'
  readonly diskId: DiskId
  /** The entry that names our disk, or a later one. */
  readonly since: Index
}

/** The replacement requested in this step was not appended and never will be. */
export interface RejectReplacement {
  readonly kind: 'rejectReplacement'
  readonly member: NodeId
  readonly diskId: DiskId
  readonly reason: 'notLeader' | 'transferring' | 'unknownMember' | 'takingOver' | 'underWay' | 'alreadyCurrent'
}

/** The membership change requested in this step was not appended and never will be. */
export interface RejectChange {
  readonly kind: 'rejectChange'
  readonly reason:
    | 'notLeader'
    | 'transferring'
    | 'takingOver'
    | 'underWay'
    | 'unknownMember'
    | 'alreadyMember'
    | 'tooMany'
    | 'lastVoter'
    | 'notCaughtUp'
}
