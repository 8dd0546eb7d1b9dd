// The kernel's `flock`, which belongs to an open file and ends when the last process closes it, even after SIGKILL. Node.js
// has no call for it. macOS takes the lock as a flag of `open`, and other systems run the program `flock` on the open file.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants, existsSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { assert } from '../../base/assert.ts'
import { isSystemError } from '../../cli/output/output.ts'

interface LockMode {
  readonly isShared: boolean
  readonly waits: boolean
}

const O_SHLOCK = 0x10
const O_EXLOCK = 0x20
const { O_APPEND, O_CREAT, O_NONBLOCK, O_RDONLY, O_RDWR } = constants
// NFS grants a shared lock only on a file that is open for reading.
const append = O_RDWR | O_APPEND | O_CREAT

/** Opens a file for appending, and waits for its lock. */
export async function lockFile(path: string, { isShared = false } = {}): Promise<FileHandle> {
  const file = await openLocked(path, append, { isShared, waits: true })
  assert(file !== null, () => `flock failed for ${path}`)
  return file
}

/** Like `lockFile`, but returns null if the lock is taken. */
export function tryLockFile(path: string, { isShared = false } = {}): Promise<FileHandle | null> {
  return openLocked(path, append, { isShared, waits: false })
}

/** The check takes a shared lock for a moment, which other checks do not notice. */
export async function isFileLocked(path: string): Promise<boolean> {
  if (!existsSync(path)) return false
  await using file = await openLocked(path, O_RDONLY, { isShared: true, waits: false })
  return file === null
}

async function openLocked(path: string, flags: number, { isShared, waits }: LockMode): Promise<FileHandle | null> {
  if (process.platform === 'darwin')
    return open(path, flags | (isShared ? O_SHLOCK : O_EXLOCK) | (waits ? 0 : O_NONBLOCK)).catch((error: unknown) => {
      if (isSystemError(error, 'EAGAIN')) return null
      throw error
    })
  const file = await open(path, flags)
  if (await runFlock(file, [isShared ? '-s' : '-x', ...(waits ? [] : ['-n'])])) return file
  await file.close()
  return null
}

/** Returns false if the lock is taken. On a system without the program, no process has a lock. */
async function runFlock(file: FileHandle, flags: readonly string[]): Promise<boolean> {
  const flock = spawn('flock', [...flags, '3'], { stdio: ['ignore', 'ignore', 'inherit', file.fd] })
  try {
    const [exitCode] = await once(flock, 'exit')
    return exitCode === 0
  } catch (error) {
    if (isSystemError(error, 'ENOENT')) return true
    throw error
  }
}
