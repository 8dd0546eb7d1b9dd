// What the shell must do. It carries out the effects of a step in their order, and may collect those of a whole turn.
//
// Durability is data: a `send` names the write it must wait for. The shell keeps writes in order, may merge waiting
// writes into one, and reports completion with `persisted`. A failed write stops the process (DESIGN 3).
import type { DiskId, Index, WriteNumber, NodeId, Term } from '../base/ids.ts'
import type { Entry, HardState, SnapshotMeta } from './entry.ts'
import type { Message, VoterProof } from './message.ts'

export type Effect =
  | Persist
  | Send
  | Apply
  | ReadReady
  | RefuseProposal
  | RefuseRead
  | RefuseTransfer
  | LoadEntries
  | RoleChanged
  | SendSnapshot
  | InstallSnapshot
  | IgnoreSnapshot
  | StoreVoterSince
  | RefuseReplacement
  | RefuseChange

/** One atomic write: first the truncation, then the entries. Write numbers only grow. */
export interface Persist {
  readonly kind: 'persist'
  readonly writeNumber: WriteNumber
  readonly hardState: HardState | null
  readonly truncateFrom: Index | null
  /** They always reach the end of the current log. */
  readonly entries: readonly Entry[]
  /** From now on the log begins after this entry, which is already durable. */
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

/** Committed entries, each handed out once, in order, without gaps. */
export interface Apply {
  readonly kind: 'apply'
  readonly entries: readonly Entry[]
}

/** Any member that has applied `index` may answer the read. */
export interface ReadReady {
  readonly kind: 'readReady'
  readonly id: number
  readonly index: Index
}

/** The proposal of this step was not appended and never will be. */
export interface RefuseProposal {
  readonly kind: 'refuseProposal'
  readonly reason: 'notLeader' | 'transferring' | 'overloaded'
}

/** There is no leader to answer this read: ask again when there is one. */
export interface RefuseRead {
  readonly kind: 'refuseRead'
  readonly id: number
}

export interface RefuseTransfer {
  readonly kind: 'refuseTransfer'
  readonly reason: 'notLeader' | 'unknownMember' | 'alreadyTransferring' | 'timedOut'
}

/** Read the durable entries `from..to`, or a prefix of about `bytesMax`, from disk and answer with `entriesLoaded`. */
export interface LoadEntries {
  readonly kind: 'loadEntries'
  readonly load: number
  readonly from: Index
  readonly to: Index
  readonly bytesMax: number
}

/** Role, term or leader changed in this step. Also answers a transfer to the member that already leads. */
export interface RoleChanged {
  readonly kind: 'roleChanged'
  readonly role: 'follower' | 'preCandidate' | 'candidate' | 'leader'
  readonly term: Term
  readonly leader: NodeId | null
}

/** `to` needs entries that our log no longer has. A snapshot already under way to it is void. Answered by `snapshotEnded`. */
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
  /** The log holds the entry at its index, so later entries stay. Otherwise the whole log goes. */
  readonly keepsTail: boolean
}

/** We have everything in the snapshot already, or we lead. */
export interface IgnoreSnapshot {
  readonly kind: 'ignoreSnapshot'
  readonly snapshot: SnapshotMeta
}

/** A durable, committed entry makes our disk a voter: store its index, then answer with `voterSinceStored`. */
export interface StoreVoterSince {
  readonly kind: 'storeVoterSince'
  readonly diskId: DiskId
  /** The entry that names our disk, or a later one. */
  readonly since: Index
}

/** The replacement requested in this step was not appended and never will be. */
export interface RefuseReplacement {
  readonly kind: 'refuseReplacement'
  readonly member: NodeId
  readonly diskId: DiskId
  readonly reason: 'notLeader' | 'transferring' | 'unknownMember' | 'takingOver' | 'underWay' | 'alreadyCurrent'
}

/** The change of members requested in this step was not appended and never will be. */
export interface RefuseChange {
  readonly kind: 'refuseChange'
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
