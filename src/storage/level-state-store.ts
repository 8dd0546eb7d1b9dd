// StateStore on LevelDB: a node's `state/` database (DESIGN 6). A checkpoint is one synced batch with the changed
// records and the pointer record, which names the current generation and its checkpoint. A snapshot's records are
// written under a new generation in synced chunks. Activating it then writes only the pointer record, which therefore
// cannot reach the disk before the records do.
//
// Any damage found here is a DamagedStateError: it does not affect the log. After a failed write the disk's content is
// unknown: every later call fails, and the process is expected to stop.
import { rename, rm } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { asError, assert } from '../base/assert.ts'
import { damaged, classifyDatabaseError, classifyStateError } from './damage.ts'
import { type DirectoryObserver, DirectoryWatcher } from './directory-watcher.ts'
import { syncDirectory } from './durable-file.ts'
import {
  type Batch,
  claimDirectory,
  clearRange,
  createDatabase,
  type Database,
  exists,
  openDatabase,
  releaseDirectory,
} from './level-directory.ts'
import { loadRecords } from './load-records.ts'
import { type Preload, type PreloadOptions, startPreload } from './preload.ts'
import {
  pointerKey,
  decodePointer,
  encodePointer,
  encodeRecordValue,
  generationOf,
  keysOf,
  recordKey,
  recordKeys,
  type PointerRecord,
} from './state-record.ts'
import type {
  CheckpointWriter,
  InstallCheck,
  LoadRecords,
  RecordRules,
  StateInstall,
  StateStore,
  StateView,
  StoredState,
} from './state-store.ts'
import type { RecordBytes } from '../codec/record.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'
import { LevelStateView, SharedSnapshot } from './state-view.ts'
import { checkWriteCounter, noWrites, readWriteCounter, storeWriteCounter } from './write-counter.ts'

export interface LevelStateOptions {
  readonly rules: RecordRules
  readonly writeBufferBytes?: number
  readonly observer?: DirectoryObserver
  /** Default: the store has no `preload`. */
  readonly preloading?: PreloadOptions
}

const writeBufferBytesDefault = 4 * 1024 * 1024
/** How much of a received snapshot is verified in one turn of the event loop. */
const chunkBytes = 256 * 1024
const digestModulus = 2 ** 48

/**
 * Opens the state database, creating its directory and any missing parents if necessary. Throws DamagedStateError,
 * LockedError if it is already open, or FormatVersionError.
 */
export async function openLevelStateStore(directory: string, options: LevelStateOptions): Promise<StateStore> {
  const path = resolve(directory)
  const { rules, preloading, writeBufferBytes = writeBufferBytesDefault } = options
  claimDirectory(path)
  try {
    await createDatabase(path, (newDirectory) => storeWriteCounter(newDirectory, noWrites))
    const seen = await readWriteCounter(path)
    const database = await openDatabase(path, { writeBufferBytes, isShared: preloading !== undefined })
    try {
      const opened = await readInitialState(path, database)
      const found = { batches: opened.current.batches, record: opened.encoded }
      checkWriteCounter(path, found, seen)
      if (found.batches > seen.batches) await storeWriteCounter(path, found)
      const watcher = await DirectoryWatcher.watch(path, database, options.observer)
      const { generation, checkpoint } = opened.current
      const preload =
        preloading !== undefined && checkpoint !== null && checkpoint.records >= preloading.recordsMin
          ? startPreload(preloading.file, { directory: path, generation, checkpoint })
          : null
      return new LevelStateStore({ directory: path, database, rules }, watcher, opened, preload)
    } catch (error) {
      await database.close()
      throw error
    }
  } catch (error) {
    releaseDirectory(path)
    throw classifyStateError(error)
  }
}

/** Deletes a damaged or obsolete state database. A crash leaves either all of it or nothing. */
export async function wipeState(directory: string): Promise<void> {
  const path = resolve(directory)
  claimDirectory(path)
  try {
    const unwanted = `${path}.wiped`
    await rm(unwanted, { recursive: true, force: true })
    if (!(await exists(path))) return
    await rename(path, unwanted)
    await syncDirectory(dirname(path))
    await rm(unwanted, { recursive: true, force: true })
  } finally {
    releaseDirectory(path)
  }
}

interface InitialState {
  readonly current: PointerRecord
  /** The encoded pointer record; null if there was none. */
  readonly encoded: Buffer | null
  /** The highest generation that has a record. */
  readonly lastGeneration: number
}

/** Uses iterators rather than `get`, which trusts the Bloom filters: a damaged filter silently hides records. */
async function readInitialState(directory: string, database: Database): Promise<InitialState> {
  try {
    let encoded: Buffer | null = null
    for (const range of [{ lt: recordKeys.gte }, { gte: recordKeys.lt }]) {
      for await (const [key, value] of database.iterator({ ...range, fillCache: false })) {
        if (!key.equals(pointerKey)) throw damaged(directory, `it holds an unknown record: ${key.toString('hex')}`)
        encoded = value
      }
    }
    const current =
      encoded === null ? { batches: 0, generation: 0, checkpoint: null } : decodePointer(directory, encoded)
    const [lastKey] = await database.keys({ ...recordKeys, reverse: true, limit: 1, fillCache: false }).all()
    const lastGeneration = lastKey === undefined ? 0 : generationOf(lastKey)
    if (lastGeneration === null) throw damaged(directory, 'it holds a record without a generation')
    return { current, encoded, lastGeneration: Math.max(current.generation, lastGeneration) }
  } catch (error) {
    throw classifyDatabaseError(directory, error)
  }
}

class LevelStateStore implements StateStore {
  readonly #source: { readonly directory: string; readonly database: Database; readonly rules: RecordRules }
  readonly #watcher: DirectoryWatcher
  #preload: Preload | null
  #current: PointerRecord
  #encoded: Buffer | null
  readonly #countedBatches: number
  #lastGeneration: number
  /** Whether a checkpoint is being collected or written. */
  #isCheckpointing = false
  #isInstalling = false
  /** While the pointer record is being written, new views read this LevelDB snapshot, taken before the write. */
  #preWriteSnapshot: SharedSnapshot | null = null
  /** All writes, verifications and deletions in flight. */
  readonly #working = new Set<Promise<void>>()
  #failure: Error | null = null
  #closing: Promise<void> | null = null

  constructor(
    source: { directory: string; database: Database; rules: RecordRules },
    watcher: DirectoryWatcher,
    opened: InitialState,
    preload: Preload | null,
  ) {
    this.#source = source
    this.#watcher = watcher
    this.#preload = preload
    this.#current = opened.current
    this.#encoded = opened.encoded
    this.#countedBatches = opened.current.batches
    this.#lastGeneration = opened.lastGeneration
    this.#clear({ gte: recordKeys.gte, lt: keysOf(opened.current.generation).gte })
    this.#clear({ gte: keysOf(opened.current.generation).lt, lt: recordKeys.lt })
    this.#clearExpired(opened.current)
  }

  get stored(): StoredState {
    const { generation, checkpoint } = this.#current
    return { generation, checkpoint }
  }

  get nextGeneration(): number {
    return this.#lastGeneration + 1
  }

  get preload(): LoadRecords | undefined {
    return this.#preload?.load
  }

  load(take: (records: readonly RecordBytes[]) => void, done: (error: Error | null) => void): void {
    const view = this.openView()
    if (view === null) process.nextTick(done, this.#failure)
    else loadRecords(this.#source.directory, view, take, done)
  }

  begin(): CheckpointWriter {
    assert(this.#closing === null && !this.#isCheckpointing, 'one checkpoint is gathered at a time')
    this.#isCheckpointing = true
    const { generation } = this.#current
    const chained = this.#source.database.batch()
    return {
      put: (record) => putRecord(chained, generation, record),
      delete: (key) => void chained.del(recordKey(generation, key)),
      commit: (checkpoint, done) => {
        assert(generation === this.#current.generation, 'the generation changed under a checkpoint')
        const oldestBefore = this.#current.checkpoint?.oldestBucket ?? 0
        const write = (): Promise<void> => this.#makeCurrent(chained, { generation, checkpoint })
        this.#work(write, done, () => {
          this.#isCheckpointing = false
          const hasExpired = checkpoint.oldestBucket > oldestBefore
          if (hasExpired && this.#failure === null) this.#clearExpired(this.#current)
        })
      },
      abandon: () => {
        this.#isCheckpointing = false
        void chained.close()
      },
    }
  }

  openView(): StateView | null {
    assert(this.#closing === null, 'a view of a state store that was closed')
    const { generation, checkpoint } = this.#current
    return checkpoint === null ? null : this.#openView(generation, checkpoint, this.#preWriteSnapshot?.share() ?? null)
  }

  install(generation: number): StateInstall {
    assert(generation === this.nextGeneration, () => `generation ${generation} instead of ${this.nextGeneration}`)
    assert(this.#closing === null && !this.#isInstalling, 'one install at a time')
    this.#isInstalling = true
    this.#lastGeneration = generation
    let sound: Checkpoint | null = null
    return {
      generation,
      put: (records, done) => {
        const chained = this.#source.database.batch()
        for (const record of records) putRecord(chained, generation, record)
        this.#work(() => this.#writeSynced(chained), done)
      },
      finish: (checkpoint, done) => {
        let verdict: InstallCheck = 'mismatch'
        const verify = async (): Promise<void> => {
          verdict = await this.#verify(generation, checkpoint)
          if (verdict === 'sound') sound = checkpoint
        }
        this.#work(verify, (error) => done(error, verdict))
      },
      flip: (done) => {
        assert(sound !== null && !this.#isCheckpointing, 'a flip to what was not found sound')
        const replaced = this.#current.generation
        const flipped = { generation, checkpoint: sound }
        this.#work(
          () => this.#makeCurrent(this.#source.database.batch(), flipped),
          done,
          () => {
            this.#isInstalling = false
            if (this.#failure === null) this.#clear(keysOf(replaced))
          },
        )
      },
      discard: (done) => {
        sound = null
        this.#isInstalling = false
        this.#clear(keysOf(generation))
        this.#work(() => Promise.resolve(), done)
      },
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#finish()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #openView(generation: number, checkpoint: Checkpoint, snapshot: SharedSnapshot | null): LevelStateView {
    return new LevelStateView(generation, checkpoint, { ...this.#source, snapshot })
  }

  /** Runs a write unless an earlier one failed, then calls `after`. Calls `done` asynchronously. */
  #work(run: () => Promise<void>, done: (error: Error | null) => void, after: () => void = () => {}): void {
    assert(this.#closing === null, 'a write to a state store that was closed')
    this.#stopPreload()
    if (this.#failure !== null) {
      process.nextTick(done, this.#failure)
      return
    }
    const working = run()
      .catch((error: unknown) => {
        this.#failure ??= asError(error)
      })
      .then(() => {
        this.#working.delete(working)
        after()
        process.nextTick(done, this.#failure)
      })
    this.#working.add(working)
  }

  /** Call before a write, which outdates the thread's records, and before closing the database that it reads. */
  #stopPreload(): void {
    if (this.#preload !== null) this.#working.add(this.#preload.stop())
    this.#preload = null
  }

  /** Writes the batch together with the pointer record that makes `stored` current. */
  async #makeCurrent(chained: Batch, stored: StoredState): Promise<void> {
    assert(this.#preWriteSnapshot === null, 'a checkpoint is written while a snapshot becomes current')
    const current = { ...stored, batches: this.#current.batches + 1 }
    const encoded = encodePointer(current)
    chained.put(pointerKey, encoded)
    const before = new SharedSnapshot(this.#source.database)
    this.#preWriteSnapshot = before
    await this.#writeSynced(chained)
    this.#current = current
    this.#encoded = encoded
    this.#preWriteSnapshot = null
    before.release()
  }

  async #writeSynced(chained: Batch): Promise<void> {
    await this.#watcher.confirmBatch(chained.write({ sync: true }))
  }

  /** Reads a generation back and compares its record count and digest with the checkpoint. */
  async #verify(generation: number, checkpoint: Checkpoint): Promise<InstallCheck> {
    const { hashRecord } = this.#source.rules
    const view = this.#openView(generation, checkpoint, null)
    let count = 0
    let sum = 0
    try {
      for (;;) {
        const records = await view.next(chunkBytes)
        if (records.length === 0) break
        count += records.length
        for (const record of records) sum = (sum + hashRecord(record)) % digestModulus
      }
    } finally {
      await view.closed()
    }
    return count === checkpoint.records && sum === checkpoint.digest ? 'sound' : 'mismatch'
  }

  /** Deletes obsolete records without a sync. Records that reappear after a crash are deleted at the next open. */
  #clear(range: { readonly gte: Buffer; readonly lt: Buffer }): void {
    const clearing = clearRange(this.#source.database, range)
      .catch((error: unknown) => {
        this.#failure ??= asError(error)
      })
      .then(() => {
        this.#working.delete(clearing)
      })
    this.#working.add(clearing)
  }

  #clearExpired({ generation, checkpoint }: StoredState): void {
    if (checkpoint === null) return
    for (const range of this.#source.rules.expiredKeyRanges(checkpoint.oldestBucket))
      this.#clear(keysOf(generation, range))
  }

  async #finish(): Promise<void> {
    this.#stopPreload()
    await Promise.all(this.#working)
    try {
      // Update the write counter while we hold the lock, but not after a failed write, when the disk's content is
      // unknown.
      const { batches } = this.#current
      const isAhead = this.#failure === null && batches > this.#countedBatches
      if (isAhead)
        await this.#watcher.confirm(storeWriteCounter(this.#source.directory, { batches, record: this.#encoded }))
    } finally {
      await this.#watcher.close()
      await this.#source.database.close()
      releaseDirectory(this.#source.directory)
    }
  }
}

function putRecord(chained: Batch, generation: number, { key, value }: RecordBytes): void {
  const storedKey = recordKey(generation, key)
  chained.put(storedKey, encodeRecordValue(storedKey, value))
}
