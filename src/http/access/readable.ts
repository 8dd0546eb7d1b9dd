// What is shown to callers who may read only some locks.
import type { Rights } from '../../access/rights.ts'
import type { LockName } from '../../base/ids.ts'
import type { SessionView } from '../../lockfsm/views.ts'
import type { ProblemDetails } from '../problem.ts'
import type { Pass } from './pass.ts'

export interface PageAsked {
  readonly prefix: string
  readonly after: LockName | null
  readonly limit: number
}

interface Listing<Row> {
  /** In byte order of the names. */
  rows(page: PageAsked): readonly Row[]
  nameOf(row: Row): LockName
}

/**
 * Each readable range is listed by itself, so a page costs the same however much others hold. `next` is the `after` of the
 * next page, null on the last.
 */
export function readablePage<Row>(
  rights: Rights,
  { prefix, after, limit }: PageAsked,
  listing: Listing<Row>,
): { rows: readonly Row[]; next: LockName | null } {
  const rows: Row[] = []
  for (const range of rights.within('read', prefix)) {
    // One more than fits says that there is a next page.
    if ('prefix' in range) rows.push(...listing.rows({ prefix: range.prefix, after, limit: limit + 1 - rows.length }))
    else
      rows.push(
        ...listing.rows({ prefix: range.lock, after, limit: 1 }).filter((row) => listing.nameOf(row) === range.lock),
      )
    const last = rows[limit - 1]
    if (rows.length > limit && last !== undefined) return { rows: rows.slice(0, limit), next: listing.nameOf(last) }
  }
  return { rows, next: null }
}

export const unreadableSession: ProblemDetails = {
  code: 'forbidden',
  detail: 'the session is of somebody else, and has no lock that the caller may read',
}

/** All of it for its owner; for others what concerns the locks that they may read, and null if nothing does. */
export function readableOf(session: SessionView, pass: Pass): SessionView | null {
  const { rights, identity } = pass
  if (session.identity === identity) return session
  const holds = session.holds.filter(({ lock }) => rights.on('read', lock))
  const waits = session.waits
    .filter(({ lock }) => rights.on('read', lock))
    .map((wait) => ({ ...wait, requestId: pass.shownRequestId(wait.requestId, session.identity) }))
  return rights.onAll('read') || holds.length + waits.length > 0 ? { ...session, holds, waits } : null
}
