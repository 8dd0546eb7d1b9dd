// The description of a checkpoint, which the state store keeps beside its records, and its layout in a snapshot offer.
import type { ChainHash, ClusterTime, Digest, Index, Term } from '../base/ids.ts'
import type { Configuration } from '../raft/entry.ts'
import { configuration } from './configuration.ts'
import { count, digest, index, takeHex, term, time } from './fields.ts'
import { layoutOf, rowOf } from './layout.ts'

/** Describes a checkpoint: the state after the entry at `index`. */
export interface Checkpoint {
  readonly index: Index
  readonly term: Term
  readonly time: ClusterTime
  /** Chain hash of the entry at `index`. */
  readonly chain: ChainHash
  readonly digest: Digest
  /** How many records there are. */
  readonly records: number
  /** Tombstones in earlier buckets have expired, but may still be on disk. */
  readonly oldestBucket: number
  /** The members at `index`. */
  readonly configuration: Configuration
}

export const checkpoint = rowOf(
  layoutOf<Checkpoint>({
    index,
    term,
    time,
    chain: { take: takeHex },
    digest,
    records: count,
    oldestBucket: count,
    configuration,
  }),
)
