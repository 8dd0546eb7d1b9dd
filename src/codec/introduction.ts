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
import type { FoundingRecord } from '../storage/founding-store.ts'
import { address } from './configuration.ts'
import { clusterId, disk, epoch, flag, index, node, sequence, term, text, token } from './fields.ts'
import { addedLater, layoutOf, noneOrOne, orNull, rowOf, rowsOf } from './layout.ts'
import type { Field, WritingField } from './layout.ts'
import { FormatError } from './packr.ts'

/** The handshake rejects a node with a different protocol version. */
export const protocolVersion = 4

export interface Introduction {
  readonly version: number
  readonly node: NodeId
  readonly diskId: DiskId
  readonly epoch: ProcessEpoch
  readonly httpUrl: string
  /** The end of the node's log on disk when its process started. */
  readonly disk: LogEnd
  /** The current end of the node's log; null if its release does not report it. */
  readonly now: LogEnd | null
  readonly founding: FoundingView
  readonly program: Program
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
export interface Program {
  /** The version of the package, as `holdfast --version` prints it. */
  readonly release: string
  /** The newest cluster version that the release supports. */
  readonly knows: ClusterVersion
}

/** The release assumed for a node whose handshake reports none. */
export const firstProgram: Program = { release: '0.1.0', knows: firstClusterVersion }
/** Key prefix under which the release is sent in the `limits` map. No real limit has such a name. */
const programMark = 'program '
/** Key prefix under which the current term is sent in `limits`. The value is the last index + 1, as 0 is invalid. */
const logMark = 'log in term '

/** A node's progress in bootstrapping the cluster (DESIGN 6, Identity). */
export interface FoundingView {
  /** IDs of the initial members, as stored or as configured: sorted and comma-separated. */
  readonly members: string
  /** The node's configured limits. The cluster adopts those of the first member. */
  readonly limits: Readonly<Record<string, number>>
  /** Hash of the backup that the node was started with or bootstrapped from; null without one. */
  readonly backup: string | null
  /** The cluster ID in the node's stored bootstrap record; null until it has stored one. */
  readonly clusterId: ClusterId | null
  /** The bootstrap record when the link opened. A disk that replaces a lost one copies it. */
  readonly record: FoundingRecord | null
  /** Whether the node knows that every member has stored the bootstrap record. */
  readonly founded: boolean
}

/** Decoded first, because another protocol version may have different fields after it. */
const version: Field<number> = {
  take: (reader) => {
    const found = reader.count()
    if (found !== protocolVersion) throw new FormatError(`protocol version ${found}, not ${protocolVersion}`)
    return found
  },
}

const limits: Field<Readonly<Record<string, number>>> = {
  put: (byName, row) => void row.push(Object.entries(byName)),
  take: (reader) => {
    const entries = reader.rows(100).map((row) => [row.text(64), row.count()] as const)
    if (entries.some(([, limit]) => limit === 0)) throw new FormatError('a limit of nothing')
    return Object.fromEntries(entries)
  },
}

const member = rowsOf(layoutOf<FoundingRecord['members'][number]>({ id: node, diskId: disk }), 100)
const members: Field<FoundingRecord['members']> = {
  ...member,
  take: (reader) => {
    const found = member.take(reader)
    if (found.length === 0 || new Set(found.map(({ id }) => id)).size < found.length)
      throw new FormatError('no members, or one twice')
    return found
  },
}

const sha256: Field<string> = {
  take: (reader) => {
    const digits = reader.text(64)
    if (!/^[0-9a-f]{64}$/.test(digits)) throw new FormatError('not a SHA-256')
    return digits
  },
}

const restored = layoutOf<NonNullable<FoundingRecord['restored']>>({
  from: clusterId,
  sha256,
  firstToken: token,
  firstSequence: sequence,
})
export const foundingRecord = layoutOf<FoundingRecord>({ clusterId, members, limits, restored: noneOrOne(restored) })

type Stated = Omit<Introduction, 'program' | 'now'>

const stated = rowOf(
  layoutOf<Stated>({
    version,
    node,
    diskId: disk,
    epoch,
    httpUrl: text(1000),
    disk: layoutOf<LogEnd>({ term, lastIndex: index }),
    founding: rowOf(
      layoutOf<FoundingView>({
        members: text(1000),
        limits,
        backup: orNull(sha256),
        founded: flag,
        clusterId: orNull(clusterId),
        record: noneOrOne(foundingRecord),
      }),
    ),
    address: addedLater(orNull(address), null),
    memberSince: addedLater(index, asIndex(0)),
  }),
)

/**
 * Encodes the release and the current log end as extra keys of the `limits` map, because 0.1.0 ignores unknown keys
 * there but rejects a handshake with any other addition. The keys are sent only after bootstrap, or 0.1.0 would copy
 * them into the bootstrap record. A release that supports only cluster version 1 omits its name, like 0.1.0.
 */
export const introduction: WritingField<Introduction> = {
  put: ({ program, now, ...rest }, row) => {
    const { founding } = rest
    const said = { ...founding.limits }
    if (founding.founded && program.knows !== firstClusterVersion)
      said[`${programMark}${program.release}`] = program.knows
    if (founding.founded && now !== null) said[`${logMark}${now.term}`] = now.lastIndex + 1
    stated.put({ ...rest, founding: { ...founding, limits: said } }, row)
  },
  take: (reader) => {
    const { founding, ...rest } = stated.take(reader)
    const said = Object.entries(founding.limits)
    const own = Object.fromEntries(said.filter(([name]) => !name.startsWith(programMark) && !name.startsWith(logMark)))
    return { ...rest, founding: { ...founding, limits: own }, program: programAmong(said), now: logAmong(said) }
  },
}

function programAmong(limits: readonly (readonly [string, number])[]): Program {
  const said = limits.find(([name]) => name.startsWith(programMark))
  if (said === undefined) return firstProgram
  const [name, knows] = said
  return { release: name.slice(programMark.length), knows: asClusterVersion(knows) }
}

function logAmong(limits: readonly (readonly [string, number])[]): LogEnd | null {
  const said = limits.find(([name]) => name.startsWith(logMark))
  if (said === undefined) return null
  const [name, end] = said
  const inTerm = Number(name.slice(logMark.length))
  if (!Number.isSafeInteger(inTerm) || inTerm < 0) throw new FormatError('a log in no term')
  return { term: asTerm(inTerm), lastIndex: asIndex(end - 1) }
}
