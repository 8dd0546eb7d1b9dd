// Creates files and directories that survive a power failure. A file's content and its directory entry become durable
// separately: the entry needs an fsync of the parent directory.
import { mkdir, open, rename } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'

/** Replaces the file at `path` atomically and durably: it has either the old content or the new. */
export async function writeDurably(path: string, text: string): Promise<void> {
  const unfinished = `${path}.new`
  const file = await open(unfinished, 'w')
  try {
    await file.writeFile(text)
    await file.sync()
  } finally {
    await file.close()
  }
  await rename(unfinished, path)
  await syncDirectory(dirname(path))
}

/** Creates a directory and any missing parents. All new directory entries are durable when it returns. */
export async function makeDirectory(directory: string): Promise<void> {
  const path = resolve(directory)
  const topmostMade = (await mkdir(path, { recursive: true })) ?? path
  for (let made = path; ; made = dirname(made)) {
    await syncEntry(made)
    if (made === topmostMade) return
  }
}

/** Makes the entry of `directory` in its parent durable. */
async function syncEntry(directory: string): Promise<void> {
  try {
    await syncDirectory(dirname(directory))
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'EACCES')) throw error
    // A parent that may not be listed cannot be opened. On ext4, XFS and Btrfs, syncing a new directory covers its entry.
    await syncDirectory(directory)
  }
}

export async function syncDirectory(directory: string): Promise<void> {
  await syncFile(directory)
}

export async function syncFile(path: string): Promise<void> {
  const handle = await open(path, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}
