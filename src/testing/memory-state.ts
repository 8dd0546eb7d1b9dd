// The `StateStore` of a `MemoryDisk`, and the durable checkpoints under it. As in the LevelDB store, each record
// belongs to a generation. Void (expired) records and obsolete generations are deleted only when the store is next
// opened.
import { assert } from '../base/assert.ts'
import { asDigest } from '../base/ids.ts'
import { damagedState } from '../storage/damage.ts'
import { loadRecords } from '../storage/load-records.ts'
import type {
  CheckpointWriter,
  InstallCheck,
  KeyRange,
  RecordRules,
  StateInstall,
  StateStore,
  StateView,
  StoredState,
} from '../storage/state-store.ts'
import type { RecordBytes } from '../codec/record.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'
import type { Device } from './memory-device.ts'

const stateName = 'the state of the memory disk'
const undoBatchesMax = 64

interface Row {
  readonly record: RecordBytes
  isDamaged: boolean
}

/** Records by key. The keys are Latin-1 strings, which sort in byte order. */
type Rows = Map<string, Row>

export class StateImage {
  stored: StoredState = { generation: 0, checkpoint: null }
  isCheckpointDamaged = false
  readonly #generations = new Map<number, Rows>()
  readonly #undo: (() => void)[] = []

  /** The highest generation that is current or has records on the disk. */
  get lastGeneration(): number {
    return Math.max(this.stored.generation, ...this.#generations.keys())
  }

  rowsOf(generation: number): Rows {
    return this.#generations.getOrInsertComputed(generation, () => new Map())
  }

  /** Applies a batch. A null value in `changes` deletes the record. */
  apply(generation: number, changes: ReadonlyMap<string, RecordBytes | null>, stored: StoredState | null): void {
    const rows = this.rowsOf(generation)
    const before = new Map([...changes.keys()].map((key) => [key, rows.get(key)]))
    const storedBefore = this.stored
    for (const [key, record] of changes) {
      if (record === null) rows.delete(key)
      else rows.set(key, { record, isDamaged: false })
    }
    if (stored !== null) {
      this.stored = stored
      this.isCheckpointDamaged = false
    }
    this.#undo.push(() => {
      for (const [key, row] of before) {
        if (row === undefined) rows.delete(key)
        else rows.set(key, row)
      }
      this.stored = storedBefore
    })
    if (this.#undo.length > undoBatchesMax) this.#undo.shift()
  }

  /** Undoes the newest batches, as far as the undo history reaches. Returns how many were undone. */
  loseTail(batches: number): number {
    const lost = this.#undo.splice(Math.max(0, this.#undo.length - batches)).reverse()
    for (const undo of lost) undo()
    return lost.length
  }

  /** Marks the record at this position in the current generation as corrupt. Returns false if it does not exist. */
  damageRecord(position: number): boolean {
    const row = [...this.rowsOf(this.stored.generation).values()][position]
    if (row !== undefined) row.isDamaged = true
    return row !== undefined
  }

  /** Deletes obsolete generations and void records, as opening the real store does. */
  clean(rules: RecordRules): void {
    for (const generation of this.#generations.keys()) {
      if (generation !== this.stored.generation) this.#generations.delete(generation)
    }
    const rows = this.rowsOf(this.stored.generation)
    for (const key of rows.keys()) if (isVoid(key, this.stored.checkpoint, rules)) rows.delete(key)
  }
}

export class MemoryStateStore implements StateStore {
  /** True once the store is closed and no write is in flight. */
  isReleased = false
  readonly #image: StateImage
  readonly #device: Device
  readonly #rules: RecordRules
  #stored: StoredState
  #lastGeneration: number
  #isClosed = false
  #isCheckpointing = false
  #isInstalling = false
  #writes = 0
  #afterWrites: (() => void)[] = []
  #failure: Error | null = null

  /** Throws DamagedStateError. */
  constructor(image: StateImage, device: Device, rules: RecordRules) {
    if (image.isCheckpointDamaged) throw damagedState(stateName, 'the checkpoint has a wrong checksum')
    this.#image = image
    this.#device = device
    this.#rules = rules
    this.#stored = image.stored
    this.#lastGeneration = image.lastGeneration
    image.clean(rules)
  }

  get stored(): StoredState {
    return this.#stored
  }

  get nextGeneration(): number {
    return this.#lastGeneration + 1
  }

  load(take: (records: readonly RecordBytes[]) => void, done: (error: Error | null) => void): void {
    const view = this.openView()
    if (view === null) {
      this.#device.read(() => done(null))
      return
    }
    loadRecords(stateName, view, take, done)
  }

  begin(): CheckpointWriter {
    assert(!this.#isClosed && !this.#isCheckpointing, 'one checkpoint is gathered at a time')
    this.#isCheckpointing = true
    const { generation } = this.#stored
    const changes = new Map<string, RecordBytes | null>()
    return {
      put: (record) => void changes.set(textOf(record.key), copyOf(record)),
      delete: (key) => void changes.set(textOf(key), null),
      commit: (checkpoint, done) => {
        assert(generation === this.#stored.generation, 'the generation changed under a checkpoint')
        const stored = { generation, checkpoint }
        this.#write(
          () => this.#image.apply(generation, changes, stored),
          (error) => {
            this.#isCheckpointing = false
            if (error === null) this.#stored = stored
            done(error)
          },
        )
      },
      abandon: () => {
        this.#isCheckpointing = false
      },
    }
  }

  openView(): StateView | null {
    assert(!this.#isClosed, 'a view of a state store that was closed')
    const { generation, checkpoint } = this.#stored
    if (checkpoint === null) return null
    const rows = this.#rowsOf(generation, checkpoint)
    let next = 0
    return {
      checkpoint,
      read: (bytesMax, done) => {
        const chunk: Row[] = []
        for (let bytes = 0; next < rows.length; next++) {
          const row = rows[next]
          assert(row !== undefined, 'the position is within the rows')
          bytes += row.record.key.length + row.record.value.length
          if (chunk.length > 0 && bytes > bytesMax) break
          chunk.push(row)
        }
        const isLast = next === rows.length
        const error = this.#failure ?? damageIn(chunk)
        this.#device.read(() => done(error, error === null ? chunk.map(({ record }) => record) : [], isLast))
      },
      close: () => {},
    }
  }

  install(generation: number): StateInstall {
    assert(generation === this.nextGeneration, () => `generation ${generation} instead of ${this.nextGeneration}`)
    assert(!this.#isClosed && !this.#isInstalling, 'one install at a time')
    this.#isInstalling = true
    this.#lastGeneration = generation
    let verified: Checkpoint | null = null
    return {
      generation,
      put: (records, done) => {
        const changes = new Map(records.map((record) => [textOf(record.key), copyOf(record)]))
        this.#write(() => this.#image.apply(generation, changes, null), done)
      },
      finish: (checkpoint, done) => {
        const rows = this.#rowsOf(generation, checkpoint)
        const error = this.#failure ?? damageIn(rows)
        const check = this.#check(rows, checkpoint)
        if (check === 'sound') verified = checkpoint
        this.#device.read(() => done(error, check))
      },
      flip: (done) => {
        assert(
          verified !== null && !this.#isCheckpointing,
          'only a verified generation is activated, and not during a checkpoint',
        )
        const stored = { generation, checkpoint: verified }
        this.#write(
          () => this.#image.apply(generation, new Map(), stored),
          (error) => {
            this.#isInstalling = false
            if (error === null) this.#stored = stored
            done(error)
          },
        )
      },
      discard: (done) => {
        verified = null
        this.#isInstalling = false
        this.#device.read(() => done(this.#failure))
      },
    }
  }

  close(): Promise<void> {
    this.#isClosed = true
    return new Promise((resolve) => {
      const release = (): void => {
        this.isReleased = true
        resolve()
      }
      if (this.#writes > 0) this.#afterWrites.push(release)
      else release()
    })
  }

  #write(makeDurable: () => void, done: (error: Error | null) => void): void {
    assert(!this.#isClosed, 'a write to a state store that was closed')
    const failure = this.#failure
    if (failure !== null) {
      this.#device.read(() => done(failure))
      return
    }
    this.#writes++
    this.#device.write(makeDurable, (error) => {
      this.#writes--
      this.#failure ??= error
      done(error)
      if (this.#writes === 0) for (const run of this.#afterWrites.splice(0)) run()
    })
  }

  /** Returns a snapshot of the generation's records in key order, without the void ones. */
  #rowsOf(generation: number, checkpoint: Checkpoint): Row[] {
    return [...this.#image.rowsOf(generation)]
      .filter(([key]) => !isVoid(key, checkpoint, this.#rules))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, row]) => row)
  }

  #check(rows: readonly Row[], checkpoint: Checkpoint): InstallCheck {
    const sum = rows.reduce((sum, { record }) => (sum + this.#rules.hashRecord(record)) % 2 ** 48, 0)
    return rows.length === checkpoint.records && asDigest(sum) === checkpoint.digest ? 'sound' : 'mismatch'
  }
}

function damageIn(rows: readonly Row[]): Error | null {
  return rows.some(({ isDamaged }) => isDamaged) ? damagedState(stateName, 'a record has a wrong checksum') : null
}

function isVoid(key: string, checkpoint: Checkpoint | null, rules: RecordRules): boolean {
  if (checkpoint === null) return true
  return rules.expiredKeyRanges(checkpoint.oldestBucket).some((range) => isWithin(key, range))
}

function isWithin(key: string, { gte, lt }: KeyRange): boolean {
  return textOf(gte) <= key && key < textOf(lt)
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}

function copyOf({ key, value }: RecordBytes): RecordBytes {
  return { key: new Uint8Array(key), value: new Uint8Array(value) }
}
