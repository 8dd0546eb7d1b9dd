// Tells whether a process has a LevelDB database open, by the lock on its file LOCK. That reveals every running node,
// including one that was started by hand or in a container.
import { accessSync, constants, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { codeOf } from '../../cli/common/offline.ts'

/** Throws a system error if this user may not open the database. */
export async function isDatabaseOpen(database: string): Promise<boolean> {
  const lock = join(database, 'LOCK')
  if (statSync(lock, { throwIfNoEntry: false }) === undefined) return false
  accessSync(lock, constants.W_OK)
  // Another command's probe holds the lock too, but only for some microseconds.
  return (await probe(lock)) && (await probe(lock))
}

/**
 * Only LevelDB can test its lock, but it changes a database even in a failed attempt to open it. So it gets an empty
 * directory whose LOCK is a link to the real one. It takes the lock first, and then finds no database.
 */
async function probe(lock: string): Promise<boolean> {
  const { Level } = await import('level')
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-probe-'))
  try {
    symlinkSync(lock, join(directory, 'LOCK'))
    await new Level(directory, { createIfMissing: false }).open()
    return false
  } catch (error) {
    if (codeOf(error) !== 'LEVEL_DATABASE_NOT_OPEN') throw error
    return error instanceof Error && codeOf(error.cause) === 'LEVEL_LOCKED'
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** The process that has the database open. Null if the system does not say, as for a process in another PID namespace. */
export function findDatabaseOwner(database: string): number | null {
  try {
    const { ino } = statSync(join(database, 'LOCK'), { bigint: true })
    // Some file systems report another device here than in `stat`, so an inode that is listed twice is ambiguous.
    const pattern = new RegExp(`POSIX +ADVISORY +WRITE +([1-9]\\d*) \\w+:\\w+:${ino} `, 'g')
    const [only, ...others] = readFileSync('/proc/locks', 'latin1').matchAll(pattern)
    return only === undefined || others.length > 0 ? null : Number(only[1])
  } catch {
    return null
  }
}
