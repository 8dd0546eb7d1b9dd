// Watches the directory of an open LevelDB database, because a synced write is durable only if its file has a name.
// LevelDB does not sync the directory entry of a new log file, and it keeps writing to files that were deleted.
//
// Creating or deleting a file changes the directory's mtime, which is read after each write and costs 2 us. After a
// change, the directory is listed and synced. It is listed again a second later, since two changes within one tick of
// the file system's clock have the same mtime. A poll covers idle nodes, the files outside the directory, and a
// write-ahead log that was emptied.
import { fstatSync, type Stats, statSync } from 'node:fs'
import { type FileHandle, open, readdir, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { asError } from '../base/assert.ts'
import { damaged } from './damage.ts'
import { type Database, exists, liveTables } from './level-directory.ts'
import { LogRepair } from './log-repair.ts'
import { isMissingFile } from './torn-write.ts'

/** The longest tick of a file system's clock. */
const tickMs = 1000
/** Polling every second would add a tenth to the CPU time of an idle node. */
const pollMsDefault = 10_000

export interface DirectoryObserver {
  /** Files outside the directory that must remain once they exist. */
  readonly otherFiles?: readonly string[]
  readonly pollMs?: number
  /** A file that the database needs is gone. This must end the process. A result that is a promise is awaited. */
  deleted(finding: string): unknown
  warn(message: string): void
}

interface Listing {
  readonly directory: Stats
  readonly paths: ReadonlySet<string>
  /** The write-ahead log that LevelDB appends to. Its `stats` are null if it vanished during the listing. */
  readonly newestLog: { readonly path: string; readonly stats: Stats | null } | null
}

export class DirectoryWatcher {
  readonly #directory: string
  readonly #database: Database
  readonly #observer: DirectoryObserver | undefined
  readonly #handle: FileHandle
  readonly #logRepair: LogRepair
  /** The last listing in which nothing was missing. */
  #intact: Listing
  /** The directory as it was before its last check and sync. */
  #synced: Stats
  #pinned: { readonly path: string; readonly stats: Stats } | null = null
  #isWarned = false
  #hasLoss = false
  readonly #tickTimer: NodeJS.Timeout | undefined
  readonly #pollTimer: NodeJS.Timeout | undefined
  #polling = Promise.resolve()

  private constructor(
    source: { directory: string; database: Database; observer: DirectoryObserver | undefined },
    handle: FileHandle,
    intact: Listing,
  ) {
    this.#directory = source.directory
    this.#database = source.database
    this.#observer = source.observer
    this.#handle = handle
    this.#logRepair = new LogRepair(source.database)
    this.#intact = intact
    this.#synced = intact.directory
    // The log may already have the batches that were replayed from the journal.
    this.#recordLogSize()
    if (source.observer === undefined) return
    this.#tickTimer = setTimeout(() => this.#poll(), tickMs).unref()
    this.#pollTimer = setInterval(() => this.#poll(), source.observer.pollMs ?? pollMsDefault).unref()
  }

  /** Without an observer, the directory is checked only after writes. */
  static async watch(directory: string, database: Database, observer?: DirectoryObserver): Promise<DirectoryWatcher> {
    const listing = await list(directory, observer?.otherFiles)
    return new DirectoryWatcher({ directory, database, observer }, await open(directory, 'r'), listing)
  }

  /** Requires from now on that `path` names the open file with these stats, and that its size does not change. */
  pin(path: string, stats: Stats): void {
    this.#pinned = { path, stats }
  }

  /** Resolves when a synced write may be reported as durable. Throws DamagedError if files were deleted. */
  async confirm(write: Promise<void>): Promise<void> {
    try {
      await write
    } catch (error) {
      await this.#verify()
      throw error
    }
    // On macOS, neither O_DSYNC nor LevelDB's fsync flushes the drive's cache. Node.js syncs with F_FULLFSYNC, which does.
    if (process.platform === 'darwin') await this.#handle.sync()
    await this.#syncIfChanged()
  }

  /** Like `confirm`, for a write to the database, which extends its write-ahead log. */
  async confirmBatch(write: Promise<void>): Promise<void> {
    await this.confirm(write)
    this.#recordLogSize()
  }

  #recordLogSize(): void {
    const { newestLog } = this.#intact
    if (newestLog !== null) this.#logRepair.recordSize(newestLog.path)
  }

  async #syncIfChanged(): Promise<void> {
    // The path shows whether the directory was replaced. A directory that was moved is found only through its handle.
    const stats = statSync(this.#directory, { throwIfNoEntry: false }) ?? fstatSync(this.#handle.fd)
    if (!this.#hasLoss && stats.mtimeMs === this.#synced.mtimeMs && isSameFile(stats, this.#synced)) return
    await this.#verify()
    // If the check could not be completed, the next write repeats it.
    const isChecked = !this.#isWarned
    await this.#handle.sync()
    if (isChecked) this.#synced = stats
    this.#tickTimer?.refresh()
  }

  /** Call this before closing the database. */
  async close(): Promise<void> {
    clearTimeout(this.#tickTimer)
    clearInterval(this.#pollTimer)
    await this.#polling
    await this.#repairLog()
    await this.#handle.close()
  }

  #poll(): void {
    // The observer already knows of a loss. After any other error, the next poll tries again.
    this.#polling = this.#polling
      .then(() => this.#verify())
      .then(() => this.#repairLog())
      .catch(() => {})
  }

  async #repairLog(): Promise<void> {
    if (this.#hasLoss) return
    // LevelDB may have deleted the log meanwhile. After any other error, the next poll tries again.
    const emptied = await this.#logRepair.repairIfEmptied().catch(() => null)
    if (emptied === null) return
    this.#observer?.warn(
      `another program has emptied ${emptied}, so this node wrote its content again from memory. The *.log files in ` +
        'the data directory hold data: exclude them from log rotation and cleanup',
    )
  }

  async #verify(): Promise<void> {
    // A listing is not atomic, and can miss both the old and the new log file of a rotation. A loss shows in two.
    const loss = (await this.#findLoss()) === null ? null : await this.#findLoss()
    if (loss === null) return
    this.#hasLoss = true
    await this.#observer?.deleted(loss)
    throw damaged(this.#directory, loss)
  }

  /** Says what is gone, or returns null if nothing is known to be. */
  async #findLoss(): Promise<string | null> {
    // Another check may finish meanwhile, and its listing may have files that are newer than this one.
    const before = this.#intact
    try {
      const now = await list(this.#directory, this.#observer?.otherFiles)
      const loss = this.#compare(before, now) ?? this.#checkPinned()
      if (loss !== null) return loss
      this.#intact = now
      this.#isWarned = false
      // The last batch may have started a log that no listing has shown before.
      this.#recordLogSize()
    } catch (error) {
      // An error such as EMFILE says nothing about the files.
      if (!isMissingFile(error)) return this.#warn(`cannot check ${this.#directory}: ${asError(error).message}`)
      const { nlink, mtimeMs } = fstatSync(this.#handle.fd)
      if (nlink === 0 || mtimeMs !== before.directory.mtimeMs) return `${this.#directory} was deleted or moved`
      this.#warn(`${this.#directory} was moved: move it back, or the node stops when it next opens a file there`)
    }
    return null
  }

  /** LevelDB itself deletes only a log file that has a successor, and a table that is no longer live. */
  #compare(before: Listing, now: Listing): string | null {
    if (!isSameFile(before.directory, now.directory)) return `${this.#directory} was replaced`
    const oldLog = before.newestLog
    const log = now.newestLog
    if (oldLog !== null && numberOf(log?.path) < numberOf(oldLog.path)) return `${oldLog.path} was deleted`
    if (oldLog?.stats && log?.stats && oldLog.path === log.path && !isSameFile(oldLog.stats, log.stats))
      return `${log.path} was replaced`
    const gone = [...before.paths].filter((path) => !now.paths.has(path))
    const tables = gone.some(isTable) ? liveTables(this.#database) : new Set()
    const lost = gone.find((path) => !isTable(path) || tables.has(numberOf(path)))
    return lost === undefined ? null : `${lost} was deleted`
  }

  #checkPinned(): string | null {
    if (this.#pinned === null) return null
    const { path, stats } = this.#pinned
    const now = statSync(path, { throwIfNoEntry: false })
    if (now === undefined) return `${path} was deleted`
    return isSameFile(stats, now) && stats.size === now.size ? null : `${path} was replaced`
  }

  #warn(message: string): null {
    if (!this.#isWarned) this.#observer?.warn(message)
    this.#isWarned = true
    return null
  }
}

/** The files that hold data or that a start needs, apart from the write-ahead logs. */
const neededFile = /^(CURRENT|MANIFEST-\d+|witness|\d+\.ldb)$/

async function list(directory: string, otherFiles: readonly string[] = []): Promise<Listing> {
  const stats = await stat(directory)
  const names = await readdir(directory)
  const paths = new Set(names.filter((name) => neededFile.test(name)).map((name) => join(directory, name)))
  for (const path of otherFiles) if (await exists(path)) paths.add(path)
  const logs = names.filter((name) => /^\d+\.log$/.test(name))
  const [newest] = logs.sort((a, b) => numberOf(b) - numberOf(a)).map((name) => join(directory, name))
  const newestLog = newest === undefined ? null : { path: newest, stats: await stat(newest).catch(() => null) }
  return { directory: stats, paths, newestLog }
}

function isTable(path: string): boolean {
  return path.endsWith('.ldb')
}

/** LevelDB numbers its logs and tables in the order of their creation. */
function numberOf(path = '0'): number {
  return Number.parseInt(basename(path), 10)
}

function isSameFile(a: Stats, b: Stats): boolean {
  return a.ino === b.ino && a.dev === b.dev
}
