// Bounds the size of responses. A page of a list ends early if its rows are large, because a thousand locks with their
// holders' metadata can have 40 MB. A read that is usually small becomes a long read if its response is not.
import { limits } from '../../api/limits.ts'

interface PageSource<Page> {
  readonly read: (limit: number) => Page
  readonly rowsOf: (page: Page) => readonly object[]
}

/** A response of this size takes about a millisecond. It has room for a default page of ordinary holders and waiters. */
const shortRead = { bytesMax: 64 * 1024, rowsMax: 250 } as const

/**
 * Reads a page of at most `limit` rows, and if they are too large, reads it again with as many as fit. Each list thus
 * makes its own cursor. Reading is cheap, because a view shares its texts with the lock table. A page keeps at least one row.
 */
export function fittingPage<Page>(limit: number, { read, rowsOf }: PageSource<Page>): Page {
  const page = read(limit)
  const rows = rowsOf(page)
  const fitting = Math.max(1, countFitting(rows, limits.pageBytesMax))
  return fitting < rows.length ? read(fitting) : page
}

/** Returns the page if a short read may send it. Finding out that it may not costs no more than a short read. */
export function shortPage<Page>(limit: number, { read, rowsOf }: PageSource<Page>): Page | 'long' {
  const page = read(Math.min(limit, shortRead.rowsMax + 1))
  return isShort(rowsOf(page)) ? page : 'long'
}

/** Whether a short read may send these rows. */
export function isShort(rows: readonly object[]): boolean {
  return rows.length <= shortRead.rowsMax && countFitting(rows, shortRead.bytesMax) === rows.length
}

function countFitting(rows: readonly object[], bytesMax: number): number {
  let bytes = 0
  for (const [index, row] of rows.entries()) {
    bytes += Buffer.byteLength(JSON.stringify(row))
    if (bytes > bytesMax) return index
  }
  return rows.length
}
