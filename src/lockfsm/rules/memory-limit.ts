// Enforces the memory limit (DESIGN 10). Every member announces in the log how much memory it has for the lock table,
// and the minimum applies to all. All replicas therefore reject the same commands, and none receives a state too large
// for it. Only commands that create records are rejected; retries, renewals and releases still succeed.
import { assert } from '../../base/assert.ts'
import type { ClusterTime, NodeId } from '../../base/ids.ts'
import { evictOldTokens } from '../dedup/ended-tokens.ts'
import { nextBucketExpiry } from '../dedup/tombstones.ts'
import type { Capacity } from '../state/command.ts'
import { usedBytes } from '../state/usage.ts'
import type { Rejection } from '../state/outcome.ts'
import type { LockState } from '../state/state.ts'
import { quotaExceeded } from './results.ts'
import { isBounded } from './work-budget.ts'

/**
 * The free memory that any new record requires, whatever its size, so that small requests cannot starve large ones. It
 * fits a session or lock with the longest strings. The last multi-lock request admitted may exceed the limit.
 */
export const headroomBytes = 16 * 1024
/**
 * The share of the limit that ended tokens may use. They only explain rejections and must not block work for an hour.
 */
const endedTokensShare = 1 / 8
const endedTokensBytesMin = 1024 * 1024
/** More tokens than one entry can end, so that eviction keeps up. */
const tokensEvictedMax = 8_000

export function setCapacity(state: LockState, node: NodeId, { memoryBytes, shortage }: Capacity): void {
  const known = state.epochs.get(node)
  assert(known !== undefined, 'a node whose command is applied has an epoch')
  known.memoryBytes = memoryBytes
  known.shortage = shortage
  state.memoryLimit = minAnnouncedMemory(state)
}

/** Returns the smallest memory capacity that a member has announced, or null if none has. */
export function minAnnouncedMemory({ epochs }: LockState): number | null {
  const announced = [...epochs.values()].flatMap(({ memoryBytes }) => memoryBytes ?? [])
  return announced.length === 0 ? null : Math.min(...announced)
}

/** Returns a quota rejection if there is no memory for a new record, and null otherwise. */
export function checkMemoryQuota(state: LockState): Rejection | null {
  const { memoryLimit } = state
  if (memoryLimit === null || usedBytes(state) + headroomBytes <= memoryLimit) return null
  return quotaExceeded('memory', memoryLimit)
}

/** Evicts ended tokens that are too old or use too much memory. Later entries evict those beyond the per-entry cap. */
export function evictEndedTokens(state: LockState): void {
  const { endedTokens, memoryLimit, time } = state
  const bytesMax = memoryLimit === null ? Infinity : Math.max(endedTokensBytesMin, memoryLimit * endedTokensShare)
  evictOldTokens(endedTokens, time, bytesMax, isBounded(state) ? tokensEvictedMax : Infinity)
}

/**
 * Returns when a full table next frees memory by dropping tombstones. Cluster time advances only while a deadline is
 * pending, so without this one a table full of tombstones would stay full.
 */
export function nextMemoryRelease(state: LockState): ClusterTime | null {
  return checkMemoryQuota(state) === null ? null : nextBucketExpiry(state.tombstones)
}
