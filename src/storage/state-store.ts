// The storage interface for state machine checkpoints (DESIGN 6). The live records are in memory. A checkpoint writes
// the changed ones as one atomic, synced batch. A snapshot from a peer writes all records under a new generation, next
// to the current one. The store treats records as opaque bytes.
//
// Unlike a damaged log, a damaged state is recoverable: the node wipes it and installs a snapshot.
import type { Checkpoint } from '../codec/checkpoint.ts'
import type { LoadedRecordBytes, RecordBytes } from '../codec/record.ts'
import { DamagedError } from './log-store.ts'

export interface StoredState {
  /** Increases with every installed snapshot. */
  readonly generation: number
  /** Null before the first checkpoint. */
  readonly checkpoint: Checkpoint | null
}

/** The two functions that the store needs to interpret records. Both are implemented in codec/record.ts. */
export interface RecordRules {
  /** A record's contribution to the digest, which is the sum of all record hashes modulo 2^48. */
  readonly hashRecord: (record: RecordBytes) => number
  /** The key ranges of the tombstones that have expired, given the oldest live bucket. */
  readonly expiredKeyRanges: (oldestBucket: number) => readonly KeyRange[]
}

export interface KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

/** `mismatch`: the received records do not match the checkpoint. This does not imply a damaged disk. */
export type InstallCheck = 'sound' | 'mismatch'

/** Passes records to `take` in chunks, and then calls `done` once. */
export type LoadRecords = (
  take: (records: readonly LoadedRecordBytes[]) => void,
  done: (error: Error | null) => void,
) => void

export interface StateStore {
  /** The current generation and checkpoint, updated by every checkpoint and snapshot install. */
  readonly stored: StoredState
  /** The generation for the next install, higher than any that was ever started on this disk. */
  readonly nextGeneration: number
  /**
   * Reads all unexpired records of the current generation, in chunks of a few milliseconds per turn of the event loop.
   * Damage or a wrong record count is a DamagedStateError.
   */
  readonly load: LoadRecords
  /**
   * A faster `load` for a large checkpoint, which another thread began to read when the store was opened. It works once,
   * and only before the first write. If it fails, or its records are wrong, only `load` can tell whether they are damaged.
   */
  readonly preload?: LoadRecords | undefined
  /** Starts collecting a checkpoint, one at a time. Nothing is on disk before `commit`. */
  begin(): CheckpointWriter
  /** Opens a consistent view of the last checkpoint, unaffected by later writes. Null if there is no checkpoint. */
  openView(): StateView | null
  /** Starts installing a peer's snapshot under `generation`, which must be `nextGeneration`. One install at a time. */
  install(generation: number): StateInstall
  /** Waits for the write in flight, then releases the directory. Unfinished checkpoints and installs are lost. */
  close(): Promise<void>
}

/** The caller may reuse the bytes of keys and values once a call has returned. */
export interface CheckpointWriter {
  put(record: RecordBytes): void
  delete(key: Uint8Array): void
  /**
   * Writes one synced batch. Calls `done` once, asynchronously, with null when durable. A failure stops the process.
   */
  commit(checkpoint: Checkpoint, done: (error: Error | null) => void): void
  /** Discards the collected changes. */
  abandon(): void
}

export interface StateView {
  readonly checkpoint: Checkpoint
  /** Reads the next unexpired records in key order; at least one unless none is left. */
  read(bytesMax: number, done: (error: Error | null, records: readonly RecordBytes[], isLast: boolean) => void): void
  close(): void
}

export interface StateInstall {
  readonly generation: number
  /**
   * A repeated key replaces the earlier record. Calls `done` once, asynchronously; the records may not be durable yet.
   */
  put(records: readonly RecordBytes[], done: (error: Error | null) => void): void
  /**
   * Reads all records back and checks their count and digest. If they are `sound`, records and checkpoint are durable.
   */
  finish(checkpoint: Checkpoint, done: (error: Error | null, verdict: InstallCheck) => void): void
  /** Makes this generation current, after `finish` reported `sound`. The old one is deleted in the background. */
  flip(done: (error: Error | null) => void): void
  /** Deletes this generation in the background. Calls `done` once, asynchronously. */
  discard(done: (error: Error | null) => void): void
}

/** Damage in `state/` only. Log, term and vote are intact, so the node may keep voting while it gets a snapshot. */
export class DamagedStateError extends DamagedError {
  override readonly name = 'DamagedStateError'
}
