// The bootstrap record, which identifies a cluster and its initial members, and its layout in the frames between nodes.
import type { ClusterId, DiskId, NodeId, Sequence, Token } from '../base/ids.ts'
import { clusterId, disk, node, sequence, token } from './fields.ts'
import { layoutOf, noneOrOne, rowsOf } from './layout.ts'
import type { Field } from './layout.ts'
import { FormatError } from './msgpack.ts'

export interface InitialMember {
  readonly id: NodeId
  /** The disk with which the member took part in the bootstrap. */
  readonly diskId: DiskId
}

export interface BootstrapRecord {
  readonly clusterId: ClusterId
  readonly members: readonly InitialMember[]
  /** The cluster's initial replicated limits, and possibly `firstCounterKey`: positive integers by name. */
  readonly limits: Readonly<Record<string, number>>
  /** Null unless the cluster was restored from a backup. */
  readonly restored: RestoreOrigin | null
}

/** The key in `limits` that holds the first token and sequence number of a cluster that counts from the clock. */
export const firstCounterKey = 'firstCounter'

/** The origin of a cluster restored from a backup, and the values at which its counters resume. */
export interface RestoreOrigin {
  readonly from: ClusterId
  /** Identifies the backup. */
  readonly sha256: string
  readonly firstToken: Token
  readonly firstSequence: Sequence
}

export const limits: Field<Readonly<Record<string, number>>> = {
  put: (byName, row) => void row.push(Object.entries(byName)),
  take: (reader) => {
    const entries = reader.rows(100).map((row) => [row.text(64), row.count()] as const)
    if (entries.some(([, limit]) => limit === 0)) throw new FormatError('a limit of nothing')
    return Object.fromEntries(entries)
  },
}

const member = rowsOf(layoutOf<InitialMember>({ id: node, diskId: disk }), 100)
const members: Field<BootstrapRecord['members']> = {
  ...member,
  take: (reader) => {
    const found = member.take(reader)
    if (found.length === 0 || new Set(found.map(({ id }) => id)).size < found.length)
      throw new FormatError('no members, or one twice')
    return found
  },
}

export const sha256: Field<string> = {
  take: (reader) => {
    const digits = reader.text(64)
    if (!/^[0-9a-f]{64}$/.test(digits)) throw new FormatError('not a SHA-256')
    return digits
  },
}

const restored = layoutOf<RestoreOrigin>({
  from: clusterId,
  sha256,
  firstToken: token,
  firstSequence: sequence,
})
export const bootstrapRecord = layoutOf<BootstrapRecord>({ clusterId, members, limits, restored: noneOrOne(restored) })
