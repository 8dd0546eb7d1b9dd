// Measures how much of each of its limits the lock table uses. A limit that applies to each session, lock or job is
// measured on the fullest one, and may count as unused below 1% (state/crowded.ts).
import { multiLockLimits, multiLockWaitsFor } from '../rules/multi-lock.ts'
import { pools } from '../rules/quotas.ts'
import { requestedRunsMax } from '../rules/schedules.ts'
import { pausesMax } from '../state/pauses.ts'
import type { LockState } from '../state/state.ts'
import { noUsage } from '../state/usage.ts'
import type { TableResource } from './shares.ts'

export interface LimitUsage {
  readonly used: number
  /** Infinity if there is no limit. */
  readonly max: number
  /** The name of the fullest session, lock, job or identity. */
  readonly fullest?: string
}

export function poolUsage(state: LockState, resource: TableResource): LimitUsage {
  const { total, max } = pools[resource].usage(state, noUsage)
  return { used: total, max }
}

export function pauseUsage({ pauses }: LockState): LimitUsage {
  return { used: pauses.length, max: pausesMax }
}

export function fullestSession({ crowded, limits }: LockState): LimitUsage {
  const { item, used } = largest(crowded.sessions, ({ requests }) => requests.size)
  return { used, max: limits.perSessionMax, ...(item !== null && { fullest: item.id }) }
}

export function longestQueue({ crowded, limits }: LockState): LimitUsage {
  const { item, used } = largest(crowded.queues, ({ queue }) => queue.length)
  return { used, max: limits.waitersPerLockMax, ...(item !== null && { fullest: item.name }) }
}

export function longestMultiLockQueue(state: LockState): LimitUsage {
  const { item, used } = largest(state.crowded.multiLockQueues, (lock) => multiLockWaitsFor(state, lock).length)
  return { used, max: multiLockLimits.perLockMax, ...(item !== null && { fullest: item.name }) }
}

export function mostRequestedRuns({ crowded }: LockState): LimitUsage {
  const { item, used } = largest(crowded.jobs, ({ schedule }) => schedule?.requested.length ?? 0)
  return { used, max: requestedRunsMax, ...(item !== null && { fullest: item.name }) }
}

function largest<Item>(items: Iterable<Item>, sizeOf: (item: Item) => number): { item: Item | null; used: number } {
  let found: { item: Item | null; used: number } = { item: null, used: 0 }
  for (const item of items) {
    const used = sizeOf(item)
    if (used > found.used) found = { item, used }
  }
  return found
}
