// Tombstones of ended requests, kept for 60 to 70 s of cluster time. They let a retry learn how its request ended, and
// make a delayed duplicate harmless (H15). They are grouped in 10 s buckets that are dropped whole, so expiry costs
// nothing per tombstone. Most are numbers in Maps rather than objects, because half a million exist at full rate. A
// session's tombstones are deleted with the session. Released tokens are stored separately, so a retried release gets
// the same result after its session has closed.
import { asClusterTime } from '../../base/ids.ts'
import type { ClusterTime, LockName, RequestId, SessionId, Token } from '../../base/ids.ts'
import type { Cancellation, NonReleaseEndReason, GrantEndReason } from '../../base/enums.ts'
import { ShardedMap } from '../collections/sharded-map.ts'
import { textBytes } from '../collections/memory-costs.ts'
import {
  allBuckets,
  candidateBuckets,
  clearBucket,
  createFilter,
  isCandidate,
  addToFilter,
} from './request-id-filter.ts'
import type { RequestIdFilter } from './request-id-filter.ts'
import { addRelease, countReleases } from './release-blocks.ts'
import type { Release, ReleaseBlock } from './release-blocks.ts'

/** How a request ended. Its token is null if it was never granted. */
export type Tombstone =
  | { readonly how: GrantEndReason; readonly token: Token }
  | { readonly how: Cancellation; readonly token: null }

/** The compact form of a tombstone. A release, by far the most common case, is stored as just its token. */
export type PackedTombstone = Token | Cancellation | { readonly how: NonReleaseEndReason; readonly token: Token }

export interface Tombstones {
  /** The number of ended requests that have a tombstone or a released token. `rememberedMax` bounds it. */
  count: number
  /** The bytes taken by the lock names of released tokens. */
  nameBytes: number
  /** Sorted by bucket number. */
  readonly buckets: Bucket[]
  /** Derived. Null while there are so few tombstones that lookups are as fast without a filter. */
  filter: RequestIdFilter | null
}

/** The tombstones created in the 10 s of cluster time that begin at `number` * 10 s. */
export interface Bucket {
  readonly number: number
  /** The size of `released`, plus the tombstones in the other maps that are not releases. */
  count: number
  nameBytes: number
  readonly sessionless: ShardedMap<RequestId, PackedTombstone>
  /** Tombstones of requests with a session, if they are checkpointed as individual records. */
  readonly bySession: BySession
  /** Those checkpointed in release blocks. They are separate so that an ending session can drop them without a scan. */
  readonly inBlocksBySession: BySession
  readonly openings: Map<RequestId, SessionId>
  readonly released: Map<Token, LockName>
  /** Sorted by block number. Every release in a block is also in the maps above. */
  readonly blocks: ReleaseBlock[]
  /** The number and size of the tombstones that each identity has caused in this bucket (state/usage.ts). */
  readonly charges: Map<string, { count: number; bytes: number }>
}

type BySession = Map<SessionId, Map<RequestId, PackedTombstone>>

/** Identifies a request: by its id, and its session if it has one. */
export interface RequestKey {
  readonly session: SessionId | null
  readonly requestId: RequestId
}

/**
 * The tombstones that were deleted from one bucket when a session ended. Those in release blocks are omitted, because
 * they have no checkpoint records to remove.
 */
export interface DroppedTombstones {
  readonly session: SessionId
  readonly bucket: number
  readonly requests: ReadonlyMap<RequestId, PackedTombstone>
}

const bucketMs = 10_000
/** The current bucket and six full ones, so that every dropped tombstone is more than 60 s old. */
const bucketsKept = 7
/** Up to this many tombstones, the maps fit in the CPU caches and need no filter. */
const unfilteredMax = 5_000

export function createTombstones(): Tombstones {
  return { count: 0, nameBytes: 0, buckets: [], filter: null }
}

export function bucketNumber(time: ClusterTime): number {
  return Math.floor(time / bucketMs)
}

/** Returns the number of the oldest bucket that is still retained at `time`. */
export function oldestBucketAt(time: ClusterTime): number {
  return Math.max(0, bucketNumber(time) - bucketsKept + 1)
}

export function bucketNumbers({ buckets }: Tombstones): readonly number[] {
  return buckets.map(({ number }) => number)
}

export function addRequestTombstone(
  tombstones: Tombstones,
  bucket: number,
  key: RequestKey,
  tombstone: Tombstone,
): void {
  const target = ensureBucket(tombstones, bucket)
  store(target.sessionless, target.bySession, key, packTombstone(tombstone))
  if (tombstones.filter !== null) addToFilter(tombstones.filter, key.requestId, bucket)
  // A release is counted through its entry in `released`, which outlives the session.
  if (tombstone.how !== 'released') addCount(tombstones, target, 1)
}

/** Adds the lookup entry for a release that is checkpointed in a block. */
export function indexBlockRelease(tombstones: Tombstones, bucket: number, release: Release): void {
  const target = ensureBucket(tombstones, bucket)
  store(target.sessionless, target.inBlocksBySession, release, release.token)
  if (tombstones.filter !== null) addToFilter(tombstones.filter, release.requestId, bucket)
}

function store(
  sessionless: Bucket['sessionless'],
  bySession: BySession,
  key: RequestKey,
  tombstone: PackedTombstone,
): void {
  if (key.session === null) return sessionless.set(key.requestId, tombstone)
  const ofSession = bySession.get(key.session)
  if (ofSession !== undefined) ofSession.set(key.requestId, tombstone)
  else bySession.set(key.session, new Map([[key.requestId, tombstone]]))
}

export function addTokenTombstone(tombstones: Tombstones, bucket: number, token: Token, lock: LockName): void {
  const target = ensureBucket(tombstones, bucket)
  target.released.set(token, lock)
  target.nameBytes += textBytes(lock)
  tombstones.nameBytes += textBytes(lock)
  addCount(tombstones, target, 1)
}

/** Adds the tombstone of a released request and appends it to a block of its bucket. Returns the block. */
export function appendRelease(tombstones: Tombstones, bucket: number, release: Release): ReleaseBlock {
  indexBlockRelease(tombstones, bucket, release)
  return addRelease(ensureBucket(tombstones, bucket).blocks, bucket, release)
}

/** Blocks may be loaded in any order, and are sorted afterwards. */
export function loadBlock(tombstones: Tombstones, block: ReleaseBlock): void {
  ensureBucket(tombstones, block.bucket).blocks.push(block)
}

export function addOpeningTombstone(
  tombstones: Tombstones,
  bucket: number,
  requestId: RequestId,
  session: SessionId,
): void {
  const target = ensureBucket(tombstones, bucket)
  target.openings.set(requestId, session)
  addCount(tombstones, target, 1)
}

export function findRequestTombstone(tombstones: Tombstones, key: RequestKey): Tombstone | null {
  const { filter, buckets } = tombstones
  const bits = filter === null ? allBuckets : candidateBuckets(filter, key.requestId)
  for (const bucket of buckets) {
    if (!isCandidate(bits, bucket.number)) continue
    const { session, requestId } = key
    const tombstone =
      session === null
        ? bucket.sessionless.get(requestId)
        : (bucket.inBlocksBySession.get(session)?.get(requestId) ?? bucket.bySession.get(session)?.get(requestId))
    if (tombstone !== undefined) return unpackTombstone(tombstone)
  }
  return null
}

/** Returns the ended session that this request id opened, or null. */
export function findOpeningTombstone(tombstones: Tombstones, requestId: RequestId): SessionId | null {
  for (const bucket of tombstones.buckets) {
    const session = bucket.openings.get(requestId)
    if (session !== undefined) return session
  }
  return null
}

/** Whether `token` was issued for `lock` and has been released. */
export function wasReleased(tombstones: Tombstones, lock: LockName, token: Token): boolean {
  return lockOfReleased(tombstones, token) === lock
}

/** Returns the lock of a released token, or null if the token has no tombstone. */
export function lockOfReleased(tombstones: Tombstones, token: Token): LockName | null {
  for (const bucket of tombstones.buckets) {
    const lock = bucket.released.get(token)
    if (lock !== undefined) return lock
  }
  return null
}

/** Deletes and returns the tombstones of an ended session, whose requests can no longer be retried. */
export function dropSessionTombstones(tombstones: Tombstones, session: SessionId): readonly DroppedTombstones[] {
  const forgotten: DroppedTombstones[] = []
  for (const bucket of tombstones.buckets) {
    bucket.inBlocksBySession.delete(session)
    const requests = bucket.bySession.get(session)
    if (requests === undefined) continue
    bucket.bySession.delete(session)
    addCount(tombstones, bucket, countReleased(bucket, requests) - requests.size)
    forgotten.push({ session, bucket: bucket.number, requests })
  }
  return forgotten
}

/** Counts the releases in `requests`. From cluster version 3 on all releases are in blocks, so no scan is needed. */
function countReleased({ blocks, released }: Bucket, requests: ReadonlyMap<RequestId, PackedTombstone>): number {
  if (countReleases(blocks) === released.size) return 0
  let count = 0
  for (const tombstone of requests.values()) if (typeof tombstone === 'number') count += 1
  return count
}

/** Drops and returns every bucket whose tombstones are all more than 60 s old. */
export function dropExpiredBuckets(tombstones: Tombstones, time: ClusterTime): readonly Bucket[] {
  const oldestKept = oldestBucketAt(time)
  const dropped: Bucket[] = []
  for (;;) {
    const oldest = tombstones.buckets[0]
    if (oldest === undefined || oldest.number >= oldestKept) return dropped
    dropped.push(oldest)
    tombstones.buckets.shift()
    tombstones.count -= oldest.count
    tombstones.nameBytes -= oldest.nameBytes
    if (tombstones.filter !== null) clearBucket(tombstones.filter, oldest.number)
  }
}

/** Returns when the oldest non-empty bucket will be dropped, or null if there are no tombstones. */
export function nextBucketExpiry({ buckets }: Tombstones): ClusterTime | null {
  const oldest = buckets.find(({ count, charges }) => count > 0 || charges.size > 0)
  return oldest === undefined ? null : asClusterTime((oldest.number + bucketsKept) * bucketMs)
}

function addCount(tombstones: Tombstones, bucket: Bucket, change: number): void {
  bucket.count += change
  tombstones.count += change
  if (tombstones.count > unfilteredMax) tombstones.filter ??= filterOf(tombstones.buckets)
}

function filterOf(buckets: readonly Bucket[]): RequestIdFilter {
  const filter = createFilter()
  for (const { number, sessionless, bySession, inBlocksBySession } of buckets) {
    for (const requests of [sessionless, ...bySession.values(), ...inBlocksBySession.values()]) {
      for (const requestId of requests.keys()) addToFilter(filter, requestId, number)
    }
  }
  return filter
}

/** Finds or creates a bucket. It is the newest one, except while records are loaded in arbitrary order. */
export function ensureBucket(tombstones: Tombstones, number: number): Bucket {
  const newest = tombstones.buckets.at(-1)
  return newest?.number === number ? newest : findOrInsertBucket(tombstones.buckets, number)
}

function findOrInsertBucket(buckets: Bucket[], number: number): Bucket {
  const index = buckets.findLastIndex((bucket) => bucket.number <= number)
  const found = buckets[index]
  if (found?.number === number) return found
  const bucket: Bucket = {
    number,
    count: 0,
    nameBytes: 0,
    sessionless: new ShardedMap(),
    bySession: new Map(),
    inBlocksBySession: new Map(),
    openings: new Map(),
    released: new Map(),
    blocks: [],
    charges: new Map(),
  }
  buckets.splice(index + 1, 0, bucket)
  return bucket
}

function packTombstone(tombstone: Tombstone): PackedTombstone {
  const { how, token } = tombstone
  if (token === null) return how
  return how === 'released' ? token : { how, token }
}

export function unpackTombstone(tombstone: PackedTombstone): Tombstone {
  if (typeof tombstone === 'number') return { how: 'released', token: tombstone }
  return typeof tombstone === 'string' ? { how: tombstone, token: null } : tombstone
}
