// The singleton records of the `log/` database: meta (disk identity, log start, snapshot install marker), peers, and
// the hard state. Every batch rewrites the hard state with the last entry and the checksums of the other two records,
// so a partly lost batch is detected.
import { asClusterTime, asClusterVersion, asIndex, asProcessEpoch, asTerm } from '../base/ids.ts'
import { isCount, isObject, type JsonObject, toDiskId, toNodeId } from './checksummed-json.ts'
import { damaged } from './damage.ts'
import {
  crcOf,
  encodeHardState,
  hardStateKey,
  metaKey,
  peersKey,
  sealJson,
  unsealJson,
  upgradedFormatVersion,
} from './log-record.ts'
import type { InstallMarker, LogBatch, LogMeta, PeerHistory } from './log-store.ts'
import { assert } from '../base/assert.ts'
import type { ChainHash, ClusterVersion } from '../base/ids.ts'
import type { HardState } from '../raft/entry.ts'
import { assertHardStateFollows, versionAfter } from './write-assertions.ts'
import type { Batch } from './level-directory.ts'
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

// The meta and peers records are rarely written and are stored as JSON. Their fields keep the original names on disk:
// `incarnation` is a disk ID, `run` a process epoch, `counted` is `voterSince` and `founded` is `bootstrapped`.

export interface StoredMeta {
  readonly meta: LogMeta
  /** The position before the first entry, which anchors the hash chain of a trimmed log. */
  readonly start: Tip
  readonly installing: InstallMarker | null
  /** The highest cluster version that was ever in this log. */
  readonly version: ClusterVersion
}

export function encodeMeta({ meta, start, installing, version }: StoredMeta): Buffer {
  const { node, diskId: incarnation, epoch: run, bootstrapped: founded, voterSince: counted } = meta
  const marked = installing === null ? null : { ...tipFields(installing), generation: installing.generation }
  const fields = { node, incarnation, run, founded, counted, start: tipFields(start), installing: marked }
  return version === 1 ? sealJson(fields) : sealJson({ ...fields, version }, upgradedFormatVersion)
}

/** Throws DamagedError unless `value` is a meta record. */
export function decodeMeta(where: string, value: Buffer): StoredMeta {
  const what = 'the meta record'
  const fields = unsealJson(where, what, value)
  const node = toNodeId(fields['node'])
  const diskId = toDiskId(fields['incarnation'])
  const start = toTip(fields['start'])
  const installing = fields['installing'] === null ? null : toInstalling(fields['installing'])
  const { run: epoch, founded, counted, version = 1 } = fields
  const areValid =
    typeof founded === 'boolean' && (counted === null || isCount(counted)) && isCount(epoch) && isCount(version)
  if (node === null || diskId === null || start === null || installing === undefined || !areValid)
    throw damaged(where, `${what} lacks a field or has one of a wrong type`)
  const voterSince = counted === null ? null : asIndex(counted)
  const stored: LogMeta = { node, diskId, epoch: asProcessEpoch(epoch), bootstrapped: founded, voterSince }
  return { meta: stored, start, installing, version: asClusterVersion(version) }
}

export function encodePeers(peers: readonly PeerHistory[]): Buffer {
  const rows = peers.map(({ node, diskId, epoch, ackTerm, ackIndex, ackEpoch }) => ({
    node,
    incarnation: diskId,
    run: epoch,
    ackTerm,
    ackIndex,
    ackRun: ackEpoch,
  }))
  return sealJson({ peers: rows })
}

/** Throws DamagedError unless `value` is a peers record. */
export function decodePeers(where: string, value: Buffer): readonly PeerHistory[] {
  const what = 'the record of the peers'
  const rows = unsealJson(where, what, value)['peers']
  const peers = Array.isArray(rows) ? rows.map(toPeer) : [null]
  return peers.map((peer) => {
    if (peer === null) throw damaged(where, `${what} lacks a field or has one of a wrong type`)
    return peer
  })
}

export function tipFields({ index, term, time, chain }: Tip): Tip {
  return { index, term, time, chain }
}

function toPeer(row: unknown): PeerHistory | null {
  if (!isObject(row)) return null
  const node = toNodeId(row['node'])
  const diskId = toDiskId(row['incarnation'])
  const { run: epoch, ackTerm, ackIndex, ackRun: ackEpoch } = row
  if (node === null || diskId === null || !isCount(epoch)) return null
  if (!isCount(ackTerm) || !isCount(ackIndex) || !isCount(ackEpoch)) return null
  return {
    node,
    diskId,
    epoch: asProcessEpoch(epoch),
    ackTerm: asTerm(ackTerm),
    ackIndex: asIndex(ackIndex),
    ackEpoch: asProcessEpoch(ackEpoch),
  }
}

export function toTip(value: unknown): Tip | null {
  if (!isObject(value)) return null
  const { index, term, time } = value
  const chain = toChain(value)
  if (!isCount(index) || !isCount(term) || !isCount(time) || chain === null) return null
  return { index: asIndex(index), term: asTerm(term), time: asClusterTime(time), chain }
}

/** Returns undefined if the value is invalid. */
function toInstalling(value: unknown): InstallMarker | undefined {
  const tip = toTip(value)
  const generation = isObject(value) ? value['generation'] : null
  return tip === null || !isCount(generation) ? undefined : { ...tip, generation }
}

function toChain({ chain }: JsonObject): ChainHash | null {
  return typeof chain === 'string' && /^[0-9a-f]{32}$/.test(chain) ? chain : null
}
