// The limit on memory (DESIGN 10). Every member announces in the log how much it has for the lock table, and the least of
// that is the limit of all. So all replicas refuse the same commands, and none is sent a state that it cannot hold. Only
// what makes new records is refused; repeats, renewals and whatever ends something go on.
import { assert } from '../../base/assert.ts'
import type { ClusterTime, NodeId } from '../../base/ids.ts'
import { forgetOldTokens } from '../memory/ended-tokens.ts'
import { nextForgetting } from '../memory/remembered.ts'
import type { Capacity } from '../state/command.ts'
import { usedBytes } from '../state/footprint.ts'
import type { Refused } from '../state/outcome.ts'
import type { LockState } from '../state/state.ts'
import { quotaExceeded } from './answers.ts'
import { isBounded } from './work.ts'

/**
 * Enough for a session or a lock with the longest texts; a last request for several locks may go beyond the limit. A full
 * table refuses small ones, too, or these would starve the others.
 */
const roomBytes = 16 * 1024
/** Ended tokens only explain refusals, and are kept for an hour. They must not keep new work out for so long. */
const endedTokensShare = 1 / 8
const endedTokensBytesMin = 1024 * 1024
/** More than an entry can end, so that forgetting keeps up. */
const tokensForgottenMax = 8_000

export function setCapacity(state: LockState, node: NodeId, { memoryBytes, shortage }: Capacity): void {
  const known = state.epochs.get(node)
  assert(known !== undefined, 'a node whose command is applied has an epoch')
  known.memoryBytes = memoryBytes
  known.shortage = shortage
  state.memoryLimit = leastMemory(state)
}

/** Null while no member has announced any. */
export function leastMemory({ epochs }: LockState): number | null {
  const announced = [...epochs.values()].flatMap(({ memoryBytes }) => memoryBytes ?? [])
  return announced.length === 0 ? null : Math.min(...announced)
}

/** The refusal for a command that would make a new record; null if there is room. */
export function memoryQuota(state: LockState): Refused | null {
  const { memoryLimit } = state
  if (memoryLimit === null || usedBytes(state) + roomBytes <= memoryLimit) return null
  return quotaExceeded('memory', memoryLimit)
}

/** Forgets the ended tokens that are too old or take too much memory. Later entries forget those beyond the bound. */
export function forgetEndedTokens(state: LockState): void {
  const { endedTokens, memoryLimit, time } = state
  const bytesMax = memoryLimit === null ? Infinity : Math.max(endedTokensBytesMin, memoryLimit * endedTokensShare)
  forgetOldTokens(endedTokens, time, bytesMax, isBounded(state) ? tokensForgottenMax : Infinity)
}

/**
 * When a full table gets room by forgetting. Cluster time stands still while nothing is due, so a table that is full of
 * ended requests would stay full.
 */
export function nextRelief(state: LockState): ClusterTime | null {
  return memoryQuota(state) === null ? null : nextForgetting(state.remembered)
}
