// The meta and peers records are rarely written and are stored as JSON. Their fields keep the original names on disk:
// `incarnation` is a disk ID, `run` a process epoch, `counted` is `voterSince` and `founded` is `bootstrapped`.
import { asClusterTime, asClusterVersion, asIndex, asProcessEpoch, asTerm } from '../base/ids.ts'
import type { ClusterVersion } from '../base/ids.ts'
import { isCount, isObject, type JsonObject, toDiskId, toNodeId } from './checked-json.ts'
import { damaged } from './damage.ts'
import { upgradedFormatVersion, sealJson, unsealJson } from './log-record.ts'
import type { ChainHash, InstallMarker, LogMeta, PeerHistory } from './log-store.ts'
import type { Tip } from './read-log.ts'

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
