// The records that checkpoints, snapshots and the digest consist of. They contain everything that `apply` reads and
// nothing else, so equal states have equal records. Their shapes are plain data and must stay stable.
import type {
  ClusterTime,
  ClusterVersion,
  LockName,
  NodeId,
  ProcessEpoch,
  RequestId,
  Sequence,
  SessionId,
  Token,
} from '../../base/ids.ts'
import type { Actor, Capacity, CommandId } from './command.ts'
import type { EndedToken } from '../dedup/ended-tokens.ts'
import type { Releases } from '../dedup/release-blocks.ts'
import type { Tombstone } from '../dedup/tombstones.ts'
import type { IdentitiesRecord, KeyUsesRecord } from './identities.ts'
import type { RunRecord, ScheduleRecord } from './run-record.ts'
import type { StoredOptions, Revocation } from './lock-options.ts'
import type { TakenReason } from '../../base/enums.ts'
import type { Pause } from './pauses.ts'
import type { QuarantinedScope } from './quarantine.ts'

export type StateRecord =
  | CountersRecord
  | NodeEpochRecord
  | SessionRecord
  | RequestRecord
  | RequestTombstoneRecord
  | OpeningTombstoneRecord
  | ReleasedTokenRecord
  | ReleaseBlockRecord
  | EndedTokenRecord
  | RunRecord
  | ScheduleRecord
  | GroupRecord
  | IdentitiesRecord
  | KeyUsesRecord

/** A partition group that has had workers (rules/groups.ts). Each change replaces the record. From version 7 on. */
export interface GroupRecord {
  readonly kind: 'group'
  readonly sequence: Sequence
  readonly name: LockName
  /** The length of the list that a worker last published, and that worker's identity. */
  readonly partitions: number
  readonly identity: string | null
}

export interface CountersRecord {
  readonly kind: 'counters'
  readonly time: ClusterTime
  readonly nextSequence: Sequence
  readonly nextToken: Token
  readonly nextEnding: number
  readonly version: ClusterVersion
  readonly sweep: Sweep | null
  /** Unfinished lock breaks; null if there are none. */
  readonly breaks: readonly Break[] | null
  readonly quarantineUntil: ClusterTime | null
  readonly quarantinedScopes: readonly QuarantinedScope[] | null
  readonly pauses: readonly Pause[] | null
  readonly requiresAccess: boolean
  /** Sorted by bucket and identity; null if there are none. */
  readonly tombstoneCharges: readonly TombstoneCharge[] | null
}

/** The tombstones of one bucket that count toward an identity's quota. */
export interface TombstoneCharge {
  readonly bucket: number
  readonly identity: string
  readonly count: number
  readonly bytes: number
}

export interface NodeEpochRecord extends Capacity {
  readonly kind: 'nodeEpoch'
  readonly node: NodeId
  readonly epoch: ProcessEpoch
  readonly number: number
}

/** The session's id is not stored: it is `s-` followed by the sequence number. */
export interface SessionRecord {
  readonly kind: 'session'
  readonly sequence: Sequence
  readonly requestId: RequestId
  readonly openedTtlMs: number
  readonly ttlMs: number
  readonly deadline: ClusterTime
  readonly name: string | null
  readonly metadata: string | null
  readonly attempts: readonly CommandId[]
  readonly reclaimAt: ClusterTime | null
  readonly claimed: boolean
  readonly lost: number
  readonly identity: string | null
  readonly supportsRevoke: boolean
  readonly taken: readonly TakenGrant[] | null
  readonly revocation: Revocation | null
  readonly closure: Closure | null
  readonly cleanupAt: ClusterTime | null
}

export interface RequestRecord extends StoredOptions {
  readonly kind: 'request'
  readonly sequence: Sequence
  readonly requestId: RequestId
  readonly lock: LockName
  readonly session: SessionId | null
  readonly owner: string | null
  readonly metadata: string | null
  readonly askedTtlMs: number | null
  readonly ttlMs: number | null
  readonly attempts: readonly Attempt[]
  readonly answeredAttempts: readonly CommandId[]
  /** Null while the request waits. */
  readonly token: Token | null
  readonly since: ClusterTime
  readonly deadline: ClusterTime | null
  readonly reclaimAt: ClusterTime | null
  readonly claimed: boolean
  readonly isMultiplexed: boolean
}

/** The tombstone of an ended request, keyed by its request id. */
export type RequestTombstoneRecord = Tombstone & {
  readonly kind: 'rememberedRequest'
  readonly bucket: number
  readonly session: SessionId | null
  readonly requestId: RequestId
}

/** The tombstone of the request id that opened a session that has ended. */
export interface OpeningTombstoneRecord {
  readonly kind: 'rememberedOpening'
  readonly bucket: number
  readonly requestId: RequestId
  readonly session: SessionId
}

/** The tombstone of a released token. It is keyed by the token and outlives the grant's session. */
export interface ReleasedTokenRecord {
  readonly kind: 'releasedToken'
  readonly bucket: number
  readonly token: Token
  readonly lock: LockName
}

/** A block of tombstones of released grants. The last block of a bucket grows until it is full. */
export interface ReleaseBlockRecord extends Releases {
  readonly kind: 'releaseBlock'
  readonly bucket: number
  readonly number: number
}

/** A token whose grant ended other than by release. */
export interface EndedTokenRecord extends EndedToken {
  readonly kind: 'endedToken'
}

/** A position in the index of waiters. `session` is the session's sequence number, or 0 without a session. */
export interface WaitPosition {
  readonly session: number
  readonly sequence: number
}

/** The progress of a scan of all waiters (sweep.ts). The position is that of the last waiter visited. */
export interface Sweep extends WaitPosition {
  /** For each lost node, the last command whose attempt is to be removed. */
  readonly lostNodes: readonly CommandId[]
  /** The unattended waiters of each identity are canceled if their sequence number is below `before`. */
  readonly identities: readonly { readonly identity: string; readonly before: Sequence }[]
}

/** An unfinished break: the lock's grants with tokens under `below` have ended but are not all removed (break.ts). */
export interface Break {
  readonly lock: LockName
  readonly below: Token
  readonly reason: string | null
}

/** How a session was closed, which decides whether the lock delays of its grants apply. */
export interface Closure {
  readonly isForced: boolean
  readonly by: Actor | null
}

export interface TakenGrant {
  readonly token: Token
  readonly endedBy: TakenReason
  readonly reason: string | null
  readonly listedUntil: ClusterTime
}

/** One client call for a request. Its command id distinguishes it from retries of the same request (H10, H11). */
export interface Attempt extends CommandId {
  /** The time of the log entry that contained the attempt. `validForMs` is measured from it. */
  readonly carriedAt: ClusterTime
  /** When the call's long poll times out. */
  readonly pollUntil: ClusterTime
}

/** Individual tombstone records. They expire a whole bucket at a time. */
export type TombstoneRecord = RequestTombstoneRecord | OpeningTombstoneRecord | ReleasedTokenRecord

/** The key of a record. It is unique within a state and is never reused. */
export type RecordName =
  | Pick<CountersRecord, 'kind'>
  | Pick<IdentitiesRecord, 'kind'>
  | Pick<KeyUsesRecord, 'kind'>
  | Pick<NodeEpochRecord, 'kind' | 'node'>
  | Pick<SessionRecord, 'kind' | 'sequence'>
  | Pick<RequestRecord, 'kind' | 'sequence'>
  | Pick<RequestTombstoneRecord, 'kind' | 'bucket' | 'session' | 'requestId'>
  | Pick<OpeningTombstoneRecord, 'kind' | 'bucket' | 'requestId'>
  | Pick<ReleasedTokenRecord, 'kind' | 'bucket' | 'token'>
  | Pick<ReleaseBlockRecord, 'kind' | 'bucket' | 'number'>
  | Pick<EndedTokenRecord, 'kind' | 'ordinal'>
  | Pick<RunRecord, 'kind' | 'sequence'>
  | Pick<ScheduleRecord, 'kind' | 'sequence'>
  | Pick<GroupRecord, 'kind' | 'sequence'>

/** An in-memory object with a mutable checkpoint record. It stores the record's contribution to the digest. */
export interface RecordOwner {
  /** The record's hash as counted in the last checkpoint's digest; 0 if no checkpoint contains it. */
  digested: number
}

export type RecordChange =
  /** The owner is null for immutable records. */
  | { readonly kind: 'put'; readonly record: StateRecord; readonly owner: RecordOwner | null }
  /** For a record without an owner, `was` is its content, from which its hash can be recomputed. */
  | {
      readonly kind: 'remove'
      readonly record: RecordName
      readonly owner: RecordOwner | null
      readonly was: StateRecord | null
    }
  /** Removes all records of a tombstone bucket, including any that were deleted individually since the last delta. */
  | { readonly kind: 'dropBucket'; readonly bucket: number }
