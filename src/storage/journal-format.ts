// The layout of the journal, a ring of fixed size in which appends become durable before LevelDB has them (DESIGN 6).
// Each batch is one record, which starts at a new block.
//
// Every sector has its own checksum and position, from the creation of the file on. A power cut leaves each sector old
// or new, and both are valid. So an invalid sector is always damage, even if it is all zeros, and a torn write is a
// last record of which some sectors are older. The checksum also covers the disk's id, or the journal of another member
// could pass for one without new batches.
import { crc32 } from 'node:zlib'
import { asClusterVersion, type ClusterVersion, type DiskId } from '../base/ids.ts'
import { damaged } from './damage.ts'
import { readUint64, writeUint64 } from './log-record.ts'
import type { LogBatch } from './log-store.ts'
import { versionAfter } from './write-assertions.ts'

/** Releases without this cluster version would open the log without the entries in the journal. */
export const journalSince = asClusterVersion(8)

export const sectorBytes = 512
/** A write covers whole blocks, so it never touches an acknowledged record, even on a disk with larger sectors. */
export const blockBytes = 4096
/** Larger batches go to LevelDB directly, because writing them twice would cost more than it saves. */
const recordBytesMax = 16 * blockBytes

// A sector has its checksum, its offset in the file, the batch number and length of its record, and its position among
// the record's sectors. Batch 0 marks an unused sector. A record is a list of values, each preceded by its length.
const offsetAt = 4
const batchAt = 8
const lengthAt = 16
const partAt = 20
const dataAt = 24
const dataBytes = sectorBytes - dataAt

/** Whether a batch only appends entries. Terms, votes, truncations and the meta record never depend on the journal. */
export function isJournaled(batch: LogBatch, version: ClusterVersion): boolean {
  const { meta, hardState, truncateFrom, trimTo, installed, installing, entries } = batch
  const changesMore = (meta ?? hardState ?? truncateFrom ?? trimTo ?? installed) !== null || installing !== undefined
  return version >= journalSince && entries.length > 0 && !changesMore && versionAfter(version, batch) === version
}

export interface JournalWrite {
  readonly offset: number
  readonly bytes: Buffer
}

/** Places records in a journal that starts empty, and never overwrites one that LevelDB may lack. */
export class JournalRing {
  readonly #fileBytes: number
  readonly #diskId: DiskId
  readonly #buffer = Buffer.alloc(recordBytesMax)
  /** The records between these positions are needed. Positions keep growing when the offset wraps around. */
  #start = 0
  #end = 0

  constructor(fileBytes: number, diskId: DiskId) {
    this.#fileBytes = fileBytes
    this.#diskId = diskId
  }

  /** The position after the last record. */
  get end(): number {
    return this.#end
  }

  get isHalfFull(): boolean {
    return 2 * (this.#end - this.#start) >= this.#fileBytes
  }

  /** Call this when LevelDB has synced the batches before a position that `end` returned. */
  release(position: number): void {
    this.#start = position
  }

  /** Returns the write that stores a batch, or null if it does not fit. Its bytes are valid until the next call. */
  place(batch: number, values: readonly Buffer[]): JournalWrite | null {
    const length = values.reduce((sum, value) => sum + 4 + value.length, 0)
    const size = Math.ceil(length / (dataBytes * (blockBytes / sectorBytes))) * blockBytes
    const left = this.#fileBytes - (this.#end % this.#fileBytes)
    const position = size <= left ? this.#end : this.#end + left
    if (size > recordBytesMax || position + size - this.#start > this.#fileBytes) return null
    this.#end = position + size
    const body = Buffer.allocUnsafe(length)
    let at = 0
    for (const value of values) at += 4 + value.copy(body, body.writeUInt32BE(value.length, at))
    const write = { offset: position % this.#fileBytes, bytes: this.#buffer.subarray(0, size).fill(0) }
    sealSectors(write, this.#diskId, batch, body)
    return write
  }
}

export function emptyJournal(fileBytes: number, diskId: DiskId): Buffer {
  const bytes = Buffer.alloc(fileBytes)
  sealSectors({ offset: 0, bytes }, diskId, 0, Buffer.alloc(0))
  return bytes
}

/**
 * Returns the values of each complete batch after the first `stored` ones, which LevelDB has. Throws DamagedError.
 *
 * The journal must be replaced before its next write. That write reuses the number of a torn batch, and the sectors of
 * two torn attempts could combine into a record that was never written.
 */
export function readRecords(where: string, file: Buffer, diskId: DiskId, stored: number): Buffer[][] {
  const seed = crc32(diskId)
  const sectorsOf = new Map<number, Buffer[]>()
  for (let offset = 0; offset < file.length; offset += sectorBytes) {
    const sector = file.subarray(offset, offset + sectorBytes)
    if (sector.readUInt32BE(0) !== crc32(sector.subarray(offsetAt), seed) || sector.readUInt32BE(offsetAt) !== offset)
      throw damaged(
        where,
        `its sector ${offset / sectorBytes} has a wrong checksum or position, or is from another node`,
      )
    const batch = readUint64(sector, batchAt)
    if (batch > stored) sectorsOf.getOrInsert(batch, []).push(sector)
  }
  const records: Buffer[][] = []
  for (let batch = stored + 1; sectorsOf.size > 0; batch++) {
    const body = bodyOf(sectorsOf.get(batch) ?? [])
    sectorsOf.delete(batch)
    if (body !== null) records.push(splitValues(body))
    // A write starts only when the previous one is durable, so only the last batch can be torn.
    else if (sectorsOf.size > 0)
      throw damaged(where, `it holds batch ${Math.max(...sectorsOf.keys())}, but batch ${batch} is lost`)
  }
  return records
}

/** Joins the sectors of a record, in the order of the file. Returns null if one that holds data is missing. */
function bodyOf(sectors: readonly Buffer[]): Buffer | null {
  const length = sectors[0]?.readUInt32BE(lengthAt)
  if (length === undefined) return null
  const last = Math.ceil(length / dataBytes) - 1
  // Positions ascend, so the last part is in its place only if none is missing before it.
  if (sectors[last]?.readUInt32BE(partAt) !== last) return null
  const parts = sectors.map((sector) => sector.subarray(dataAt))
  return Buffer.concat(parts, length)
}

/** `bytes` must be zeroed. */
function sealSectors({ offset, bytes }: JournalWrite, diskId: DiskId, batch: number, body: Buffer): void {
  const seed = crc32(diskId)
  for (let at = 0, part = 0; at < bytes.length; at += sectorBytes, part++) {
    bytes.writeUInt32BE(offset + at, at + offsetAt)
    writeUint64(bytes, batch, at + batchAt)
    bytes.writeUInt32BE(body.length, at + lengthAt)
    bytes.writeUInt32BE(part, at + partAt)
    const from = part * dataBytes
    if (from < body.length) body.copy(bytes, at + dataAt, from, from + dataBytes)
    bytes.writeUInt32BE(crc32(bytes.subarray(at + offsetAt, at + sectorBytes), seed), at)
  }
}

function splitValues(body: Buffer): Buffer[] {
  const values: Buffer[] = []
  for (let at = 0; at < body.length; at += 4 + body.readUInt32BE(at))
    values.push(body.subarray(at + 4, at + 4 + body.readUInt32BE(at)))
  return values
}
