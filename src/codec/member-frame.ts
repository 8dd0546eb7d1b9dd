// Frames for membership changes: asking the node at an address to describe itself,
// and asking the leader for a change.
import type { ClusterId, ClusterVersion, DiskId, Index, NodeId } from '../base/ids.ts'
import type { Configuration } from '../raft/entry.ts'
import type { MemberChange } from '../raft/input.ts'
import type { BootstrapRecord } from './bootstrap-record.ts'
import { address, configuration } from './configuration.ts'
import { clusterId, clusterVersion, count, disk, flag, index, node, nodes } from './fields.ts'
import { bootstrapRecord } from './bootstrap-record.ts'
import { layoutOfKinds, noneOrOne, orNull, rowOf, enumAsNumber } from './layout.ts'
import type { Kinds } from './layout.ts'

export type MemberFrame = ChangeRequest | ChangeRejection

/** Sent instead of a Hello. The peer responds with a description of itself and closes the link. */
export interface Inquiry {
  readonly kind: 'inquiry'
}

export interface Description {
  readonly kind: 'description'
  readonly node: NodeId
  readonly diskId: DiskId
  /** The newest cluster version that the node's release supports. */
  readonly maxVersion: ClusterVersion
  /** The bootstrap record of the node's cluster; null if it belongs to no bootstrapped cluster. */
  readonly record: BootstrapRecord | null
  /** Whether the node was started with `--join`, and which cluster responded at that address. */
  readonly isJoining: boolean
  readonly joins: ClusterId | null
  /** The members and their addresses as of the committed entry at `index`; empty if the node does not know them. */
  readonly index: Index
  readonly configuration: Configuration
  /** Memory available for the node's lock table; null if unknown. */
  readonly memoryBytes: number | null
}

/** Asks the leader for a membership change. The requester sees success in the log. */
export interface ChangeRequest {
  readonly kind: 'changeRequest'
  readonly id: number
  readonly change: MemberChange
  /** Make the change even if some voters are unreachable. */
  readonly isForced: boolean
}

/** The request was not appended, and never will be. */
export interface ChangeRejection {
  readonly kind: 'changeRefused'
  readonly id: number
  readonly reason: keyof typeof rejectionReasons
  /** The voters that do not respond to the leader, or that lag behind. */
  readonly silent: readonly NodeId[]
}

const rejectionReasons = {
  notLeader: 0,
  transferring: 1,
  takingOver: 2,
  underWay: 3,
  unknownMember: 4,
  alreadyMember: 5,
  tooMany: 6,
  lastVoter: 7,
  notCaughtUp: 8,
  removeFirst: 9,
  noMajority: 10,
} as const

const change = rowOf(
  layoutOfKinds<MemberChange>('change', {
    add: [1, { member: node, diskId: disk, address }],
    promote: [2, { member: node, diskId: disk }],
    remove: [3, { member: node, diskId: disk }],
    move: [4, { member: node, diskId: disk, address }],
  }),
)

export const memberFrames: Kinds<MemberFrame | Inquiry | Description> = {
  inquiry: [30, {}],
  description: [
    31,
    {
      node,
      diskId: disk,
      maxVersion: clusterVersion,
      record: noneOrOne(bootstrapRecord),
      isJoining: flag,
      joins: orNull(clusterId),
      index,
      configuration,
      memoryBytes: orNull(count),
    },
  ],
  changeRequest: [32, { id: count, change, isForced: flag }],
  changeRefused: [33, { id: count, reason: enumAsNumber(rejectionReasons), silent: nodes }],
}
