// Reads all holders and waiters of a lock, page by page. The result is complete, or the read fails.
import type { LockStatus } from './responses.ts'

export type LockPageQuery = Partial<{ readonly cursor: string; readonly limit: number }>

export type WholeLock = Omit<LockStatus, 'cursor'>

/** The most entries that a node returns for one request. */
export const pageMax = 1000

export async function readWholeLock(readPage: (query: LockPageQuery) => Promise<LockStatus>): Promise<WholeLock> {
  let lock = await readPage({ limit: pageMax })
  while (typeof lock.cursor === 'string') lock = append(lock, await readPage({ cursor: lock.cursor, limit: pageMax }))
  const { cursor: _cursor, ...whole } = lock
  return whole
}

/** Whether a row of a listing omits some of its lock's holders. */
export function lacksHolders({ holders, holderCount = 0 }: Pick<LockStatus, 'holders' | 'holderCount'>): boolean {
  return holderCount > holders.length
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
