// Reads all holders and waiters of a lock, page by page. The result is complete, or the read fails.
import { HoldfastError, isHoldfastError } from '../shared/errors.ts'
import type { LockStatus } from './responses.ts'

export type LockPageQuery = Partial<{ readonly cursor: string; readonly limit: number }>

export type WholeLock = Omit<LockStatus, 'cursor'>

const pageMax = 1000

/** The first request has no parameters, because a node before release 2.0.0 rejects them. */
export async function readWholeLock(readPage: (query: LockPageQuery) => Promise<LockStatus>): Promise<WholeLock> {
  let lock = await readPage({})
  if (lock.cursor === undefined && isTruncated(lock)) throw lackOfPages()
  while (typeof lock.cursor === 'string') {
    const page = await readPage({ cursor: lock.cursor, limit: pageMax }).catch((error: unknown) => {
      // During an upgrade, a later page may be requested from an older node.
      throw isLackOfPages(error) ? lackOfPages() : error
    })
    lock = append(lock, page)
  }
  const { cursor: _cursor, ...whole } = lock
  return whole
}

/** Whether a row of a listing, or the first page of a lock, omits some of its holders. */
export function lacksHolders({ holders, holderCount = 0 }: Pick<LockStatus, 'holders' | 'holderCount'>): boolean {
  return holderCount > holders.length
}

function isTruncated(lock: LockStatus): boolean {
  const { queue, queueLength, waitingForSeveral = [], severalCount = 0 } = lock
  return lacksHolders(lock) || queueLength > queue.length || severalCount > waitingForSeveral.length
}

/** Whether the error means that a node cannot list a lock in pages. */
export function isLackOfPages(error: unknown): error is HoldfastError {
  if (!isHoldfastError(error) || error.code !== 'invalid_request') return false
  return error.details.field === 'cursor' || error.details.field === 'limit'
}

function lackOfPages(): HoldfastError {
  const message = 'listing all holders and waiters of a lock needs release 2.0.0 or later: upgrade every node'
  return new HoldfastError('invalid_request', `invalid_request: ${message}`, { details: { field: 'cursor' } })
}

/** The lock may have changed hands between the pages. It must not seem to have holders that exclude each other. */
function append(earlier: LockStatus, page: LockStatus): LockStatus {
  const isStillShared = earlier.holderCount !== undefined && page.holderCount !== undefined
  const holders = isStillShared || page.holders.length === 0 ? [...earlier.holders, ...page.holders] : page.holders
  const granted = new Set(page.holders.map(({ sequence }) => sequence))
  const isWaiting = ({ sequence }: { readonly sequence: number }): boolean => !granted.has(sequence)
  const queue = [...earlier.queue.filter(isWaiting), ...page.queue]
  const multiLocks = [...(earlier.waitingForSeveral ?? []).filter(isWaiting), ...(page.waitingForSeveral ?? [])]
  return { ...page, holders, queue, ...(multiLocks.length > 0 && { waitingForSeveral: multiLocks }) }
}
