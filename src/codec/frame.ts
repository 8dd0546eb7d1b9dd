// What nodes send each other over a link: the handshake, then frames of the kinds below.
import type { ClusterId, ClusterVersion, Digest, DiskId, Index, NodeId } from '../base/ids.ts'
import type { Message, VoterProof } from '../raft/message.ts'
import { clusterId, clusterVersion, count, digest, disk, flag, index, node, nodes, text } from './fields.ts'
import { takeDiskId } from './identities.ts'
import { introduction } from './introduction.ts'
import type { Introduction } from './introduction.ts'
import { addedLater, layoutOfKinds, orNull, takeWhole, textOf, wordOf } from './layout.ts'
import type { Field } from './layout.ts'
import { memberFrames } from './member-frame.ts'
import type { Description, Inquiry, MemberFrame } from './member-frame.ts'
import { message } from './message.ts'
import { pack, unpack } from './packr.ts'
import { snapshotFrames } from './snapshot-frame.ts'
import type { SnapshotFrame } from './snapshot-frame.ts'

export type Frame =
  | Hello
  | Welcome
  | Rejected
  | FoundingUpdate
  | RaftFrame
  | Forward
  | ForwardRefused
  | TransferRequest
  | ReplaceRequest
  | ReplaceRefused
  | DigestReport
  | SnapshotFrame
  | MemberFrame
  | RaiseRequest

/** Everything that goes over a link: frames between nodes, and those that only the two ends of the link handle. */
export type LinkFrame = Frame | Keepalive | Inquiry | Description

/** The first frame of the node that dialled. */
export interface Hello {
  readonly kind: 'hello'
  /** The node that the dialler expects at the other end. */
  readonly to: NodeId
  readonly from: Introduction
}

/** The answer to Hello. */
export interface Welcome {
  readonly kind: 'welcome'
  readonly from: Introduction
}

/** The link is refused; the sender closes it after this frame. */
export interface Rejected {
  readonly kind: 'rejected'
  readonly reason: RejectReason
  readonly detail: string
  /** A committed entry as of which the refused node is no member; null if that is not why it is refused. */
  readonly absentAt: Index | null
}

/** Sent as text. */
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

export interface FoundingUpdate {
  readonly kind: 'foundingUpdate'
  readonly clusterId: ClusterId | null
  readonly founded: boolean
}

export interface RaftFrame {
  readonly kind: 'raft'
  /** Proves that the sender is a voter; null while it is not. */
  readonly voter: VoterProof | null
  readonly message: Message
}

/** Commands of the sender's clients, in the order of their numbers, for the leader. */
export interface Forward {
  readonly kind: 'forward'
  /**
   * Identifies this batch. A command may be sent again in another one, and is refused only when every copy of it was.
   */
  readonly batch: number
  readonly commands: readonly Uint8Array[]
}

/** Commands of a batch that were not appended, and never will be. */
export interface ForwardRefused {
  readonly kind: 'forwardRefused'
  readonly batch: number
  readonly reason: NotDoneCode
  readonly numbers: readonly number[]
}

/** Why a command was certainly not done, in the words of the API. `disk_low`: the leader is short of disk space. */
const notDoneCodes = { no_leader: 0, overloaded: 1, disk_low: 2 } as const
export type NotDoneCode = keyof typeof notDoneCodes

/** Asks the leader to hand leadership over to a member, or to one of its choice if null. */
export interface TransferRequest {
  readonly kind: 'transferRequest'
  readonly to: NodeId | null
}

/** Asks the leader to make this disk the member's voter. The log shows when it is done. */
export interface ReplaceRequest {
  readonly kind: 'replaceRequest'
  readonly member: NodeId
  readonly diskId: DiskId
}

export interface ReplaceRefused {
  readonly kind: 'replaceRefused'
  readonly member: NodeId
  readonly diskId: DiskId
  readonly reason: ReplaceRefusal
}

const replaceRefusals = {
  notLeader: 0,
  transferring: 1,
  unknownMember: 2,
  takingOver: 3,
  underWay: 4,
  alreadyCurrent: 5,
} as const
export type ReplaceRefusal = keyof typeof replaceRefusals

/** Asks the leader to raise the cluster to this version, without the members named. The log shows when it is done. */
export interface RaiseRequest {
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

/** Only shows that the sender is alive. The link itself handles it and passes it on to nobody. */
export interface Keepalive {
  readonly kind: 'keepalive'
}

const listMax = 1_000_000

/** Two positions: the disk, and the index from which it is a voter. */
const voterProof: Field<VoterProof | null> = {
  put: (voter, row) => void row.push(voter?.disk ?? null, voter?.since ?? 0),
  take: (reader) => {
    const [from, since] = [reader.orNull(takeDiskId), index.take(reader)]
    return from === null ? null : { disk: from, since }
  },
}

const layout = layoutOfKinds<LinkFrame>('frame', {
  hello: [1, { to: node, from: introduction }],
  welcome: [2, { from: introduction }],
  rejected: [3, { reason: textOf(rejectReasons), detail: text(1000), absentAt: addedLater(orNull(index), null) }],
  foundingUpdate: [4, { clusterId: orNull(clusterId), founded: flag }],
  raft: [5, { voter: voterProof, message }],
  forward: [6, { batch: count, commands: { take: (reader) => reader.bytesList(listMax) } }],
  forwardRefused: [
    7,
    { batch: count, reason: wordOf(notDoneCodes), numbers: { take: (reader) => reader.counts(listMax) } },
  ],
  transferRequest: [8, { to: orNull(node) }],
  keepalive: [9, {}],
  replaceRequest: [10, { member: node, diskId: disk }],
  replaceRefused: [11, { member: node, diskId: disk, reason: wordOf(replaceRefusals) }],
  digest: [12, { index, digest }],
  // Only for members that know cluster version 2.
  raiseRequest: [18, { version: clusterVersion, without: nodes }],
  ...snapshotFrames,
  ...memberFrames,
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
