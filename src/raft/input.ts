// What can happen to the core. Every input carries `now`, monotonic milliseconds of the caller's clock. The caller
// reads it after receiving whatever the input reports: a stamp must not be older than what it covers (DESIGN 4).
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
  | TrimLog
  | SnapshotReceived
  | SnapshotEnded
  | ReplaceMember
  | ChangeMembers
  | VoterSinceStored
)

/**
 * The end of a turn: everything that had arrived has been given as inputs. Acts on deadlines, then sends what the whole
 * turn made due, so that one append carries the result of many inputs. A leader gets one at least every 50 ms.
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

/** Appends one entry, or is answered with `refuseProposal`. */
export interface Propose {
  readonly kind: 'propose'
  readonly payload: Uint8Array
  readonly note: CheckpointRequest | VersionRaised | null
  /** May use the reserve that is closed to ordinary proposals (DESIGN 3: renewals, releases, expiry, ...). */
  readonly exempt: boolean
}

/**
 * Asks for a linearizable read; `id` is unique over all process epochs of this node. Answered by `readReady` or
 * `refuseRead`. There may be no answer if the leader that was asked is lost, and two if its answer is repeated.
 */
export interface Read {
  readonly kind: 'read'
  readonly id: number
}

/** Somebody at the member `by` is waiting for the entry at `index`: send it the commit index at once. */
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

/** Our connection to `peer` is new: whatever was sent over an older one may be lost. */
export interface PeerConnected {
  readonly kind: 'peerConnected'
  readonly peer: NodeId
  /** Its process or its disk has changed, so what it acknowledged may be gone. */
  readonly restarted: boolean
}

/**
 * The process of `peer` that we knew is certainly gone: it refused a connection, or a process of a later epoch
 * answered.
 */
export interface PeerGone {
  readonly kind: 'peerGone'
  readonly peer: NodeId
}

/**
 * Answers the `loadEntries` effect of that number: durable entries from its `from` on, at least one. A read that fails
 * after `state.loads` has forgotten it does not mean damage: an installed snapshot has replaced what it was reading.
 */
export interface EntriesLoaded {
  readonly kind: 'entriesLoaded'
  readonly load: number
  readonly entries: readonly Entry[]
}

/** Hands leadership to `to`, or to the most up-to-date member. Answered by `roleChanged` or `refuseTransfer`. */
export interface TransferLeadership {
  readonly kind: 'transferLeadership'
  readonly to: NodeId | null
}

/** A durable checkpoint covers the log up to `upTo`, and the shell no longer keeps those entries for slow followers. */
export interface TrimLog {
  readonly kind: 'trimLog'
  readonly upTo: Index
}

/** The records of a snapshot are on our disk, verified. Answered by `installSnapshot` or `ignoreSnapshot`. */
export interface SnapshotReceived {
  readonly kind: 'snapshotReceived'
  readonly snapshot: SnapshotMeta
  /** The sender's term when it began to send. What the snapshot holds was committed by then. */
  readonly senderTerm: Term
}

/** The answer to `sendSnapshot`: `to` has installed a snapshot up to `index`, or none. */
export interface SnapshotEnded {
  readonly kind: 'snapshotEnded'
  readonly to: NodeId
  readonly index: Index | null
}

/** An operator says that `member` has the disk `diskId` from now on. Refused with `refuseReplacement`. */
export interface ReplaceMember {
  readonly kind: 'replaceMember'
  readonly member: NodeId
  readonly diskId: DiskId
}

/** Appends a change of members, or is answered with `refuseChange`. */
export interface ChangeMembers {
  readonly kind: 'changeMembers'
  readonly change: MemberChange
  /** For members that have no address in the log yet. */
  readonly addresses: ReadonlyMap<NodeId, string>
}

/** It names the disk, so that a late request does not hit a later member of the same name. */
export type MemberChange = { readonly member: NodeId; readonly diskId: DiskId } & (
  | { readonly kind: 'add'; readonly address: string }
  | { readonly kind: 'promote' }
  | { readonly kind: 'remove' }
  | { readonly kind: 'move'; readonly address: string }
)

/** Answers `storeVoterSince`: our disk now records which entry made it a voter. */
export interface VoterSinceStored {
  readonly kind: 'voterSinceStored'
}
