// Makes the batches of the log durable, in LevelDB or in the journal in front of it, and reads entries from both
// (DESIGN 6). LevelDB always has a prefix of the batches, and the journal has the rest.
//
// When the journal is half full, its batches are transferred to LevelDB in the background while appends continue in the
// other half. Any other batch waits for that transfer, and takes the remaining journaled batches with it.
import { asError, assert } from '../base/assert.ts'
import { asIndex, type Index } from '../base/ids.ts'
import { damaged } from './damage.ts'
import type { DirectoryWatcher } from './directory-watcher.ts'
import { JournalFile, journalPath, readJournal } from './journal-file.ts'
import { journalSince } from './journal-format.ts'
import { type Database, exists } from './level-directory.ts'
import { decodeHardState, entryKey, hardStateKey, indexOfValue, peersKey } from './log-record.ts'
import { type EntryRange, readEntries, type VerifiedEntry, verifyNextEntry } from './read-log.ts'
import { decodeMeta, type EncodedRecords, putRecords, type SingletonRecords } from './singleton-records.ts'
import { readSingletonRecords } from './verify-log.ts'
import { storeWriteCounter, type WriteCounter } from './write-counter.ts'

export interface EncodedBatch {
  readonly entries: readonly Buffer[]
  /** The singleton records after the batch. */
  readonly records: SingletonRecords
  /** The entries after `lastIndex` and up to `lastIndexBefore` are deleted. */
  readonly lastIndex: Index
  readonly lastIndexBefore: Index
  readonly isJournaled: boolean
}

/** Stands for the record of the peers in a journaled batch that does not change it. */
const unchanged = Buffer.alloc(0)

/** Gives LevelDB the batches that only the journal has. They are verified afterward, with the rest of the log. */
export async function replayJournal(directory: string, database: Database, counter: WriteCounter): Promise<void> {
  const path = journalPath(directory)
  // The counter file may be an old copy, so a journal is read even if that file does not require one.
  if (counter.needsJournal !== true && !(await exists(path))) return
  const { meta, hardState: last } = await readSingletonRecords(directory, database)
  if (meta === null || last === null) throw damaged(directory, 'the batches before those of its journal are lost')
  const { diskId } = decodeMeta(directory, meta).meta
  const batches = await readJournal(path, diskId, decodeHardState(directory, last).batches)
  if (batches.length === 0) return
  const replayed = database.batch()
  for (const [hardState, peers, ...entries] of batches) {
    assert(hardState !== undefined && peers !== undefined, 'a record of the journal starts with two values')
    replayed.put(hardStateKey, hardState)
    if (peers.length > 0) replayed.put(peersKey, peers)
    for (const value of entries) replayed.put(entryKey(indexOfValue(value)), value)
  }
  await replayed.write({ sync: true })
}

export class LogFiles {
  readonly #directory: string
  readonly #database: Database
  readonly #watcher: DirectoryWatcher
  /** Null below the cluster version that has a journal. */
  #journal: JournalFile | null = null
  /** The encoded entries that LevelDB may lack, which are the last ones of the log. */
  #journaled: Buffer[] = []
  /** The singleton records after the last durable batch, and as LevelDB has them. */
  #records: SingletonRecords
  #inDatabase: EncodedRecords
  #transfer: Promise<void> | null = null
  #transferFailure: Error | null = null
  #counter: WriteCounter

  /** LevelDB must have all batches, and `counter` is the content of the counter file. */
  constructor(
    source: { directory: string; database: Database; watcher: DirectoryWatcher },
    records: SingletonRecords,
    counter: WriteCounter,
  ) {
    this.#directory = source.directory
    this.#database = source.database
    this.#watcher = source.watcher
    this.#records = records
    this.#inDatabase = records.encoded
    this.#counter = counter
  }

  /** Starts an empty journal if the cluster version allows one. The counter file requires it before its first write. */
  async startJournal(): Promise<void> {
    if (this.#journal !== null || this.#records.version < journalSince) return
    const { meta } = this.#records
    assert(meta !== null, 'the cluster version is stored in the meta record')
    const path = journalPath(this.#directory)
    this.#journal = await JournalFile.openEmpty(path, meta.diskId)
    this.#watcher.pin(path, await this.#journal.stat())
    await this.storeCounter()
  }

  /** Brings the counter file up to date. No write may be in flight, and none may have failed. */
  async storeCounter(): Promise<void> {
    const { batches, encoded } = this.#records
    const needsJournal = this.#journal !== null
    if (batches === this.#counter.batches && needsJournal === (this.#counter.needsJournal ?? false)) return
    this.#counter = { batches, record: encoded.hardState, needsJournal }
    await this.#watcher.confirm(storeWriteCounter(this.#directory, this.#counter))
  }

  /** Resolves when the batch is durable. At most one write may be in flight. */
  async write(batch: EncodedBatch): Promise<void> {
    if (this.#transferFailure !== null) throw this.#transferFailure
    const appending = batch.isJournaled ? this.#append(batch) : null
    if (appending === null) {
      if (this.#transfer !== null) await this.#transfer
      // After a failed write, LevelDB would accept further ones, and could lose them.
      if (this.#transferFailure !== null) throw this.#transferFailure
      await this.#writeToDatabase(batch)
      this.#records = batch.records
      return await this.startJournal()
    }
    await this.#watcher.confirm(appending)
    for (const value of batch.entries) this.#journaled.push(value)
    this.#records = batch.records
    if (this.#journal?.ring.isHalfFull === true) this.#transfer ??= this.#transferToDatabase(batch)
  }

  /** Like `readEntries`, but continues with the entries in the journal. */
  async read({ from, to, bytesMax }: EntryRange): Promise<VerifiedEntry[]> {
    const journaled = this.#journaled
    const first = journaled[0] === undefined ? to + 1 : indexOfValue(journaled[0])
    const inDatabase = { from, to: asIndex(Math.min(to, first - 1)), bytesMax }
    const found = from < first ? await readEntries(this.#directory, this.#database, inDatabase) : []
    let payloadBytes = found.reduce((sum, { entry }) => sum + entry.payload.length, 0)
    for (let index = from + found.length; first <= index && index <= to; index++) {
      const value = journaled[index - first]
      assert(value !== undefined, () => `a read of entry ${index}, which is not durable`)
      // The payload aliases the value, which LevelDB has yet to get.
      const next = verifyNextEntry(this.#directory, found.at(-1)?.tip ?? null, asIndex(index), Buffer.from(value))
      payloadBytes += next.entry.payload.length
      if (found.length > 0 && payloadBytes > bytesMax) break
      found.push(next)
    }
    return found
  }

  /**
   * Gives LevelDB all journaled batches, so that a copy of a stopped node needs no current journal. That file never changes
   * its size, so rsync skips it if its last copy is from the same second. No write may be in flight.
   */
  async drainJournal(lastIndex: Index): Promise<void> {
    await this.#transfer
    if (this.#transferFailure !== null) throw this.#transferFailure
    if (this.#journaled.length === 0) return
    await this.#writeToDatabase({ entries: [], records: this.#records, lastIndex, lastIndexBefore: lastIndex })
  }

  /** Waits for the transfer, and closes the files. */
  async close(): Promise<void> {
    await this.#transfer
    await this.#journal?.close()
    await this.#watcher.close()
    await this.#database.close()
  }

  /** Returns null, and writes nothing, if the batch does not fit. */
  #append({ entries, records: { batches, encoded } }: EncodedBatch): Promise<void> | null {
    assert(this.#journal !== null && encoded.hardState !== null, 'a journal, and a hard state in every batch')
    const peers = encoded.peers === this.#records.encoded.peers ? null : encoded.peers
    const write = this.#journal.ring.place(batches, [encoded.hardState, peers ?? unchanged, ...entries])
    return write === null ? null : this.#journal.write(write)
  }

  async #transferToDatabase({ records, lastIndex }: EncodedBatch): Promise<void> {
    try {
      await this.#writeToDatabase({ entries: [], records, lastIndex, lastIndexBefore: lastIndex })
      this.#transfer = null
    } catch (error) {
      // `#transfer` stays, so that an append in flight does not start another.
      this.#transferFailure = asError(error)
    }
  }

  /** Writes the journaled batches and `batch` as one synced batch, and then frees their space in the journal. */
  async #writeToDatabase(batch: Omit<EncodedBatch, 'isJournaled'>): Promise<void> {
    const { entries, records, lastIndex, lastIndexBefore } = batch
    const carried = this.#journaled.length
    const position = this.#journal?.ring.end ?? 0
    const chained = this.#database.batch()
    for (const value of this.#journaled.concat(entries)) chained.put(entryKey(indexOfValue(value)), value)
    for (let index = lastIndex + 1; index <= lastIndexBefore; index++) chained.del(entryKey(asIndex(index)))
    putRecords(chained, this.#inDatabase, records.encoded)
    await this.#watcher.confirmBatch(chained.write({ sync: true }))
    // A new array, because reads in progress still use the old one.
    this.#journaled = this.#journaled.slice(carried)
    this.#inDatabase = records.encoded
    this.#journal?.ring.release(position)
  }
}
