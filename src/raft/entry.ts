// The data that Raft persists: log entries and the hard state (Figure 2, "persistent state on all servers").
import type { ClusterTime, ClusterVersion, DiskId, Index, NodeId, Term } from '../base/ids.ts'

export interface Entry {
  readonly index: Index
  readonly term: Term
  /** Cluster time, stamped by the leader that created the entry; never less than that of the entry before. */
  readonly time: ClusterTime
  /** Opaque to raft. Empty in the no-op of a new leader and in entries that only advance time. */
  readonly payload: Uint8Array
  /** Most entries have no note. */
  readonly note?: EntryNote
}

/** Control data in an entry, addressed to the members rather than to the state machine. */
export type EntryNote = CheckpointRequest | MemberReplaced | MembersChanged | VersionRaised

/** Asks every member for a checkpoint of its state, to be taken when it has applied this entry. */
export interface CheckpointRequest {
  readonly kind: 'checkpoint'
}

/** Makes `diskId` the member's current disk. Votes and acknowledgments from its earlier disks no longer count. */
export interface MemberReplaced {
  readonly kind: 'memberReplaced'
  readonly member: NodeId
  readonly diskId: DiskId
}

/** Sets a new configuration (thesis §4.1), which differs from the previous one only in `member`. */
export interface MembersChanged {
  readonly kind: 'membersChanged'
  readonly change: 'add' | 'promote' | 'remove' | 'move'
  readonly member: NodeId
  readonly configuration: Configuration
}

/** All members, ascending by id. */
export type Configuration = readonly Member[]

export interface Member {
  readonly id: NodeId
  /** The member's current disk. */
  readonly diskId: DiskId
  /** Peer address, opaque to Raft. Null until the first membership change; until then it comes from flags. */
  readonly address: string | null
  /** A learner receives the log but counts toward no quorum (thesis §4.2.1). */
  readonly isLearner: boolean
}

/**
 * Upgrades the cluster version. This is a note rather than a command, because members store commands without decoding
 * them. A release that does not support the version cannot even store this entry, so it can neither help commit it nor
 * become leader afterward.
 */
export interface VersionRaised {
  readonly kind: 'versionRaised'
  readonly version: ClusterVersion
}

/** The position before the first entry of a log; all 0 if the log was never trimmed. */
export interface LogStart {
  readonly index: Index
  readonly term: Term
  readonly time: ClusterTime
}

/** A checkpoint as the core sees it: the state after applying the entry at `index`. */
export interface SnapshotMeta extends LogStart {
  /** The members after that entry. */
  readonly configuration: Configuration
}

export interface HardState {
  readonly currentTerm: Term
  readonly votedFor: NodeId | null
}
