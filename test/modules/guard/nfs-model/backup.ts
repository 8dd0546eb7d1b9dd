// Backs up the guarded file and its fence directory on the model's server, and restores them as common tools do.
import { fencePath, guardedPath } from '../model-file-system.ts'
import type { Inode, Server } from './server.ts'

export type Backup = ReadonlyMap<string, Readonly<Inode>>

export interface RestoreTool {
  readonly name: string
  /** What happens to a name that exists: it gets a new file, does so only if it differs, or is written in place. */
  readonly existing: 'replace' | 'update' | 'overwrite'
  readonly keepsLinks: boolean
  /** Whether it removes the files that the backup lacks. */
  readonly deletes: boolean
}

export const tar: RestoreTool = { name: 'tar x or cp -a', existing: 'replace', keepsLinks: true, deletes: false }
export const mirror: RestoreTool = { name: 'rsync -aH --delete', existing: 'update', keepsLinks: true, deletes: true }

export const restoreTools: readonly RestoreTool[] = [
  tar,
  mirror,
  { name: 'rsync -aH', existing: 'update', keepsLinks: true, deletes: false },
  { name: 'rsync -a', existing: 'update', keepsLinks: false, deletes: false },
  { name: 'rsync -a --delete', existing: 'update', keepsLinks: false, deletes: true },
  { name: 'cp -r', existing: 'overwrite', keepsLinks: false, deletes: false },
]

export function backUp(server: Server): Backup {
  const paths = [guardedPath, ...[...server.entries(fencePath).keys()].map((name) => `${fencePath}/${name}`)]
  return new Map(
    paths.flatMap((path) => {
      const inode = server.lookUp(path)
      return inode === null ? [] : [[path, { ...inode }]]
    }),
  )
}

export function restore(server: Server, backup: Backup, { existing, keepsLinks, deletes }: RestoreTool): void {
  if (deletes) for (const path of backUp(server).keys()) if (!backup.has(path)) server.remove(path)
  const isSkipped = (path: string): boolean =>
    existing === 'update' && server.lookUp(path)?.generation === backup.get(path)?.generation
  // The other names of a skipped file are linked to it, so it comes first.
  const files = [...backup].toSorted(([one], [other]) => Number(isSkipped(other)) - Number(isSkipped(one)))
  const restored = new Map<number, Inode | null>()
  for (const [path, saved] of files) {
    const sibling = keepsLinks ? restored.get(saved.number) : null
    if (existing === 'overwrite') {
      server.overwrite(path, saved.content)
    } else if (!isSkipped(path)) {
      server.remove(path)
      if (sibling) server.link(sibling, path)
      else server.putCopy(path, saved)
    }
    restored.set(saved.number, server.lookUp(path))
  }
}
