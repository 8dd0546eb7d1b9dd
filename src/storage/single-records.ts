// The singleton records of the `log/` database: meta (disk identity, log start, snapshot install marker), peers, and
// the hard state. Every batch rewrites the hard state with the last entry and the checksums of the other two records,
// so a partly lost batch is detected.
import { assert } from '../base/assert.ts'
import type { ClusterVersion } from '../base/ids.ts'
import type { HardState } from '../raft/entry.ts'
import { assertHardStateFollows, versionAfter } from './batch-rules.ts'
import { hardStateKey, metaKey, peersKey } from './log-keys.ts'
import type { Batch } from './level-folder.ts'
import { crcOf, encodeHardState } from './log-record.ts'
import type { InstallMarker, LogBatch, LogMeta, PeerHistory } from './log-store.ts'
import { encodeMeta, encodePeers } from './meta-record.ts'
import type { Tip } from './read-log.ts'

export interface SingletonRecords {
  /** Null before the first batch. */
  readonly meta: LogMeta | null
  /** The position before the first entry. */
  readonly start: Tip
  readonly installing: InstallMarker | null
  /** The highest cluster version that was ever in the log. */
  readonly version: ClusterVersion
  readonly peers: readonly PeerHistory[]
  readonly hardState: HardState
  /** How many batches were written since the database was created. */
  readonly batches: number
  /** The records as stored on disk; each is null until it is first written. */
  readonly encoded: EncodedRecords
}

export type EncodedRecords = Readonly<Record<'meta' | 'peers' | 'hardState', Buffer | null>>

/** The records after `batch`, which leaves a log that begins after `start` and ends with `tip`. */
export function nextRecords(
  before: SingletonRecords,
  batch: LogBatch,
  { start, tip }: { readonly start: Tip; readonly tip: Tip },
): SingletonRecords {
  const hardState = batch.hardState ?? before.hardState
  assertHardStateFollows(before.hardState, hardState, tip.term)
  const meta = batch.meta ?? before.meta
  assert(meta !== null, 'the first write must say whose disk this is')
  const installing =
    batch.installed !== null ? null : batch.installing === undefined ? before.installing : batch.installing
  const peers = batch.peers ?? before.peers
  const batches = before.batches + 1

  const version = versionAfter(before.version, batch)
  const hasMetaChanged =
    batch.meta !== null || start !== before.start || installing !== before.installing || version !== before.version
  const encodedMeta = hasMetaChanged ? encodeMeta({ meta, start, installing, version }) : before.encoded.meta
  const encodedPeers = batch.peers === null ? before.encoded.peers : encodePeers(peers)
  const encodedHardState = encodeHardState({
    currentTerm: hardState.currentTerm,
    votedFor: hardState.votedFor,
    lastIndex: tip.index,
    chain: tip.chain,
    batches,
    metaCrc: crcOf(encodedMeta),
    peersCrc: crcOf(encodedPeers),
  })
  const encoded = { meta: encodedMeta, peers: encodedPeers, hardState: encodedHardState }
  return { meta, start, installing, version, peers, hardState, batches, encoded }
}

/** Adds the records that changed to the batch. */
export function putRecords(chained: Batch, before: EncodedRecords, after: EncodedRecords): void {
  for (const [key, was, is] of [
    [metaKey, before.meta, after.meta],
    [peersKey, before.peers, after.peers],
    [hardStateKey, before.hardState, after.hardState],
  ] as const) {
    if (is !== null && is !== was) chained.put(key, is)
  }
}
