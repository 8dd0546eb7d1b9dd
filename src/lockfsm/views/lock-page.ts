// One page of the holders and waiters of a lock. Each list continues after the last entry that an earlier page showed.
// A waiter that is granted in between gets a higher token than any listed holder, so the next page shows it as a holder.
// Every request that lasts from the first page to the last is therefore listed.
import { visitHolders } from '../rules/holders.ts'
import { multiLockWaitsFor } from '../rules/multi-lock.ts'
import { countQueuedBefore, isShownAsHeld, tokenOf } from '../rules/results.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { holdersScannedPerRead } from './wait-details.ts'

/** Where the earlier pages have ended: at a token, and at a sequence number for each list of waiters. */
export interface LockPosition {
  readonly holder: number
  readonly waiter: number
  readonly multiLockWaiter: number
}

export interface LockPageRequest {
  readonly after: LockPosition
  /** The most entries in each list. */
  readonly limit: number
}

export const startOfLock: LockPosition = { holder: 0, waiter: 0, multiLockWaiter: 0 }

interface LockPage {
  readonly holders: readonly Request[]
  readonly waiters: readonly Request[]
  readonly multiLockWaiters: readonly Request[]
  /** Null on the last page. */
  readonly next: LockPosition | null
}

interface ListPage {
  readonly requests: readonly Request[]
  readonly last: number
  readonly hasMore: boolean
}

export function lockPage(state: LockState, lock: Lock, { after, limit }: LockPageRequest): LockPage {
  const holders = holderPage(state, lock, { after: after.holder, limit })
  const queued = lock.queue.first(limit + 1, countQueuedBefore(lock, after.waiter + 1))
  const waiters = waiterPage(queued, { after: after.waiter, limit })
  const multiLocks = multiLockWaitsFor(state, lock)
    .map(({ request }) => request)
    .filter(({ sequence }) => sequence > after.multiLockWaiter)
  const multiLockWaiters = waiterPage(multiLocks, { after: after.multiLockWaiter, limit })
  const hasMore = holders.hasMore || waiters.hasMore || multiLockWaiters.hasMore
  return {
    holders: holders.requests,
    waiters: waiters.requests,
    multiLockWaiters: multiLockWaiters.requests,
    next: hasMore ? { holder: holders.last, waiter: waiters.last, multiLockWaiter: multiLockWaiters.last } : null,
  }
}

interface ListRange {
  readonly after: number
  readonly limit: number
}

/** During a backlog most grants may have ended, so the page also ends when it has scanned too many. */
function holderPage(state: LockState, lock: Lock, { after, limit }: ListRange): ListPage {
  const requests: Request[] = []
  let last = after
  let scanned = 0
  let hasMore = false
  const visit = (grant: Request): boolean => {
    const isShown = isShownAsHeld(state, grant)
    hasMore = ++scanned > holdersScannedPerRead || (isShown && requests.length === limit)
    if (hasMore) return false
    if (isShown) requests.push(grant)
    last = tokenOf(grant)
    return true
  }
  visitHolders(lock, Infinity, visit, after)
  return { requests, last, hasMore }
}

function waiterPage(remaining: readonly Request[], { after, limit }: ListRange): ListPage {
  const requests = remaining.slice(0, limit)
  return { requests, last: requests.at(-1)?.sequence ?? after, hasMore: remaining.length > limit }
}
