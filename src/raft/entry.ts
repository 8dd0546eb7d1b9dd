// What the core keeps on disk: log entries and the hard state (Figure 2, "persistent state on all servers").
import type { ClusterTime, ClusterVersion, DiskId, Index, NodeId, Term } from '../base/ids.ts'

export interface Entry {
  readonly index: Index
  readonly term: Term
  /** Cluster time, stamped by the leader that created the entry; never less than that of the entry before. */
  readonly time: ClusterTime
  /** Opaque to raft. Empty in the no-op of a new leader and in entries that only advance time. */
  readonly payload: Uint8Array
  /** Most entries have none. */
  readonly note?: EntryNote
}

/** What an entry tells the members themselves, besides its payload. */
export type EntryNote = CheckpointRequest | MemberReplaced | MembersChanged | VersionRaised

/** Asks every member for a checkpoint of its state, to be taken when it has applied this entry. */
export interface CheckpointRequest {
  readonly kind: 'checkpoint'
}

/**
 * From this entry on, this is the current disk of the member. Votes and acknowledgements of its earlier disks are void.
 */
export interface MemberReplaced {
  readonly kind: 'memberReplaced'
  readonly member: NodeId
  readonly diskId: DiskId
}

/** From this entry on, these are the members (thesis §4.1). They differ from those before in `member` alone. */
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
  /** Its current disk. */
  readonly diskId: DiskId
  /** Where the others reach it; opaque to raft. Null until the members first change: so long, flags say it. */
  readonly address: string | null
  /** It gets the log, but is part of no majority (thesis §4.2.1). */
  readonly isLearner: boolean
}

/**
 * From this entry on the cluster has this version. It is a note and not a command, because commands are opaque to those
 * who store them: a program that does not know the version cannot even store this entry, so it neither helps to commit
 * it nor leads after it.
 */
export interface VersionRaised {
  readonly kind: 'versionRaised'
  readonly version: ClusterVersion
}

/** The place before the first entry of a log; all 0 if the log is complete. */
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
