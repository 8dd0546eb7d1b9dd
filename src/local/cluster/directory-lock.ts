// Keeps a command from starting a node while another one changes the cluster's settings or deletes its data. Commands
// that only stop or inspect nodes take no lock, so they work even while another command hangs.
import { existsSync, fstatSync, mkdirSync, rmdirSync, rmSync, statSync } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { writeErr } from '../../cli/output/output.ts'
import { lockFile, tryLockFile } from '../machine/file-lock.ts'
import { readLayout } from './layout.ts'

/** What a command does to the cluster. Those that `start` nodes with the saved settings may run at the same time. */
export type Access = 'configure' | 'start' | 'delete'

/** Waits for the lock. Read the layout only afterward, because the previous holder may have changed it. */
export async function lockDirectory(directory: string, access: Access): Promise<AsyncDisposable | null> {
  const isNew = !existsSync(directory)
  if (isNew && access !== 'configure') return null
  mkdirSync(directory, { recursive: true })
  const path = join(directory, 'cluster.lock')
  const file = await waitForLock(path, { isShared: access === 'start' })
  if (!isStillAt(file, path)) {
    // The previous holder has deleted the file, so its lock protects nothing.
    await file.close()
    return lockDirectory(directory, access)
  }
  return {
    async [Symbol.asyncDispose]() {
      // A command that leaves no cluster leaves no trace of its lock.
      if (readLayout(directory).nodes.length === 0 && isStillAt(file, path)) {
        rmSync(path)
        if (isNew || access === 'delete') removeIfPossible(directory)
      }
      await file.close()
    },
  }
}

async function waitForLock(path: string, options: { isShared: boolean }): Promise<FileHandle> {
  const file = await tryLockFile(path, options)
  if (file !== null) return file
  writeErr('waiting for another command to finish with this cluster\n')
  return lockFile(path, options)
}

function isStillAt(file: FileHandle, path: string): boolean {
  return fstatSync(file.fd, { bigint: true }).ino === statSync(path, { bigint: true, throwIfNoEntry: false })?.ino
}

function removeIfPossible(directory: string): void {
  try {
    rmdirSync(directory)
  } catch {
    // The directory has other files, or is a mount point.
  }
}
