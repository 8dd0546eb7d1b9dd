// LogStore on LevelDB: a node's `log/` database (DESIGN 6). Each write is one synced batch with the entries, the
// deletes of a truncated tail, the hard state and the meta record, so truncate-and-append, term and vote are atomic. An
// append reads nothing; a truncation reads the entry that becomes the last. From cluster version 8, appends are synced
// to a journal first (log-files.ts).
//
// Data is verified when the store opens and again when it is read. After a failed write the disk's content is unknown:
// every later call fails, and the process is expected to stop.
import { resolve } from 'node:path'
import { asError, assert } from '../base/assert.ts'
import { asIndex, type ClusterVersion, type Index } from '../base/ids.ts'
import type { Entry } from '../raft/entry.ts'
import { assertEntryFollows, assertInstalls, assertKeepsTail, assertTrims } from './write-assertions.ts'
import { type DirectoryObserver, DirectoryWatcher } from './directory-watcher.ts'
import { isJournaled } from './journal-format.ts'
import { LogFiles, replayJournal } from './log-files.ts'
import { chainOf, encodeEntry, entryKey } from './log-record.ts'
import {
  claimDirectory,
  clearRange,
  createDatabase,
  type Database,
  openDatabase,
  releaseDirectory,
} from './level-directory.ts'
import { LogBytes } from './log-bytes.ts'
import type { LogBatch, LogStore, StoredLog } from './log-store.ts'
import type { ChainHash } from '../base/ids.ts'
import type { EntryRange, Tip } from './read-log.ts'
import { nextRecords, type SingletonRecords } from './singleton-records.ts'
import { toStoredLog, type VerifiedLog, verifyLog } from './verify-log.ts'
import { checkWriteCounter, noWrites, readWriteCounter, storeWriteCounter } from './write-counter.ts'

export interface LevelLogOptions {
  readonly writeBufferBytes: number
  /** Where the log of a new database begins. */
  readonly firstIndex: Index
  readonly observer?: DirectoryObserver
}

/**
 * LevelDB has one background thread for all databases, so a full write buffer is not flushed while the state database
 * compacts, which rewrites about 50 MB at a time. If the next buffer fills meanwhile, Raft waits. With 4 MiB, it waited
 * for seconds on a disk of 20 MB/s, while the log grew by 2 MB/s.
 */
const defaults: LevelLogOptions = { writeBufferBytes: 16 * 1024 * 1024, firstIndex: asIndex(1) }

/**
 * Opens the log, creating its directory and any missing parents if necessary. Throws DamagedError, LockedError if
 * another process has it open, or FormatVersionError.
 */
export async function openLevelLogStore(directory: string, options: Partial<LevelLogOptions> = {}): Promise<LogStore> {
  const path = resolve(directory)
  const { writeBufferBytes, firstIndex } = { ...defaults, ...options }
  claimDirectory(path)
  try {
    await createDatabase(path, (newDirectory) => storeWriteCounter(newDirectory, noWrites))
    const seen = await readWriteCounter(path)
    const database = await openDatabase(path, { writeBufferBytes })
    let files: LogFiles | null = null
    try {
      await replayJournal(path, database, seen)
      const verified = await verifyLog(path, database, firstIndex)
      const { batches, encoded } = verified.records
      checkWriteCounter(path, { batches, record: encoded.hardState }, seen)
      const watcher = await DirectoryWatcher.watch(path, database, options.observer)
      files = new LogFiles({ directory: path, database, watcher }, verified.records, seen)
      await files.startJournal()
      await files.storeCounter()
      return new LevelLogStore(path, files, database, verified)
    } catch (error) {
      await (files ?? database).close()
      throw error
    }
  } catch (error) {
    releaseDirectory(path)
    throw error
  }
}

class LevelLogStore implements LogStore {
  readonly stored: StoredLog
  readonly #directory: string
  readonly #files: LogFiles
  readonly #database: Database
  /** These three fields mirror the disk while no write is in flight. */
  #tip: Tip
  #records: SingletonRecords
  #bytes: LogBytes
  /** Entries up to this index are durable, whatever happens to the write in flight. */
  #readableIndex: Index
  #writing: Promise<void> | null = null
  readonly #reading = new Set<Promise<void>>()
  /** Trimmed entries are deleted up to this index. Starts at 0, because earlier deletions may have been lost. */
  #clearedTo = asIndex(0)
  #clearing: Promise<void> | null = null
  #failure: Error | null = null
  #closing: Promise<void> | null = null

  constructor(directory: string, files: LogFiles, database: Database, verified: VerifiedLog) {
    this.stored = toStoredLog(verified)
    this.#directory = directory
    this.#files = files
    this.#database = database
    this.#tip = verified.tip
    this.#records = verified.records
    this.#bytes = verified.bytes
    this.#readableIndex = verified.tip.index
    this.#clearTrimmed()
  }

  get bytes(): number {
    return this.#bytes.total
  }

  get version(): ClusterVersion {
    return this.#records.version
  }

  write(batch: LogBatch, done: (error: Error | null) => void): void {
    assert(this.#closing === null, 'a write to a log store that was closed')
    assert(this.#writing === null, 'a second write while one is in flight')
    if (this.#failure !== null) {
      process.nextTick(done, this.#failure)
      return
    }
    const { truncateFrom, installed } = batch
    const { start } = this.#records
    if (truncateFrom !== null) {
      assert(truncateFrom > start.index, () => `a truncation from ${truncateFrom}, before the log begins`)
      this.#readableIndex = asIndex(Math.min(this.#readableIndex, truncateFrom - 1))
    }
    if (installed?.keepsTail === false) {
      this.#readableIndex = asIndex(Math.min(this.#readableIndex, installed.start.index))
    }
    // nextTick runs `done` outside the promise chain, so that an error it throws is an ordinary uncaught exception.
    this.#writing = this.#commit(batch).then(
      () => {
        this.#writing = null
        this.#readableIndex = this.#tip.index
        this.#clearTrimmed()
        process.nextTick(done, null)
      },
      (error: unknown) => {
        this.#writing = null
        this.#failure = asError(error)
        process.nextTick(done, this.#failure)
      },
    )
  }

  read(range: EntryRange, done: (error: Error | null, entries: readonly Entry[]) => void): void {
    assert(this.#closing === null, 'a read from a log store that was closed')
    if (this.#failure !== null) {
      process.nextTick(done, this.#failure, [])
      return
    }
    const { from, to } = range
    const { start } = this.#records
    assert(
      start.index < from && from <= to,
      () => `a read of entries ${from} to ${to} of a log from ${start.index + 1}`,
    )
    assert(to <= this.#readableIndex, () => `a read up to entry ${to} while only ${this.#readableIndex} is durable`)
    this.#track(
      this.#files.read(range).then(
        (found) =>
          process.nextTick(
            done,
            null,
            found.map(({ entry }) => entry),
          ),
        (error: unknown) => process.nextTick(done, asError(error), []),
      ),
    )
  }

  chainAt(index: Index, done: (error: Error | null, chain: ChainHash) => void): void {
    assert(this.#closing === null, 'a read from a log store that was closed')
    if (this.#failure !== null) {
      process.nextTick(done, this.#failure, '')
      return
    }
    const { start } = this.#records
    assert(start.index <= index, () => `the hash of entry ${index} of a log from ${start.index + 1}`)
    assert(
      index <= this.#readableIndex || index === start.index,
      () => `the hash of entry ${index}, which is not durable`,
    )
    this.#track(
      this.#tipAt(index).then(
        ({ chain }) => process.nextTick(done, null, chain),
        (error: unknown) => process.nextTick(done, asError(error), ''),
      ),
    )
  }

  close(): Promise<void> {
    this.#closing ??= this.#finish()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #track(reading: Promise<void>): void {
    this.#reading.add(reading)
    void reading.finally(() => this.#reading.delete(reading))
  }

  /**
   * Writes one batch. Entries are encoded synchronously, unless the batch truncates or installs a
   * snapshot, which first needs a read of the new last entry.
   */
  async #commit(batch: LogBatch): Promise<void> {
    const before = this.#tip
    const isPlain = batch.truncateFrom === null && batch.installed === null
    const kept = isPlain ? { start: this.#records.start, end: before } : await this.#keptBy(batch)
    const { entries, tip } = this.#encodeEntries(kept.end, batch.entries)
    const start = batch.trimTo === null ? kept.start : await this.#trimmed(batch.trimTo, kept)
    const records = nextRecords(this.#records, batch, { start, tip })
    this.#tip = tip
    await this.#files.write({
      entries,
      records,
      lastIndex: tip.index,
      lastIndexBefore: before.index,
      isJournaled: isJournaled(batch, this.#records.version),
    })
    this.#records = records
  }

  /** The start and end of the log after the batch's truncation and snapshot install. */
  async #keptBy({ truncateFrom, installed }: LogBatch): Promise<{ start: Tip; end: Tip }> {
    const { start, installing } = this.#records
    let end = this.#tip
    if (truncateFrom !== null && truncateFrom <= end.index) {
      end = await this.#tipAt(asIndex(truncateFrom - 1))
      this.#bytes.truncateFrom(truncateFrom)
    }
    if (installed === null) return { start, end }
    assertInstalls(installing, installed, start.index)
    if (!installed.keepsTail) {
      this.#bytes = new LogBytes()
      return { start: installed.start, end: installed.start }
    }
    assert(
      installed.start.index <= end.index,
      () => `a tail is kept behind ${installed.start.index}, the log ends before`,
    )
    assertKeepsTail(installed.start, await this.#tipAt(installed.start.index))
    this.#bytes.trimTo(installed.start.index)
    return { start: installed.start, end }
  }

  async #trimmed(trimTo: Index, kept: { start: Tip; end: Tip }): Promise<Tip> {
    assertTrims(trimTo, { after: kept.start.index, upTo: kept.end.index })
    this.#bytes.trimTo(trimTo)
    return await this.#tipAt(trimTo)
  }

  /** Reads the index, term, time and chain hash of the entry at `index` from disk. */
  async #tipAt(index: Index): Promise<Tip> {
    if (index === this.#records.start.index) return this.#records.start
    const [last] = await this.#files.read({ from: index, to: index, bytesMax: 0 })
    assert(last !== undefined, 'a read gives at least one entry')
    return last.tip
  }

  /** Also returns the new end of the log. */
  #encodeEntries(before: Tip, entries: readonly Entry[]): { entries: Buffer[]; tip: Tip } {
    const values: Buffer[] = []
    let tip = before
    for (const entry of entries) {
      assertEntryFollows(tip, entry)
      const value = encodeEntry({ entry, chainBefore: tip.chain })
      values.push(value)
      this.#bytes.add(entry.index, entry.payload.length)
      tip = { index: entry.index, term: entry.term, time: entry.time, chain: chainOf(value) }
    }
    return { entries: values, tip }
  }

  /**
   * Deletes trimmed entries in the background, without a sync. Entries that reappear after a crash are ignored, and
   * deleted when the log is opened. After a failed deletion the store accepts no more writes.
   */
  #clearTrimmed(): void {
    const { index } = this.#records.start
    if (this.#clearing !== null || this.#clearedTo === index) return
    const range = { gte: entryKey(asIndex(this.#clearedTo + 1)), lt: entryKey(asIndex(index + 1)) }
    this.#clearing = clearRange(this.#database, range).then(
      () => {
        this.#clearedTo = index
        this.#clearing = null
        if (this.#closing === null) this.#clearTrimmed()
      },
      (error: unknown) => {
        this.#failure ??= asError(error)
      },
    )
  }

  async #finish(): Promise<void> {
    await this.#writing
    await Promise.all(this.#reading)
    await this.#clearing
    try {
      // Update the write counter while we hold the lock, but not after a failed write, when the disk's content is
      // unknown.
      if (this.#failure === null) {
        // The counter comes first, so that it reveals an outdated copy of the journal even if the disk then fills up.
        await this.#files.storeCounter()
        await this.#files.drainJournal(this.#tip.index)
      }
    } finally {
      await this.#files.close()
      releaseDirectory(this.#directory)
    }
  }
}
