// The journal of a simulated disk. The memory disk decides which batches are durable. This journal receives the same
// batches as sectors, from the production code, and crashes tear its writes. At each start, the
// production recovery must then return exactly the durable batches that the simulated LevelDB lacks.
import { assert } from '../../../../src/base/assert.ts'
import { asDiskId, type ClusterVersion, type Index } from '../../../../src/base/ids.ts'
import {
  blockBytes,
  emptyJournal,
  isJournaled,
  JournalRing,
  type JournalWrite,
  readRecords,
  sectorBytes,
} from '../../../../src/storage/journal-format.ts'
import { DamagedError, type LogBatch } from '../../../../src/storage/log-store.ts'
import type { Random } from '../../../support/random.ts'

/** Small, so that the ring wraps around every few writes. */
const fileBytes = 8 * blockBytes
const diskId = asDiskId('1'.repeat(32))
const empty = emptyJournal(fileBytes, diskId)

interface PendingBatch {
  readonly write: JournalWrite
  readonly values: readonly Buffer[]
  readonly lastIndex: Index | undefined
}

export class SimJournal {
  readonly #random: Random
  readonly #file = Buffer.from(empty)
  #ring = new JournalRing(fileBytes, diskId)
  /** How many batches LevelDB has, and the durable ones after them. */
  #stored = 0
  #journaled: (readonly Buffer[])[] = []
  /** Null if the write in flight goes to LevelDB, or there is none. */
  #pending: PendingBatch | null = null
  #transfer: { readonly batches: number; readonly position: number } | null = null
  readonly #rottenSectors = new Set<number>()

  constructor(random: Random) {
    this.#random = random
  }

  /** Recovers and replaces the journal. A power cut in between makes the next start read it again. Throws DamagedError. */
  recover(): void {
    this.#replay()
    if (this.#random.chance(0.3)) this.#replay()
    empty.copy(this.#file)
    this.#ring = new JournalRing(fileBytes, diskId)
  }

  /** Call this when a write to the log begins. */
  begin(batch: LogBatch, version: ClusterVersion): void {
    if (!isJournaled(batch, version)) return
    // Most payloads are tiny, so padding makes records of several sectors and blocks.
    const padding = Buffer.alloc(this.#random.whole(0, this.#random.pick([600, 9000])), this.#random.whole(1, 255))
    const values = [...batch.entries.map(({ payload }) => Buffer.from(payload)), padding]
    const write = this.#ring.place(this.#stored + this.#journaled.length + 1, values)
    this.#pending = write === null ? null : { write, values, lastIndex: batch.entries.at(-1)?.index }
  }

  /** Call this when that write is durable. */
  complete(): void {
    const pending = this.#pending
    this.#pending = null
    if (pending === null) {
      this.#transfer = { batches: this.#journaled.push([]), position: this.#ring.end }
      return this.#completeTransfer()
    }
    this.#writeSectors(pending.write, () => true)
    this.#journaled.push(pending.values)
    if (this.#random.chance(0.5)) this.#completeTransfer()
    if (this.#ring.isHalfFull) this.#transfer ??= { batches: this.#journaled.length, position: this.#ring.end }
  }

  /** Tears the write in flight so that it is whole only if the crashed disk, which ends at `lastIndex`, has kept it. */
  crash(lastIndex: Index): void {
    if (this.#random.chance(0.5)) this.#completeTransfer()
    const pending = this.#pending
    this.#pending = this.#transfer = null
    if (pending === null) return
    const isKept = lastIndex === pending.lastIndex
    // A sector has fewer than 512 bytes of the record, so at least this many sectors hold data.
    const needed = Math.ceil(Buffer.concat(pending.values).length / sectorBytes)
    const lost = this.#random.whole(0, Math.max(0, needed - 1))
    const share = this.#random.pick([0.5, 1])
    this.#writeSectors(pending.write, (sector) => isKept || (sector !== lost && this.#random.chance(share)))
    if (isKept) this.#journaled.push(pending.values)
  }

  /** Flips a bit. The next start must detect that, unless the sector is overwritten before. */
  rot(): void {
    const at = this.#random.whole(0, fileBytes - 1)
    this.#file.writeUInt8(this.#file.readUInt8(at) ^ (1 << this.#random.whole(0, 7)), at)
    this.#rottenSectors.add(Math.floor(at / sectorBytes))
  }

  #replay(): void {
    let found: Buffer[][]
    try {
      found = readRecords('the journal of the memory disk', this.#file, diskId, this.#stored)
    } catch (error) {
      assert(!(error instanceof DamagedError) || this.#rottenSectors.size > 0, () => `S3: ${String(error)}`)
      throw error
    }
    assert(this.#rottenSectors.size === 0, 'S3: a flipped bit in the journal is detected')
    const [text, expected] = [found, this.#journaled].map((batches) =>
      batches.map((values) => values.map((value) => value.toString('hex'))).join(';'),
    )
    assert(
      text === expected,
      () => `S3: the journal has ${found.length} batches, not the ${this.#journaled.length} durable ones`,
    )
    this.#stored += this.#journaled.splice(0).length
  }

  #completeTransfer(): void {
    if (this.#transfer === null) return
    this.#stored += this.#journaled.splice(0, this.#transfer.batches).length
    this.#ring.release(this.#transfer.position)
    this.#transfer = null
  }

  #writeSectors({ offset, bytes }: JournalWrite, isWritten: (sector: number) => boolean): void {
    for (let at = 0; at < bytes.length; at += sectorBytes) {
      if (!isWritten(at / sectorBytes)) continue
      bytes.copy(this.#file, offset + at, at, at + sectorBytes)
      this.#rottenSectors.delete((offset + at) / sectorBytes)
    }
  }
}
