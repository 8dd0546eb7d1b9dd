import type { LockName } from '../base/ids.ts'
import type { LockKind } from '../base/enums.ts'
import { sortedFrom } from './collections/sorted.ts'
import { multiLockWaitsFor } from './rules/several.ts'
import { hasBacklog } from './rules/work.ts'
import { hasRequestEnded } from './state/due.ts'
import type { Lock, LockState } from './state/state.ts'
import { isBeforePage, summaryOf } from './views.ts'
import type { LockSummary } from './views.ts'
import { holdersScannedPerRead } from './waiting-views.ts'

/**
 * Filters for lock listings. An index per filter would slow down every acquire, so a filtered page scans a bounded
 * range of names instead. A page can therefore be short or empty without being the last.
 */
const isOfKind: Readonly<Record<LockKind, (state: LockState, lock: Lock) => boolean>> = {
  contended: (state, lock) => lock.queue.length > 0 || multiLockWaitsFor(state, lock).length > 0,
  elections: ({ time }, { holder }) =>
    holder?.metadata?.startsWith('{"value":') === true && !hasRequestEnded(holder, time),
}

/** The most locks that one page of a filtered listing scans. */
export const locksScannedMax = 20_000
/** The most locks that one page skips because all their holders have ended. */
const skippedMax = 4_000

interface Page {
  readonly prefix: string
  readonly after: LockName | null
  readonly limit: number
}

/** A range of lock records. `next` is the name after which the listing continues, or null at the end. */
interface LockRange {
  readonly rows: readonly Lock[]
  readonly next: LockName | null
}

/** Returns a range of lock records in byte order of their names. */
export function lockRange(state: LockState, { prefix, after, limit }: Page): LockRange {
  const rows: Lock[] = []
  for (const lock of sortedFrom(state.locksByName, isBeforePage(prefix, after))) {
    if (!lock.name.startsWith(prefix)) break
    if (rows.length >= limit) return { rows, next: rows.at(-1)?.name ?? after }
    rows.push(lock)
  }
  return { rows, next: null }
}

/**
 * Lists locks that have holders or waiters, in byte order of their names. Pass `next` as `after` for the next page; it
 * is null on the last. With `rangeOf`, the caller can omit locks that the client may not read.
 */
export function listLocks(
  state: LockState,
  { only, ...page }: Page & { readonly only?: LockKind | undefined },
  rangeOf = (searched: Page): LockRange => lockRange(state, searched),
): { locks: readonly LockSummary[]; next: LockName | null } {
  // Only during a backlog can a lock have a record although all its holders have ended.
  const isBehind = hasBacklog(state)
  const range = rangeOf({
    ...page,
    limit: only === undefined ? page.limit + (isBehind ? skippedMax : 0) : locksScannedMax,
  })
  const locks: LockSummary[] = []
  let scanned = 0
  for (const lock of range.rows) {
    if (only !== undefined && !isOfKind[only](state, lock)) continue
    const summary = summaryOf(state, lock)
    if (summary.holders.length > 0 || summary.waitedMs !== undefined) {
      if (locks.length >= page.limit) return { locks, next: locks.at(-1)?.lock ?? page.after }
      locks.push(summary)
    }
    if (isBehind) scanned += lock.group?.grants.size ?? 0
    if (scanned > holdersScannedPerRead / 2) return { locks, next: lock.name }
  }
  return { locks, next: range.next }
}
