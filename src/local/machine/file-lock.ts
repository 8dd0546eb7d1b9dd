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
  readonly openFlags: number
  readonly macOsFlags: number
  readonly flockFlags: readonly string[]
}

const O_SHLOCK = 0x10
const O_EXLOCK = 0x20
const { O_APPEND, O_CREAT, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants
const append = O_WRONLY | O_APPEND | O_CREAT

/** Opens a file for appending, and waits for its lock. */
export async function lockFile(path: string): Promise<FileHandle> {
  const file = await openLocked(path, { openFlags: append, macOsFlags: O_EXLOCK, flockFlags: [] })
  assert(file !== null, () => `flock failed for ${path}`)
  return file
}

/** Like `lockFile`, but returns null if the lock is taken. */
export function tryLockFile(path: string): Promise<FileHandle | null> {
  return openLocked(path, { openFlags: append, macOsFlags: O_EXLOCK | O_NONBLOCK, flockFlags: ['-n'] })
}

/** The check takes a shared lock for a moment, which other checks do not notice. */
export async function isFileLocked(path: string): Promise<boolean> {
  if (!existsSync(path)) return false
  const mode = { openFlags: O_RDONLY, macOsFlags: O_SHLOCK | O_NONBLOCK, flockFlags: ['-n', '-s'] }
  await using file = await openLocked(path, mode)
  return file === null
}

async function openLocked(path: string, mode: LockMode): Promise<FileHandle | null> {
  if (process.platform === 'darwin')
    return open(path, mode.openFlags | mode.macOsFlags).catch((error: unknown) => {
      if (isSystemError(error, 'EAGAIN')) return null
      throw error
    })
  const file = await open(path, mode.openFlags)
  if (await runFlock(file, mode.flockFlags)) return file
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
