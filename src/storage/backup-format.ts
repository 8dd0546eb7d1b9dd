// The backup file format: a magic string with the format version, a sequence of blocks, and a SHA-256 over all of it.
// The blocks are one header (cluster and checkpoint), the checkpoint's records, the log entries after it, and an end
// block with counts and the last entry's chain hash. Records and entries are encoded as in the databases
// (log-record.ts), so backups share their format version.
//
// Backups are written and read one block at a time, so any size needs little memory.
import { createHash } from 'node:crypto'
import { unreachable } from '../base/assert.ts'
import { configuration } from '../codec/configuration.ts'
import { FormatError, pack, unpack } from '../codec/msgpack.ts'
import type { Reader } from '../codec/msgpack.ts'
import {
  asClusterId,
  asClusterTime,
  asClusterVersion,
  asDigest,
  asDiskId,
  asIndex,
  asNodeId,
  asSequence,
  asTerm,
  asToken,
  firstClusterVersion,
} from '../base/ids.ts'
import type { ChainHash, ClusterVersion, Index } from '../base/ids.ts'
import type { Entry } from '../raft/entry.ts'
import type { BootstrapRecord, RestoreOrigin } from '../codec/bootstrap-record.ts'
import { chainOf, chainStart, encodeEntry, formatVersion, upgradedFormatVersion } from './log-record.ts'
import type { RecordBytes } from '../codec/record.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'

export const backupMagic = Buffer.from('Holdfast backup\n')
/** Length of the magic string plus the version byte. */
export const backupPreambleBytes = backupMagic.length + 1
export const blockLengthBytes = 4
/** Larger than any block that we write. */
export const blockBytesMax = 16 * 1024 * 1024

/** Includes the bootstrap record, because replaying a log from its first entry needs the initial counter values. */
export interface BackupHeader extends BootstrapRecord {
  readonly kind: 'header'
  /** Null if no checkpoint was taken yet; the backup then has the complete log. */
  readonly checkpoint: Checkpoint | null
  /** The highest cluster version that occurs in the records and entries. */
  readonly version: ClusterVersion
}

export interface BackupRecords {
  readonly kind: 'records'
  readonly records: readonly RecordBytes[]
}

export interface BackupEntries {
  readonly kind: 'entries'
  /** Encoded as in the log. */
  readonly entries: readonly Uint8Array[]
}

export interface BackupEnd {
  readonly kind: 'end'
  readonly records: number
  readonly entries: number
  /** Index and chain hash of the last entry, or of the checkpoint if no entry follows it. */
  readonly index: Index
  readonly chain: ChainHash
}

export type BackupBlock = BackupHeader | BackupRecords | BackupEntries | BackupEnd

/** The file cannot be restored. Nothing was written. */
export class BackupError extends Error {
  override readonly name = 'BackupError'
  readonly code = 'backup_damaged'

  constructor(path: string, found: string, cause?: unknown) {
    super(`${path} cannot be restored: ${found}`, cause === undefined ? {} : { cause })
  }
}

/** The content of a backup, in this order. */
export type BackupPart =
  | BackupHeader
  | { readonly kind: 'records'; readonly records: readonly RecordBytes[] }
  | { readonly kind: 'entries'; readonly entries: readonly Entry[] }

const tags = { header: 1, records: 2, entries: 3, end: 4 } as const
const listMax = 1_000_000

/** Produces the bytes of one backup: call `open`, then `records`, then `entries` in their order, then `close`. */
export class BackupEncoder {
  readonly #hash = createHash('sha256')
  #records = 0
  #entries = 0
  #index = asIndex(0)
  #chain: ChainHash = chainStart

  /** Index of the last entry so far, or of the checkpoint. */
  get index(): Index {
    return this.#index
  }

  /** The chain hash at that index. */
  get chain(): ChainHash {
    return this.#chain
  }

  open(header: Omit<BackupHeader, 'kind'>): Buffer {
    this.#index = header.checkpoint?.index ?? this.#index
    this.#chain = header.checkpoint?.chain ?? this.#chain
    const format = header.version === firstClusterVersion ? formatVersion : upgradedFormatVersion
    const title = Buffer.concat([backupMagic, Buffer.of(format)])
    this.#hash.update(title)
    return Buffer.concat([title, this.#block({ kind: 'header', ...header })])
  }

  records(records: readonly RecordBytes[]): Buffer {
    this.#records += records.length
    return this.#block({ kind: 'records', records })
  }

  entries(entries: readonly Entry[]): Buffer {
    const encoded = entries.map((entry) => {
      const value = encodeEntry({ entry, chainBefore: this.#chain })
      this.#chain = chainOf(value)
      this.#index = entry.index
      return value
    })
    this.#entries += entries.length
    return this.#block({ kind: 'entries', entries: encoded })
  }

  close(): Buffer {
    const records = this.#records
    const entries = this.#entries
    const index = this.#index
    const chain = this.#chain
    const end = this.#block({ kind: 'end', records, entries, index, chain })
    return Buffer.concat([end, this.#hash.digest()])
  }

  #block(block: BackupBlock): Buffer {
    const body = pack(rowOf(block))
    const framed = Buffer.allocUnsafe(blockLengthBytes + body.length)
    framed.writeUInt32BE(body.length, 0)
    framed.set(body, blockLengthBytes)
    this.#hash.update(framed)
    return framed
  }
}

function rowOf(block: BackupBlock): readonly unknown[] {
  switch (block.kind) {
    case 'header': {
      const { clusterId, members, limits, restored, checkpoint, version } = block
      const named = members.map(({ id, diskId }) => [id, diskId])
      const from = restoredRow(restored)
      const began = checkpointRow(checkpoint)
      const row = [tags.header, clusterId, named, Object.entries(limits), from, began]
      return version === firstClusterVersion ? row : [...row, version]
    }
    case 'records':
      return [tags.records, block.records.map(({ key, value }) => [key, value])]
    case 'entries':
      return [tags.entries, block.entries]
    case 'end':
      return [tags.end, block.records, block.entries, block.index, block.chain]
    default:
      return unreachable(block)
  }
}

/** Throws FormatError if the bytes are not a block. The result aliases them. */
export function decodeBlock(bytes: Uint8Array): BackupBlock {
  const reader = unpack(bytes)
  const block = takeBlock(reader.count(), reader)
  reader.end()
  return block
}

function takeBlock(tag: number, reader: Reader): BackupBlock {
  switch (tag) {
    case tags.header:
      return {
        kind: 'header',
        clusterId: asClusterId(reader.text(64)),
        members: reader.rows(100).map((row) => ({ id: asNodeId(row.text(32)), diskId: asDiskId(row.text(64)) })),
        limits: Object.fromEntries(reader.rows(100).map((row) => [row.text(64), row.count()])),
        restored: takeRestored(reader.row()),
        checkpoint: takeCheckpoint(reader.row()),
        version: reader.remaining === 0 ? firstClusterVersion : asClusterVersion(reader.count()),
      }
    case tags.records:
      return { kind: 'records', records: reader.rows(listMax).map((row) => ({ key: row.bytes(), value: row.bytes() })) }
    case tags.entries:
      return { kind: 'entries', entries: reader.bytesList(listMax) }
    case tags.end: {
      const records = reader.count()
      const entries = reader.count()
      return { kind: 'end', records, entries, index: asIndex(reader.count()), chain: reader.text(64) }
    }
    default:
      throw new FormatError(`unknown block ${tag}`)
  }
}

function restoredRow(restored: RestoreOrigin | null): readonly unknown[] {
  if (restored === null) return []
  const { from, sha256, firstToken, firstSequence } = restored
  return [from, sha256, firstToken, firstSequence]
}

function takeRestored(reader: Reader): RestoreOrigin | null {
  if (reader.remaining === 0) return null
  const from = asClusterId(reader.text(64))
  const sha256 = reader.text(64)
  const firstToken = asToken(reader.count())
  const firstSequence = asSequence(reader.count())
  reader.end()
  return { from, sha256, firstToken, firstSequence }
}

function checkpointRow(checkpoint: Checkpoint | null): readonly unknown[] {
  if (checkpoint === null) return []
  const { index, term, time, chain, digest, records, oldestBucket } = checkpoint
  const row: unknown[] = [index, term, time, chain, digest, records, oldestBucket]
  configuration.put(checkpoint.configuration, row)
  return row
}

function takeCheckpoint(reader: Reader): Checkpoint | null {
  if (reader.remaining === 0) return null
  const index = asIndex(reader.count())
  const term = asTerm(reader.count())
  const time = asClusterTime(reader.count())
  const chain = reader.text(64)
  const digest = asDigest(reader.count())
  const records = reader.count()
  const oldestBucket = reader.count()
  const members = configuration.take(reader)
  reader.end()
  return { index, term, time, chain, digest, records, oldestBucket, configuration: members }
}
