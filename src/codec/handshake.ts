// The handshake that opens a peer link: the node's ID, its disk, and its progress in bootstrapping the cluster. The
// peer accepts or rejects the link based on this data alone.
import {
  asClusterVersion,
  asIndex,
  asTerm,
  firstClusterVersion,
  type ClusterId,
  type ClusterVersion,
  type DiskId,
  type Index,
  type NodeId,
  type ProcessEpoch,
  type Term,
} from '../base/ids.ts'
import { bootstrapRecord, limits, sha256 } from './bootstrap-record.ts'
import type { BootstrapRecord } from './bootstrap-record.ts'
import { address } from './configuration.ts'
import { clusterId, disk, epoch, flag, index, node, term, text } from './fields.ts'
import { addedLater, layoutOf, noneOrOne, orNull, rowOf } from './layout.ts'
import type { Field, WritingField } from './layout.ts'
import { FormatError } from './msgpack.ts'

/** The handshake rejects a node with a different protocol version. */
export const protocolVersion = 4

export interface Handshake {
  readonly version: number
  readonly node: NodeId
  readonly diskId: DiskId
  readonly epoch: ProcessEpoch
  readonly httpUrl: string
  /** The end of the node's log on disk when its process started. */
  readonly disk: LogEnd
  /** The current end of the node's log; null before the bootstrap. */
  readonly now: LogEnd | null
  readonly bootstrap: BootstrapView
  readonly releaseInfo: ReleaseInfo
  /** The node's peer address, for peers whose logs lack it so far. Null until the first membership change. */
  readonly address: string | null
  /** A committed index at which the node's disk belongs to a member; 0 for an initial member, or if not reported. */
  readonly memberSince: Index
}

/** A node's current term and last log index. */
export interface LogEnd {
  readonly term: Term
  readonly lastIndex: Index
}

/** The Holdfast release that a node runs. */
export interface ReleaseInfo {
  /** The version of the package, as `holdfast --version` prints it. */
  readonly release: string
  /** The newest cluster version that the release supports. */
  readonly maxVersion: ClusterVersion
}

/** The only release whose handshake reports none after the bootstrap. */
export const firstRelease: ReleaseInfo = { release: '0.1.0', maxVersion: firstClusterVersion }
/** Key prefix under which the release is sent in the `limits` map. No real limit has such a name. */
const releaseKeyPrefix = 'program '
/** Key prefix under which the current term is sent in `limits`. The value is the last index + 1, as 0 is invalid. */
const logKeyPrefix = 'log in term '

/** A node's progress in bootstrapping the cluster (DESIGN 6, Identity). */
export interface BootstrapView {
  /** IDs of the initial members, as stored or as configured: sorted and comma-separated. */
  readonly members: string
  /** The node's configured limits. The cluster adopts those of the first member. */
  readonly limits: Readonly<Record<string, number>>
  /** Hash of the backup that the node was started with or bootstrapped from; null without one. */
  readonly backup: string | null
  /** The cluster ID in the node's stored bootstrap record; null until it has stored one. */
  readonly clusterId: ClusterId | null
  /** The bootstrap record when the link opened. A disk that replaces a lost one copies it. */
  readonly record: BootstrapRecord | null
  /** Whether the node knows that every member has stored the bootstrap record. */
  readonly bootstrapped: boolean
}

/** Decoded first, because another protocol version may have different fields after it. */
const version: Field<number> = {
  take: (reader) => {
    const found = reader.count()
    if (found !== protocolVersion) throw new FormatError(`protocol version ${found}, not ${protocolVersion}`)
    return found
  },
}

type WireHandshake = Omit<Handshake, 'releaseInfo' | 'now'>

const wireHandshake = rowOf(
  layoutOf<WireHandshake>({
    version,
    node,
    diskId: disk,
    epoch,
    httpUrl: text(1000),
    disk: layoutOf<LogEnd>({ term, lastIndex: index }),
    bootstrap: rowOf(
      layoutOf<BootstrapView>({
        members: text(1000),
        limits,
        backup: orNull(sha256),
        bootstrapped: flag,
        clusterId: orNull(clusterId),
        record: noneOrOne(bootstrapRecord),
      }),
    ),
    address: addedLater(orNull(address), null),
    memberSince: addedLater(index, asIndex(0)),
  }),
)

/**
 * Encodes the release and the current log end as extra keys of the `limits` map, as protocol version 4 has it. The keys
 * are sent only after bootstrap, so that no peer copies them into the bootstrap record.
 */
export const handshake: WritingField<Handshake> = {
  put: ({ releaseInfo, now, ...rest }, row) => {
    const { bootstrap } = rest
    const encoded = { ...bootstrap.limits }
    if (bootstrap.bootstrapped) encoded[`${releaseKeyPrefix}${releaseInfo.release}`] = releaseInfo.maxVersion
    if (bootstrap.bootstrapped && now !== null) encoded[`${logKeyPrefix}${now.term}`] = now.lastIndex + 1
    wireHandshake.put({ ...rest, bootstrap: { ...bootstrap, limits: encoded } }, row)
  },
  take: (reader) => {
    const { bootstrap, ...rest } = wireHandshake.take(reader)
    const encoded = Object.entries(bootstrap.limits)
    const own = Object.fromEntries(
      encoded.filter(([name]) => !name.startsWith(releaseKeyPrefix) && !name.startsWith(logKeyPrefix)),
    )
    return {
      ...rest,
      bootstrap: { ...bootstrap, limits: own },
      releaseInfo: releaseInLimits(encoded),
      now: logEndInLimits(encoded),
    }
  },
}

function releaseInLimits(limits: readonly (readonly [string, number])[]): ReleaseInfo {
  const encoded = limits.find(([name]) => name.startsWith(releaseKeyPrefix))
  if (encoded === undefined) return firstRelease
  const [name, maxVersion] = encoded
  return { release: name.slice(releaseKeyPrefix.length), maxVersion: asClusterVersion(maxVersion) }
}

function logEndInLimits(limits: readonly (readonly [string, number])[]): LogEnd | null {
  const encoded = limits.find(([name]) => name.startsWith(logKeyPrefix))
  if (encoded === undefined) return null
  const [name, end] = encoded
  const inTerm = Number(name.slice(logKeyPrefix.length))
  if (!Number.isSafeInteger(inTerm) || inTerm < 0) throw new FormatError('a log in no term')
  return { term: asTerm(inTerm), lastIndex: asIndex(end - 1) }
}
