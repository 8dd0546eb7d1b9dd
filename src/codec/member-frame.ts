// The frames by which members change: asking whoever listens at an address who it is, and asking the leader for a
// change. They come with cluster version 4.
import type { ClusterId, ClusterVersion, DiskId, Index, NodeId } from '../base/ids.ts'
import type { Configuration } from '../raft/entry.ts'
import type { MemberChange } from '../raft/input.ts'
import type { FoundingRecord } from '../storage/founding-store.ts'
import { address, configuration } from './configuration.ts'
import { clusterId, clusterVersion, count, disk, flag, index, node, nodes } from './fields.ts'
import { foundingRecord } from './introduction.ts'
import { layoutOfKinds, noneOrOne, orNull, rowOf, wordOf } from './layout.ts'
import type { Kinds } from './layout.ts'

export type MemberFrame = ChangeRequest | ChangeRefused

/** In place of a hello. It is answered with a description, and the link is closed. */
export interface Inquiry {
  readonly kind: 'inquiry'
}

export interface Description {
  readonly kind: 'description'
  readonly node: NodeId
  readonly diskId: DiskId
  /** The newest cluster version that its program can follow. */
  readonly knows: ClusterVersion
  /** Of the founded cluster that it belongs to; null if there is none. */
  readonly record: FoundingRecord | null
  /** Whether it was started with `--join`, and which cluster has answered there. */
  readonly isJoining: boolean
  readonly joins: ClusterId | null
  /** The members as of the committed entry at `index`, with their addresses; none if it does not know them. */
  readonly index: Index
  readonly configuration: Configuration
  /** How much it has for the lock table; null if it cannot say. */
  readonly memoryBytes: number | null
}

/** Asks the leader for a change. The log shows when it is done. */
export interface ChangeRequest {
  readonly kind: 'changeRequest'
  readonly id: number
  readonly change: MemberChange
  /** Even if voters are out of reach. */
  readonly isForced: boolean
}

/** The request was not appended, and never will be. */
export interface ChangeRefused {
  readonly kind: 'changeRefused'
  readonly id: number
  readonly reason: keyof typeof refusals
  /** The voters that do not answer the leader, or lag behind. */
  readonly silent: readonly NodeId[]
}

const refusals = {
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
      knows: clusterVersion,
      record: noneOrOne(foundingRecord),
      isJoining: flag,
      joins: orNull(clusterId),
      index,
      configuration,
      memoryBytes: orNull(count),
    },
  ],
  changeRequest: [32, { id: count, change, isForced: flag }],
  changeRefused: [33, { id: count, reason: wordOf(refusals), silent: nodes }],
}
