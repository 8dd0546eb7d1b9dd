// A consistent, sequential reader for one generation of the `state/` database, unaffected by concurrent writes. It
// verifies each record's checksum and skips expired tombstones. It reads a few milliseconds' worth per turn of the
// event loop, and keeps the iterator open in between.
import { asError, assert } from '../base/assert.ts'
import { classifyDatabaseError, classifyStateError } from './damage.ts'
import type { Database } from './level-directory.ts'
import { decodeRecordValue, innerKey, keysOf } from './state-record.ts'
import type { KeyRange, RecordRules, StateView } from './state-store.ts'
import type { RecordBytes } from '../codec/record.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'

const chunkRecords = 1000
const chunkBytes = 256 * 1024

/** A reference-counted LevelDB snapshot, closed when its last user releases it. */
export class SharedSnapshot {
  readonly snapshot: ReturnType<Database['snapshot']>
  #users = 1

  constructor(database: Database) {
    this.snapshot = database.snapshot()
  }

  share(): this {
    this.#users++
    return this
  }

  release(): void {
    this.#users--
    if (this.#users === 0) void this.snapshot.close()
  }
}

export interface ViewSource {
  readonly directory: string
  readonly database: Database
  readonly rules: RecordRules
  /** Released when the view closes. If null, the view reads the database as it is when the view is created. */
  readonly snapshot: SharedSnapshot | null
}

export class LevelStateView implements StateView {
  readonly checkpoint: Checkpoint
  readonly #directory: string
  readonly #iterator: ReturnType<typeof iterate>
  readonly #snapshot: SharedSnapshot | null
  readonly #expiredRanges: readonly KeyRange[]
  #prefetch: Promise<[Buffer, Buffer][]> | null = null
  #pending: readonly RecordBytes[] = []
  #isAtEnd = false
  #reading: Promise<void> | null = null
  #isClosed = false

  constructor(generation: number, checkpoint: Checkpoint, { directory, database, rules, snapshot }: ViewSource) {
    this.checkpoint = checkpoint
    this.#directory = directory
    this.#expiredRanges = rules.expiredKeyRanges(checkpoint.oldestBucket)
    this.#snapshot = snapshot
    this.#iterator = iterate(database, generation, snapshot)
  }

  read(bytesMax: number, done: (error: Error | null, records: readonly RecordBytes[], isLast: boolean) => void): void {
    assert(this.#reading === null && !this.#isClosed, 'a view is read by one at a time, and not behind its end')
    this.#reading = this.next(bytesMax).then(
      (records) => {
        this.#reading = null
        process.nextTick(done, null, records, this.#isAtEnd && this.#pending.length === 0)
      },
      (error: unknown) => {
        this.#reading = null
        process.nextTick(done, asError(error), [], true)
      },
    )
  }

  close(): void {
    void this.closed()
  }

  /** Like `close`, but resolves when the view is closed. */
  async closed(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#reading
    await this.#iterator.close()
    this.#snapshot?.release()
  }

  /** Like `read`, as a promise; empty when no record is left. Throws DamagedStateError. */
  async next(bytesMax: number): Promise<readonly RecordBytes[]> {
    try {
      while (this.#pending.length === 0 && !this.#isAtEnd) {
        const chunk = await (this.#prefetch ?? this.#iterator.nextv(chunkRecords))
        // Prefetch the next chunk while this one is processed.
        this.#prefetch = chunk.length === 0 ? null : this.#iterator.nextv(chunkRecords)
        this.#prefetch?.catch(() => {})
        this.#isAtEnd = chunk.length === 0
        this.#pending = this.#verified(chunk)
      }
    } catch (error) {
      throw classifyStateError(classifyDatabaseError(this.#directory, error))
    }
    const count = countWithin(this.#pending, bytesMax)
    const records = this.#pending.slice(0, count)
    this.#pending = this.#pending.slice(count)
    return records
  }

  #verified(chunk: readonly (readonly [Buffer, Buffer])[]): RecordBytes[] {
    const records: RecordBytes[] = []
    for (const [storedKey, stored] of chunk) {
      const key = innerKey(storedKey)
      // Skip expired tombstones before verifying, since damage to them is harmless.
      if (this.#expiredRanges.some(({ gte, lt }) => key.compare(gte) >= 0 && key.compare(lt) < 0)) continue
      records.push({ key, value: decodeRecordValue(this.#directory, storedKey, stored) })
    }
    return records
  }
}

function iterate(database: Database, generation: number, shared: SharedSnapshot | null) {
  const reading = {
    fillCache: false,
    highWaterMarkBytes: chunkBytes,
    ...(shared === null ? {} : { snapshot: shared.snapshot }),
  }
  return database.iterator({ ...keysOf(generation), ...reading })
}

/** How many of the first records fit in `bytesMax`; at least one, if there is one. */
function countWithin(records: readonly RecordBytes[], bytesMax: number): number {
  let bytes = 0
  for (const [count, { key, value }] of records.entries()) {
    bytes += key.length + value.length
    if (count > 0 && bytes > bytesMax) return count
  }
  return records.length
}
