// Finds the few locks of a kind among very many. An index for each kind would cost every acquire something, so a search
// looks through the names instead, a bounded stretch for each page.
import type { LockName } from '../ids.ts'
import type { LockKind } from '../words.ts'
import { sortedFrom } from './collections/sorted.ts'
import { severalWaitsFor } from './rules/several.ts'
import { isRequestOver } from './state/due.ts'
import type { Lock, LockState } from './state/state.ts'
import { isBeforePage, summaryOf } from './views.ts'
import type { LockSummary } from './views.ts'

const isOfKind: Readonly<Record<LockKind, (state: LockState, lock: Lock) => boolean>> = {
  contended: (state, lock) => lock.queue.length > 0 || severalWaitsFor(state, lock).length > 0,
  elections: ({ time }, { holder }) =>
    holder?.metadata?.startsWith('{"value":') === true && !isRequestOver(holder, time),
}

/** In byte order of their names. */
export function stretchOfLocks(
  state: LockState,
  { prefix, after, limit }: { prefix: string; after: LockName | null; limit: number },
): readonly Lock[] {
  const stretch: Lock[] = []
  for (const lock of sortedFrom(state.locksByName, isBeforePage(prefix, after))) {
    if (stretch.length >= limit || !lock.name.startsWith(prefix)) break
    stretch.push(lock)
  }
  return stretch
}

/** `next` is the name after which the search goes on, null at the end. */
export function searchLocks(
  state: LockState,
  stretch: { readonly rows: readonly Lock[]; readonly next: LockName | null },
  { only, limit }: { only: LockKind; limit: number },
): { rows: readonly LockSummary[]; next: LockName | null } {
  const found = stretch.rows.filter((lock) => isOfKind[only](state, lock))
  const rows = found.slice(0, limit).map((lock) => summaryOf(state, lock))
  return { rows, next: found.length > limit ? (rows.at(-1)?.lock ?? null) : stretch.next }
}
