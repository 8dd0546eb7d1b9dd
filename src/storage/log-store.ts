// The port to the disk that keeps the Raft log. At most one write is in flight, and a write is one atomic, synced
// batch. Any failure stops the process: nothing here is retried or repaired (DESIGN 6).
import type { ClusterTime, ClusterVersion, DiskId, Index, NodeId, ProcessEpoch, Term } from '../base/ids.ts'
import type { Entry, EntryNote, HardState, LogStart } from '../raft/entry.ts'
import type { TermSpan } from '../raft/log.ts'

/** Identifies a whole log up to one entry: SHA-256 over that entry and the hash before it, cut to 16 bytes, in hexadecimal. */
export type ChainHash = string

/** Whose disk this is. Kept in the log, so that neither is found without the other. */
export interface LogMeta {
  readonly node: NodeId
  readonly diskId: DiskId
  /** The newest epoch of its processes; stored before the first message of that process. */
  readonly epoch: ProcessEpoch
  /** Whether every member is known to have stored the founding record. */
  readonly founded: boolean
  /**
   * The entry that made this disk a voter. 0 on a disk that took part in the founding; null on one that replaced
   * another, until it learns that this is committed.
   */
  readonly voterSince: Index | null
}

/** What this disk knows about a peer's, so that we notice a peer that lost what it had confirmed (DESIGN 6). */
export interface PeerHistory {
  readonly node: NodeId
  readonly diskId: DiskId
  /** The highest epoch seen. */
  readonly epoch: ProcessEpoch
  /**
   * The newest acknowledgement: the process of `ackEpoch` had the log of `ackTerm` on disk up to `ackIndex`. All 0 if
   * there is none.
   */
  readonly ackTerm: Term
  readonly ackIndex: Index
  readonly ackEpoch: ProcessEpoch
}

/** A snapshot that is being installed. The log records this before the records are written under their generation. */
export interface Installing {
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

/** What the store found, and verified, when it was opened. */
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
  readonly installing: Installing | null
  readonly peers: readonly PeerHistory[]
}

/** The log as a snapshot leaves it. */
export interface Installed {
  /** The place after which the log begins from now on, as `installing` says. */
  readonly start: Installing
  /** Whether the log holds the entry (index, term) of the start and keeps those after it; otherwise all of it is dropped. */
  readonly keepsTail: boolean
  /** The cluster version of the state in the snapshot. */
  readonly version: ClusterVersion
}

/**
 * One atomic write. First comes the truncation, then the install, the entries and the trim, together with the other records.
 */
export interface LogBatch {
  readonly meta: LogMeta | null
  readonly hardState: HardState | null
  /** Entries from this index on are dropped. */
  readonly truncateFrom: Index | null
  /** Contiguous. The first follows what the truncation or the install leaves. */
  readonly entries: readonly Entry[]
  /**
   * From now on the log begins after this entry, which a checkpoint covers and which must be durable before this write.
   * Earlier entries can no longer be read and are deleted in the background.
   */
  readonly trimTo: Index | null
  /** Absent: unchanged; null: cleared. */
  readonly installing?: Installing | null
  /** The second of the two writes of an install; clears `installing`. */
  readonly installed: Installed | null
  /** All of them, if any has changed. */
  readonly peers: readonly PeerHistory[] | null
}

export interface LogStore {
  readonly stored: StoredLog
  /** About how many bytes the entries in the log take, payloads and overhead. */
  readonly bytes: number
  /**
   * The highest cluster version that was ever in this log, in a note or as that of an installed snapshot. It does not
   * go back when the entry is truncated: what a program may open must not depend on which entries happen to stay.
   */
  readonly version: ClusterVersion
  /** Calls `done` once, later, with null when the batch is durable. At most one write may be in flight. */
  write(batch: LogBatch, done: (error: Error | null) => void): void
  /**
   * Reads the entries `from..to`, both included, which must be durable. Stops early, but after at least one, when their
   * payloads exceed `bytesMax`. Calls `done` once, later. A damaged or missing entry is a DamagedError.
   */
  read(
    range: { from: Index; to: Index; bytesMax: number },
    done: (error: Error | null, entries: readonly Entry[]) => void,
  ): void
  /** The hash of a durable entry, or of the start. Calls `done` once, later; on an error the hash is empty. */
  chainAt(index: Index, done: (error: Error | null, chain: ChainHash) => void): void
  /** Waits for the write in flight, then frees the folder. */
  close(): Promise<void>
}

/** The disk contradicts itself, so the process must neither vote nor serve. The message says what to do. */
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
