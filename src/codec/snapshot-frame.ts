// Frames of a snapshot transfer, which runs alongside other traffic: an offer with the checkpoint, numbered chunks of
// records, an end frame, and the receiver's replies. Transfers are numbered, so that late frames of an abandoned
// transfer are not mistaken for the next one.
import type { ClusterId, Term } from '../base/ids.ts'
import type { RecordBytes } from './record.ts'
import { checkpoint } from './checkpoint.ts'
import type { Checkpoint } from './checkpoint.ts'
import { clusterId, count, term } from './fields.ts'
import { enumAsNumber } from './layout.ts'
import type { Field, Kinds } from './layout.ts'
import { FormatError } from './msgpack.ts'

export type SnapshotFrame = SnapshotOffer | SnapshotChunk | SnapshotEnd | SnapshotReply | SnapshotWanted

export interface SnapshotOffer {
  readonly kind: 'snapshotOffer'
  readonly transfer: number
  readonly clusterId: ClusterId
  /** The sender's current term. The snapshot was committed in or before this term. */
  readonly term: Term
  readonly checkpoint: Checkpoint
}

export interface SnapshotChunk {
  readonly kind: 'snapshotChunk'
  readonly transfer: number
  /** Chunks are numbered consecutively from 1. */
  readonly number: number
  readonly records: readonly RecordBytes[]
}

export interface SnapshotEnd {
  readonly kind: 'snapshotEnd'
  readonly transfer: number
  /** Total number of chunks sent. */
  readonly chunks: number
}

/** `taken` acknowledges that chunks up to `number` are on disk (0 is the offer). Other results end the transfer. */
export interface SnapshotReply {
  readonly kind: 'snapshotReply'
  readonly transfer: number
  readonly number: number
  readonly result: keyof typeof replies
}

/** Asks the leader for a snapshot, because the sender's state is damaged while its log is intact. */
export interface SnapshotWanted {
  readonly kind: 'snapshotWanted'
}

const recordsMax = 1_000_000
const replies = { taken: 0, installed: 1, refused: 2 } as const

/** Encoded as a flat list of alternating keys and values. */
const records: Field<readonly RecordBytes[]> = {
  put: (list, row) => void row.push(list.flatMap(({ key, value }) => [key, value])),
  take: (reader) => inPairs(reader.bytesList(2 * recordsMax)),
}

export const snapshotFrames: Kinds<SnapshotFrame> = {
  snapshotOffer: [13, { transfer: count, clusterId, term, checkpoint }],
  snapshotChunk: [14, { transfer: count, number: count, records }],
  snapshotEnd: [15, { transfer: count, chunks: count }],
  snapshotReply: [16, { transfer: count, number: count, result: enumAsNumber(replies) }],
  snapshotWanted: [17, {}],
}

function inPairs(parts: readonly Uint8Array[]): readonly RecordBytes[] {
  const records: RecordBytes[] = []
  for (let at = 0; at < parts.length; at += 2) {
    const key = parts[at]
    const value = parts[at + 1]
    if (key === undefined || value === undefined) throw new FormatError('a key without a value')
    records.push({ key, value })
  }
  return records
}
