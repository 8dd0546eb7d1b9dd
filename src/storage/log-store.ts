// The storage interface for the Raft log. At most one write is in flight, and a write is one atomic, synced batch. Any
// failure stops the process: nothing is retried or repaired (DESIGN 6).
import type { ChainHash, ClusterTime, ClusterVersion, DiskId, Index, NodeId, ProcessEpoch, Term } from '../base/ids.ts'
import type { Entry, EntryNote, HardState, LogStart } from '../raft/entry.ts'
import type { TermSpan } from '../raft/log.ts'

/** The identity of this disk. It is stored in the log database, so that identity and log can only be lost together. */
export interface LogMeta {
  readonly node: NodeId
  readonly diskId: DiskId
  /** The latest process epoch on this disk, stored before that process sends its first message. */
  readonly epoch: ProcessEpoch
  /** Whether every member is known to have stored the bootstrap record. */
  readonly bootstrapped: boolean
  /**
   * The entry that made this disk a voter. 0 for an initial member's disk; null for a replacement disk until it learns
   * that the replacement is committed.
   */
  readonly voterSince: Index | null
}

/** The last known state of a peer's disk, used to detect a peer that lost acknowledged data (DESIGN 6). */
export interface PeerHistory {
  readonly node: NodeId
  readonly diskId: DiskId
  /** The highest epoch seen. */
  readonly epoch: ProcessEpoch
  /**
   * The peer's latest acknowledgment: its process `ackEpoch` had the log of `ackTerm` on disk up to `ackIndex`. All 0
   * if there is none.
   */
  readonly ackTerm: Term
  readonly ackIndex: Index
  readonly ackEpoch: ProcessEpoch
}

/** Marks a snapshot install in progress. The log stores it before the snapshot's records are written. */
export interface InstallMarker {
  readonly index: Index
  readonly term: Term
  readonly time: ClusterTime
  readonly chain: ChainHash
  readonly generation: number
}

export interface NotedEntry {
  readonly index: Index
  readonly note: EntryNote
}

/** The verified content of the log store when it was opened. */
export interface StoredLog {
  /** Null only in an empty store. */
  readonly meta: LogMeta | null
  readonly hardState: HardState
  readonly start: LogStart
  /** `start.index + 1`. */
  readonly firstIndex: Index
  /** `start.index` if there is no entry. */
  readonly lastIndex: Index
  /** Time of the last entry, or of the start if there is none. */
  readonly lastTime: ClusterTime
  readonly spans: readonly TermSpan[]
  /** The notes of all entries that have one, ascending. */
  readonly notes: readonly NotedEntry[]
  readonly installing: InstallMarker | null
  readonly peers: readonly PeerHistory[]
}

/** Describes how a completed snapshot install changes the log. */
export interface CompletedInstall {
  /** The new start of the log, which must equal the `installing` marker. */
  readonly start: InstallMarker
  /** True: the log has the snapshot's last entry and keeps later ones. False: the whole log is discarded. */
  readonly keepsTail: boolean
  /** The cluster version of the state in the snapshot. */
  readonly version: ClusterVersion
}

/** One atomic write, applied in this order: truncation, snapshot install, entries, trim. */
export interface LogBatch {
  readonly meta: LogMeta | null
  readonly hardState: HardState | null
  /** Entries from this index on are dropped. */
  readonly truncateFrom: Index | null
  /** Contiguous entries that follow the log's end after the truncation or install. */
  readonly entries: readonly Entry[]
  /**
   * From now on the log begins after this entry, which a checkpoint covers and which must be durable before this write.
   * Earlier entries can no longer be read and are deleted in the background.
   */
  readonly trimTo: Index | null
  /** Absent: unchanged; null: cleared. */
  readonly installing?: InstallMarker | null
  /** The second of the two writes of a snapshot install; clears `installing`. */
  readonly installed: CompletedInstall | null
  /** The complete list of peers if any has changed; otherwise null. */
  readonly peers: readonly PeerHistory[] | null
}

export interface LogStore {
  readonly stored: StoredLog
  /** Approximate size of the log's entries, including overhead. */
  readonly bytes: number
  /**
   * The highest cluster version that was ever in this log, from an entry or an installed snapshot. Truncation does not
   * lower it: which releases may open the log must not depend on which entries survive.
   */
  readonly version: ClusterVersion
  /** Calls `done` once, asynchronously, with null when the batch is durable. At most one write may be in flight. */
  write(batch: LogBatch, done: (error: Error | null) => void): void
  /**
   * Reads the durable entries `from..to`, inclusive. Returns at least one, and stops when their payloads exceed
   * `bytesMax`. Calls `done` once, asynchronously. A damaged or missing entry is a DamagedError.
   */
  read(
    range: { from: Index; to: Index; bytesMax: number },
    done: (error: Error | null, entries: readonly Entry[]) => void,
  ): void
  /** Reads the chain hash of a durable entry or of the log's start. On an error, `done` gets an empty hash. */
  chainAt(index: Index, done: (error: Error | null, chain: ChainHash) => void): void
  /** Waits for the write in flight, then releases the directory. */
  close(): Promise<void>
}

/**
 * The data on disk is corrupt or inconsistent, so the node must neither vote nor serve. The message says what to do.
 */
export class DamagedError extends Error {
  override readonly name: string = 'DamagedError'
  readonly code = 'damaged'
  /** What was found and where, without the advice. */
  readonly finding: string

  constructor({ finding, advice }: { finding: string; advice: string }, options?: ErrorOptions) {
    super(`${finding}. ${advice}`, options)
    this.finding = finding
  }
}
