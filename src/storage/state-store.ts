// The port to the disk that keeps checkpoints of the state machine (DESIGN 6). The records live in memory. A checkpoint
// writes those that changed as one atomic, synced batch; a snapshot from another node brings all of them under a new
// generation beside the current one. The store treats records as bytes and does not know their meaning or their digest.
//
// Unlike a damaged log, a damaged state costs only itself: the node can wipe it and install a snapshot.
import type { ClusterTime, Digest, Index, Term } from '../base/ids.ts'
import type { Configuration } from '../raft/entry.ts'
import { type ChainHash, DamagedError } from './log-store.ts'

/** Describes a checkpoint: the state after the entry at `index`. */
export interface Checkpoint {
  readonly index: Index
  readonly term: Term
  readonly time: ClusterTime
  /** Of the entry at `index`. */
  readonly chain: ChainHash
  readonly digest: Digest
  /** How many records there are. */
  readonly records: number
  /** Remembered records of earlier buckets are void, and may still be on disk. */
  readonly oldestBucket: number
  /** The members at `index`. */
  readonly configuration: Configuration
}

export interface StoredState {
  /** How many snapshots were installed. */
  readonly generation: number
  /** Null before the first checkpoint. */
  readonly checkpoint: Checkpoint | null
}

/** A record as the codec encodes it. The store adds the generation and a checksum. */
export interface RecordBytes {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** The only things that the store knows about the content of records. Both are implemented in codec/record.ts. */
export interface RecordRules {
  /** What a record adds to the digest, which is the sum of all modulo 2^48. */
  readonly hashRecord: (record: RecordBytes) => number
  /** The keys of the records that are void if this is the oldest bucket. */
  readonly voidKeys: (oldestBucket: number) => readonly KeyRange[]
}

export interface KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

/** `mismatch`: what was sent is not what the checkpoint says. That does not mean that anybody's disk is damaged. */
export type InstallCheck = 'sound' | 'mismatch'

export interface StateStore {
  /** The current generation: as found when the store was opened, and after every checkpoint and flip. */
  readonly stored: StoredState
  /** The generation of the next install: above every one that was ever begun on this disk. */
  readonly nextGeneration: number
  /**
   * Reads all records of the current generation except void ones, in chunks of a few milliseconds, each in its own
   * turn. Damage or a wrong count is a DamagedStateError.
   */
  load(take: (records: readonly RecordBytes[]) => void, done: (error: Error | null) => void): void
  /** Gathers a checkpoint, one at a time. Nothing is on disk before `commit`. */
  begin(): CheckpointWriter
  /** The records of the last checkpoint as they are now, whatever is written meanwhile. Null if there is no checkpoint. */
  openView(): StateView | null
  /** Takes the records of another node under their own generation, which must be `nextGeneration`; one at a time. */
  install(generation: number): StateInstall
  /** Waits for the write in flight, then frees the folder. What was not committed or flipped is lost. */
  close(): Promise<void>
}

/** The caller may reuse the bytes of keys and values once a call has returned. */
export interface CheckpointWriter {
  put(record: RecordBytes): void
  delete(key: Uint8Array): void
  /** One synced batch. Calls `done` once, later, with null when it is durable. Any failure stops the process. */
  commit(checkpoint: Checkpoint, done: (error: Error | null) => void): void
  /** Discards what was gathered. */
  abandon(): void
}

export interface StateView {
  readonly checkpoint: Checkpoint
  /** The next records except void ones, in the order of their keys; at least one unless none is left. */
  read(bytesMax: number, done: (error: Error | null, records: readonly RecordBytes[], isLast: boolean) => void): void
  close(): void
}

export interface StateInstall {
  readonly generation: number
  /** A repeated key replaces the earlier record. Calls `done` once, later; the records need not be durable yet. */
  put(records: readonly RecordBytes[], done: (error: Error | null) => void): void
  /**
   * Reads everything back and compares count and digest. If the result is `sound`, records and checkpoint are durable.
   */
  finish(checkpoint: Checkpoint, done: (error: Error | null, verdict: InstallCheck) => void): void
  /** Makes this generation the current one, after a sound `finish`. The old one is deleted in the background. */
  flip(done: (error: Error | null) => void): void
  /** Deletes the generation in the background; calls `done` once, later. */
  discard(done: (error: Error | null) => void): void
}

/** Damage in `state/` alone. Log, term and vote are intact, so the node may go on voting while it gets a snapshot. */
export class DamagedStateError extends DamagedError {
  override readonly name = 'DamagedStateError'
}
