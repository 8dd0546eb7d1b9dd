// Manages the directory of one LevelDB database: atomic creation, exclusive opening, and checks of its recovery.
//
// A database is created under a temporary name and then renamed, so a crash leaves nothing that looks like a damaged
// database. An existing directory is never opened with `createIfMissing`, because LevelDB would treat a damaged
// database without a CURRENT file as new and empty.
import { rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { Level } from 'level'
import { classifyDatabaseError, LockedError } from './damage.ts'
import { makeDirectory, syncDirectory } from './durable-file.ts'
import { DamagedError } from './log-store.ts'
import { truncateTornManifest } from './torn-write.ts'
import { checkAfterOpening, checkBeforeOpening } from './level-recovery.ts'

export type Database = Level<Buffer, Buffer>
export type Batch = ReturnType<Database['batch']>

export interface DatabaseOptions {
  /** Size of LevelDB's memtable, which is flushed to one table at a time. */
  readonly writeBufferBytes: number
  /** Whether other threads may use the open database. They must close it before this thread does. Default: false. */
  readonly isShared?: boolean
}

/**
 * The directories open in this process. LevelDB's file lock belongs to the process: a second open from the same process
 * fails, but also releases the lock.
 */
const openDirectories = new Set<string>()

export function claimDirectory(directory: string): void {
  if (openDirectories.has(directory)) throw new LockedError(`${directory} is in use: this process has it open already`)
  openDirectories.add(directory)
}

export function releaseDirectory(directory: string): void {
  openDirectories.delete(directory)
}

/** Creates the database if its directory does not exist. `prepare` writes the files that must exist from the start. */
export async function createDatabase(
  directory: string,
  prepare: (newDirectory: string) => Promise<void>,
): Promise<void> {
  if (await exists(directory)) return
  await makeDirectory(dirname(directory))
  const unfinished = `${directory}.new`
  try {
    await rm(unfinished, { recursive: true, force: true })
    const database = new Level<Buffer, Buffer>(unfinished, { createIfMissing: true, errorIfExists: true })
    await database.open()
    await database.close()
    await prepare(unfinished)
    await syncDirectory(unfinished)
    await rename(unfinished, directory)
    await syncDirectory(dirname(directory))
  } catch (error) {
    // A concurrent process may have created the database first. The file lock decides which process opens it.
    if (!(await exists(directory))) throw classifyDatabaseError(unfinished, error)
  }
}

/** Throws DamagedError if LevelDB's recovery failed or dropped anything. */
export async function openDatabase(directory: string, options: DatabaseOptions): Promise<Database> {
  const before = await checkBeforeOpening(directory)
  const database: Database = new Level<Buffer, Buffer>(directory, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    createIfMissing: false,
    multithreading: options.isShared ?? false,
    // LevelDB maps its tables into memory: a million locks take 107 MiB, or 41 MiB compressed.
    compression: true,
    writeBufferSize: options.writeBufferBytes,
    // Entries are read once, in order, when a follower is behind, so a larger cache would gain nothing.
    cacheSize: 1024 * 1024,
  })
  try {
    await database.open()
  } catch (error) {
    const classified = classifyDatabaseError(directory, error)
    if (!(classified instanceof DamagedError) || !(await truncateTornManifest(directory))) throw classified
    return openDatabase(directory, options)
  }
  try {
    await checkAfterOpening(directory, before)
    // LevelDB syncs neither the directory entry of its new log file nor the rename of CURRENT.
    await syncDirectory(directory)
    return database
  } catch (error) {
    await database.close()
    throw error
  }
}

/** In Node.js `level` is classic-level, which has more methods than the types of `level` show. */
interface CompactableDatabase {
  /** How many bytes the tables use for these keys. */
  approximateSize(from: Buffer, to: Buffer): Promise<number>
  compactRange(from: Buffer, to: Buffer): Promise<void>
  getProperty(name: string): string
}

function canCompact(database: Database): database is Database & CompactableDatabase {
  return 'compactRange' in database
}

const garbageBytesMax = 32 * 1024 * 1024

/**
 * Deletes a key range and frees its disk space. LevelDB frees space only during compaction, which new writes trigger,
 * so a large deletion followed by few writes would leave the disk full.
 */
export async function clearRange(database: Database, { gte, lt }: { gte: Buffer; lt: Buffer }): Promise<void> {
  await database.clear({ gte, lt })
  if (!canCompact(database) || (await database.approximateSize(gte, lt)) < garbageBytesMax) return
  await database.compactRange(gte, lt)
}

/** Writes what only the write-ahead log has to a table. LevelDB then starts a new log, and deletes the old one. */
export async function flushMemtable(database: Database): Promise<void> {
  // Every compaction begins with that step, and no table has a key in this range.
  const beforeAllKeys = Buffer.alloc(0)
  if (canCompact(database)) await database.compactRange(beforeAllKeys, beforeAllKeys)
}

/** The file numbers of the tables that hold the database's current content. */
export function liveTables(database: Database): ReadonlySet<number> {
  const description = canCompact(database) ? database.getProperty('leveldb.sstables') : ''
  return new Set(description.match(/(?<=^ )\d+(?=:)/gm)?.map(Number))
}

export async function exists(path: string): Promise<boolean> {
  try {
    await stat(path)
    return true
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return false
    throw error
  }
}
