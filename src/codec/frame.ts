// The frames of the peer protocol and their encoding. A link starts with a handshake, and then carries the other
// frames.
import type { ClusterId, ClusterVersion, Digest, DiskId, Index, NodeId } from '../base/ids.ts'
import type { Message, VoterProof } from '../raft/message.ts'
import { clusterId, clusterVersion, count, digest, disk, flag, index, node, nodes, takeDiskId, text } from './fields.ts'
import { handshake } from './handshake.ts'
import type { Handshake } from './handshake.ts'
import { addedLater, layoutOfKinds, orNull, takeWhole, enumAsText, enumAsNumber } from './layout.ts'
import type { Field } from './layout.ts'
import { memberFrames } from './member-frame.ts'
import type { Description, Inquiry, MemberFrame } from './member-frame.ts'
import { message } from './message.ts'
import { pack, unpack } from './msgpack.ts'
import { snapshotFrames } from './snapshot-frame.ts'
import type { SnapshotFrame } from './snapshot-frame.ts'
import { healthFrames } from './health-frame.ts'
import type { HealthReport } from './health-frame.ts'
import { statusFrames } from './status-frame.ts'
import type { StatusFrame } from './status-frame.ts'

export type Frame =
  | Hello
  | Welcome
  | LinkRejection
  | BootstrapUpdate
  | RaftFrame
  | Forward
  | ForwardRejection
  | TransferRequest
  | ReplaceRequest
  | ReplaceRejection
  | DigestReport
  | SnapshotFrame
  | MemberFrame
  | UpgradeRequest
  | StatusFrame
  | HealthReport

/** All frames on a link: those delivered to the node, and those that the link layer handles itself. */
export type LinkFrame = Frame | Keepalive | Inquiry | Description

/** The first frame of the handshake, sent by the dialing node. */
export interface Hello {
  readonly kind: 'hello'
  /** The node that the dialer expects to reach. */
  readonly to: NodeId
  readonly from: Handshake
}

/** The response that accepts a Hello. */
export interface Welcome {
  readonly kind: 'welcome'
  readonly from: Handshake
}

/** Rejects the link. The sender closes the connection after this frame. */
export interface LinkRejection {
  readonly kind: 'rejected'
  readonly reason: RejectReason
  readonly detail: string
  /** Index of a committed entry at which the rejected node is not a member; null for other rejection reasons. */
  readonly absentAt: Index | null
}

/** These values are sent as strings, so they are part of the wire format. */
export const rejectReasons = [
  'wrong_address',
  'not_a_member',
  'other_members',
  'other_backup',
  'foreign_cluster',
  'stranger',
  'old_run',
  'replaced',
  'lost_data',
] as const
export type RejectReason = (typeof rejectReasons)[number]

export interface BootstrapUpdate {
  readonly kind: 'bootstrapUpdate'
  readonly clusterId: ClusterId | null
  readonly bootstrapped: boolean
}

export interface RaftFrame {
  readonly kind: 'raft'
  /** Proves that the sender is a voter; null while it is not. */
  readonly voter: VoterProof | null
  readonly message: Message
}

/** Forwards commands from the sender's clients to the leader, in the order of their command numbers. */
export interface Forward {
  readonly kind: 'forward'
  /** Identifies this batch. A command may be resent in another batch, and counts as rejected only if every copy was. */
  readonly batch: number
  readonly commands: readonly Uint8Array[]
}

/** Commands of a batch that were not appended, and never will be. */
export interface ForwardRejection {
  readonly kind: 'forwardRefused'
  readonly batch: number
  readonly reason: NotExecutedCode
  readonly numbers: readonly number[]
}

/** API error codes for a command that was definitely not executed. `disk_low` refers to the leader's disk. */
const notExecutedCodes = { no_leader: 0, overloaded: 1, disk_low: 2 } as const
export type NotExecutedCode = keyof typeof notExecutedCodes

/** Asks the leader to transfer leadership to a member, or to one of its choice if `to` is null. */
export interface TransferRequest {
  readonly kind: 'transferRequest'
  readonly to: NodeId | null
}

/** Asks the leader to make this disk the member's voting disk. The requester sees success in the log. */
export interface ReplaceRequest {
  readonly kind: 'replaceRequest'
  readonly member: NodeId
  readonly diskId: DiskId
}

export interface ReplaceRejection {
  readonly kind: 'replaceRefused'
  readonly member: NodeId
  readonly diskId: DiskId
  readonly reason: ReplaceRejectionReason
}

const replaceRejectionReasons = {
  notLeader: 0,
  transferring: 1,
  unknownMember: 2,
  takingOver: 3,
  underWay: 4,
  alreadyCurrent: 5,
} as const
export type ReplaceRejectionReason = keyof typeof replaceRejectionReasons

/** Asks the leader to upgrade the cluster version, ignoring the members in `without`. Success shows in the log. */
export interface UpgradeRequest {
  readonly kind: 'raiseRequest'
  readonly version: ClusterVersion
  readonly without: readonly NodeId[]
}

/** The digest of the sender's checkpoint at that index (S7). */
export interface DigestReport {
  readonly kind: 'digest'
  readonly index: Index
  readonly digest: Digest
}

/** Shows that the sender is alive. The link layer consumes it and does not deliver it to the node. */
export interface Keepalive {
  readonly kind: 'keepalive'
}

const listMax = 1_000_000

/** Encoded as two values: the disk ID, and the index since which that disk is a voter. */
const voterProof: Field<VoterProof | null> = {
  put: (voter, row) => void row.push(voter?.disk ?? null, voter?.since ?? 0),
  take: (reader) => {
    const from = reader.orNull(takeDiskId)
    const since = index.take(reader)
    return from === null ? null : { disk: from, since }
  },
}

const layout = layoutOfKinds<LinkFrame>('frame', {
  hello: [1, { to: node, from: handshake }],
  welcome: [2, { from: handshake }],
  rejected: [3, { reason: enumAsText(rejectReasons), detail: text(1000), absentAt: addedLater(orNull(index), null) }],
  bootstrapUpdate: [4, { clusterId: orNull(clusterId), bootstrapped: flag }],
  raft: [5, { voter: voterProof, message }],
  forward: [6, { batch: count, commands: { take: (reader) => reader.bytesList(listMax) } }],
  forwardRefused: [
    7,
    { batch: count, reason: enumAsNumber(notExecutedCodes), numbers: { take: (reader) => reader.counts(listMax) } },
  ],
  transferRequest: [8, { to: orNull(node) }],
  keepalive: [9, {}],
  replaceRequest: [10, { member: node, diskId: disk }],
  replaceRefused: [11, { member: node, diskId: disk, reason: enumAsNumber(replaceRejectionReasons) }],
  digest: [12, { index, digest }],
  raiseRequest: [18, { version: clusterVersion, without: nodes }],
  ...snapshotFrames,
  ...memberFrames,
  ...statusFrames,
  ...healthFrames,
})

export function encodeFrame(frame: LinkFrame): Uint8Array {
  const row: unknown[] = []
  layout.put(frame, row)
  return pack(row)
}

/** Decodes a frame; throws FormatError if the bytes are not one. */
export function decodeFrame(bytes: Uint8Array): LinkFrame {
  return takeWhole(unpack(bytes), layout.take)
}
