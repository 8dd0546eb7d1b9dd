// Lists locks with their names grouped into folders, like the common prefixes of an object store. A folder is the part
// of a name up to the first slash after the requested prefix. Folders are skipped rather than scanned, so the cost of a
// page does not depend on their size.
import { asLockName } from '../../base/ids.ts'
import type { LockName } from '../../base/ids.ts'
import { isNameBefore, orderedName } from '../collections/byte-order.ts'
import type { Lock, LockState } from '../state/state.ts'
import { listLocks } from './queries.ts'
import type { LockRange, LockSummary } from './queries.ts'

/** Together, these two limits bound a page to 20,000 visited locks. */
const entriesMax = 100
const countedMax = 200

/** Appended to a folder, this sorts after every name in it, because a name has at most 512 bytes. */
const endOfFolder = '\u{10ffff}'.repeat(128)

interface PageRequest {
  readonly prefix: string
  readonly after: LockName | null
  readonly limit: number
}

interface Folder {
  readonly prefix: string
  readonly lockCount: number
  readonly hasMore: boolean
}

/** A lock that is alone in its folder is listed as a lock. `rangeOf` returns only locks that the caller may read. */
export function listFolders(
  state: LockState,
  page: PageRequest,
  rangeOf: (page: PageRequest) => LockRange,
): { locks: readonly LockSummary[]; folders: readonly Folder[]; next: LockName | null } {
  const { prefix } = page
  const firstAfter = (name: LockName | null): Lock | undefined => {
    const folder = name === null ? null : folderOf(name, prefix)
    return rangeOf({ prefix, after: folder === null ? name : asLockName(folder + endOfFolder), limit: 1 }).rows[0]
  }
  const rows: Lock[] = []
  const folders: Folder[] = []
  let last = page.after
  let lock = firstAfter(last)
  while (lock !== undefined && rows.length + folders.length < Math.min(page.limit, entriesMax)) {
    const folder = folderOf(lock.name, prefix)
    const content = folder === null ? null : rangeOf({ prefix: folder, after: null, limit: countedMax })
    if (folder === null || content === null || content.rows.length === 1) rows.push(lock)
    else folders.push({ prefix: folder, lockCount: content.rows.length, hasMore: content.next !== null })
    last = lock.name
    lock = firstAfter(last)
  }
  const { locks, next } = listLocks(state, page, () => ({ rows, next: lock === undefined ? null : last }))
  // During a backlog `listLocks` may end the page early. The folders after that point belong to the next page.
  const isOnPage = (folder: Folder): boolean =>
    next === null || !isNameBefore(orderedName(next), orderedName(folder.prefix))
  return { locks, folders: folders.filter(isOnPage), next }
}

function folderOf(name: string, prefix: string): string | null {
  const slash = name.startsWith(prefix) ? name.indexOf('/', prefix.length) : -1
  return slash === -1 ? null : name.slice(0, slash + 1)
}
