// What a node says about itself when a link begins: who it is, with which disk, and how far the founding of the cluster
// has come. The other end accepts or refuses it by this alone.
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

/** The handshake refuses a node with another version. */
export const protocolVersion = 4

export interface Introduction {
  readonly version: number
  readonly node: NodeId
  readonly diskId: DiskId
  readonly epoch: ProcessEpoch
  readonly httpUrl: string
  /** The log on its disk when its process started. */
  readonly disk: LogEnd
  /** Its log at this moment; null if its program does not tell. */
  readonly now: LogEnd | null
  readonly founding: FoundingView
  readonly program: Program
  /** Where it is reached, for those whose logs do not say so yet; null until the members first change. */
  readonly address: string | null
  /** A committed entry as of which its disk is that of a member; 0 if it is a founder's, or it does not say. */
  readonly memberSince: Index
}

/** The term that a node is in, and its last entry. */
export interface LogEnd {
  readonly term: Term
  readonly lastIndex: Index
}

/** The program that a node runs. */
export interface Program {
  /** The version of the package, as `holdfast --version` prints it. */
  readonly release: string
  /** The newest cluster version that it can follow. */
  readonly knows: ClusterVersion
}

/** What runs on a node that says nothing of its program. */
export const firstProgram: Program = { release: '0.1.0', knows: firstClusterVersion }
/** Before the release, in the name of a limit that no cluster has. */
const programMark = 'program '
/** Before the term that a node is in, likewise. The number is one more than the last index, because no limit is 0. */
const logMark = 'log in term '

/** How far a node has come with the founding of the cluster (DESIGN 6, Identity). */
export interface FoundingView {
  /** The founders, or those that it is to found a cluster with: ascending, joined by commas. */
  readonly members: string
  /** The limits it was configured with. Those of the first member become the cluster's. */
  readonly limits: Readonly<Record<string, number>>
  /** Identifies the backup that it was started with or founded from; null without one. */
  readonly backup: string | null
  /** Cluster id of the founding record that it has stored; null before that. */
  readonly clusterId: ClusterId | null
  /** That record, as it was when the link began. A disk that replaces a lost one takes it over. */
  readonly record: FoundingRecord | null
  /** Whether it knows that every member has stored the record. */
  readonly founded: boolean
}

/** Another version may have other fields; its number is all we need to refuse. */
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
 * The program and the present log stand among the limits of a node that belongs to a founded cluster. 0.1.0 ignores a
 * name there that it does not know, and refuses a link with anything else that is new. Before the founding it would
 * copy the name into the founding record, so until then nothing is said. A program that knows only the first version
 * does not name itself, like 0.1.0.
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
