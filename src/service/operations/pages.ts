// Ends a page of a list early if its rows are large. A thousand locks with their holders' metadata can have 40 MB.
import { limits } from '../../api/limits.ts'

/**
 * Reads a page of at most `limit` rows, and if they are too large, reads it again with as many as fit. Each list thus
 * makes its own cursor. Reading is cheap, because a view shares its texts with the lock table. A page keeps at least one row.
 */
export function fittingPage<Page>(
  limit: number,
  { read, rowsOf }: { read: (limit: number) => Page; rowsOf: (page: Page) => readonly object[] },
): Page {
  const page = read(limit)
  let bytes = 0
  for (const [index, row] of rowsOf(page).entries()) {
    bytes += Buffer.byteLength(JSON.stringify(row))
    if (bytes > limits.pageBytesMax && index > 0) return read(index)
  }
  return page
}
