// The inputs of the Raft core. Every input carries `now`, the caller's monotonic clock in milliseconds. The caller
// reads the clock after receiving the event, so that an entry's timestamp is never older than its commands (DESIGN 4).
import type { DiskId, Index, WriteNumber, NodeId, Term } from '../base/ids.ts'
import type { CheckpointRequest, Entry, SnapshotMeta, VersionRaised } from './entry.ts'
import type { Message, VoterProof } from './message.ts'

export type Input = { readonly now: number } & (
  | Tick
  | Received
  | Propose
  | Read
  | CommitAwaited
  | Persisted
  | PeerConnected
  | PeerGone
  | EntriesLoaded
  | TransferLeadership
  | SuccessorChosen
  | TrimLog
  | SnapshotReceived
  | SnapshotEnded
  | ReplaceMember
  | ChangeMembers
  | VoterSinceStored
)

/**
 * Ends a turn, after all pending events were passed as inputs. Fires timers, then sends whatever is due, so that one
 * append batches many inputs. A leader gets a tick at least every 100 ms.
 */
export interface Tick {
  readonly kind: 'tick'
}

export interface Received {
  readonly kind: 'message'
  readonly from: NodeId
  /** Proves that the sender is a voter; null while it is not. */
  readonly voter: VoterProof | null
  readonly message: Message
}

/** Appends one entry, or results in `rejectProposal`. */
export interface Propose {
  readonly kind: 'propose'
  readonly payload: Uint8Array
  readonly note: CheckpointRequest | VersionRaised | null
  /** May use the reserve that is closed to ordinary proposals (DESIGN 3: renewals, releases, expiry, ...). */
  readonly exempt: boolean
}

/**
 * Requests a linearizable read; `id` is unique across all process epochs of this node. Results in `readReady` or
 * `rejectRead`. There may be no result if the leader is lost, or two if its response is duplicated.
 */
export interface Read {
  readonly kind: 'read'
  readonly id: number
}

/** A client of the member `by` is waiting for the entry at `index`, so notify that member as soon as it commits. */
export interface CommitAwaited {
  readonly kind: 'commitAwaited'
  readonly by: NodeId
  readonly index: Index
}

/** The write `writeNumber`, and every write before it, is durable. */
export interface Persisted {
  readonly kind: 'persisted'
  readonly writeNumber: WriteNumber
}

/** The connection to `peer` was reestablished. Messages sent on the previous connection may be lost. */
export interface PeerConnected {
  readonly kind: 'peerConnected'
  readonly peer: NodeId
  /** The peer's process or disk has changed, so entries that it acknowledged may be gone. */
  readonly restarted: boolean
}

/**
 * The known process of `peer` is certainly dead: a connection was refused, or a process with a later epoch responded.
 */
export interface PeerGone {
  readonly kind: 'peerGone'
  readonly peer: NodeId
}

/**
 * The result of the `loadEntries` effect with this number: at least one durable entry, starting at its `from`. If a
 * read fails after its load was removed from `state.loads`, the disk is not damaged: a snapshot replaced those entries.
 */
export interface EntriesLoaded {
  readonly kind: 'entriesLoaded'
  readonly load: number
  readonly entries: readonly Entry[]
}

/** Transfers leadership to `to`, or to the best successor. Results in `roleChanged` or `rejectTransfer`. */
export interface TransferLeadership {
  readonly kind: 'transferLeadership'
  readonly to: NodeId | null
}

/** The shell considers `to` the fittest voter to lead after us. If it would lead clearly faster, we offer it leadership. */
export interface SuccessorChosen {
  readonly kind: 'successorChosen'
  readonly to: NodeId | null
  readonly isFaster: boolean
}

/** A durable checkpoint covers the log up to `upTo`, and the shell no longer keeps those entries for slow followers. */
export interface TrimLog {
  readonly kind: 'trimLog'
  readonly upTo: Index
}

/** A received snapshot is on our disk and verified. Results in `installSnapshot` or `ignoreSnapshot`. */
export interface SnapshotReceived {
  readonly kind: 'snapshotReceived'
  readonly snapshot: SnapshotMeta
  /** The sender's term when the transfer began. The snapshot was committed in or before this term. */
  readonly senderTerm: Term
}

/** The result of `sendSnapshot`: `to` has installed a snapshot up to `index`, or none if `index` is null. */
export interface SnapshotEnded {
  readonly kind: 'snapshotEnded'
  readonly to: NodeId
  readonly index: Index | null
}

/** An operator asks to make `diskId` the disk of `member`. Appends an entry, or results in `rejectReplacement`. */
export interface ReplaceMember {
  readonly kind: 'replaceMember'
  readonly member: NodeId
  readonly diskId: DiskId
}

/** Appends a membership change, or results in `rejectChange`. */
export interface ChangeMembers {
  readonly kind: 'changeMembers'
  readonly change: MemberChange
  /** Addresses of the members that have none in the log yet. */
  readonly addresses: ReadonlyMap<NodeId, string>
}

/** A change names the member's disk, so that a delayed request cannot affect a later member with the same ID. */
export type MemberChange = { readonly member: NodeId; readonly diskId: DiskId } & (
  | { readonly kind: 'add'; readonly address: string }
  | { readonly kind: 'promote' }
  | { readonly kind: 'remove' }
  | { readonly kind: 'move'; readonly address: string }
)

/** Completes `storeVoterSince`: our disk now records which entry made it a voter. */
export interface VoterSinceStored {
  readonly kind: 'voterSinceStored'
}
