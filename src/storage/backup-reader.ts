// Reads and verifies a backup file. The whole file is checked against its hash first, so corruption or truncation is
// detected before any content is used. The blocks must then match the declared record count and digest, and their
// entries must form a hash chain from the checkpoint to the end.
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { unreachable } from '../base/assert.ts'
import { FormatError } from '../codec/msgpack.ts'
import { hashRecord } from '../codec/record.ts'
import { asClusterTime, asDigest, asIndex, asTerm } from '../base/ids.ts'
import type { Entry } from '../raft/entry.ts'
import { backupHashBytes, describeCompression, verifiedChecksum } from './backup-checksum.ts'
import {
  BackupError,
  backupMagic,
  backupPreambleBytes,
  blockBytesMax,
  blockLengthBytes,
  decodeBlock,
} from './backup-format.ts'
import type { BackupBlock, BackupEnd, BackupHeader, BackupPart } from './backup-format.ts'
import { FormatVersionError } from './damage.ts'
import { chainStart, formatVersion, upgradedFormatVersion } from './log-record.ts'
import { DamagedError } from './log-store.ts'
import { verifyNextEntry } from './read-log.ts'
import type { Tip } from './read-log.ts'

/** Verifies the file against its hash, which it returns: 64 hexadecimal digits that identify the file. Throws BackupError. */
export async function hashBackup(path: string): Promise<string> {
  await using file = await openFile(path)
  const { size } = await file.stat()
  const title = await readExactly(file, 0, Math.min(size, backupPreambleBytes))
  if (!title.subarray(0, backupMagic.length).equals(backupMagic))
    throw new BackupError(path, (await describeCompression(file)) ?? 'it is not a backup')
  const version = title[backupMagic.length]
  if (version === undefined || size < backupPreambleBytes + backupHashBytes)
    throw new BackupError(path, 'it is truncated')
  if (version !== formatVersion && version !== upgradedFormatVersion)
    throw new BackupError(
      path,
      `it has format version ${version}, and this release reads versions ${formatVersion} and ${upgradedFormatVersion}`,
    )
  const found = await verifiedChecksum(file)
  if (found === null) throw new BackupError(path, 'its checksum is wrong: it was truncated or modified')
  return found
}

/** Streams the content of a file that hashBackup has verified. Throws BackupError if it is inconsistent. */
export async function* readBackup(path: string): AsyncGenerator<BackupPart> {
  await using file = await openFile(path)
  const check = new BlockValidator(path)
  for await (const block of blocksOf(path, file)) {
    const part = check.next(block)
    if (part !== null) yield part
  }
  check.finish()
}

async function* blocksOf(path: string, file: FileHandle): AsyncGenerator<BackupBlock> {
  const end = (await file.stat()).size - backupHashBytes
  for (let at = backupPreambleBytes; at < end;) {
    if (end - at < blockLengthBytes) throw new BackupError(path, 'it ends within a block')
    const length = (await readExactly(file, at, blockLengthBytes)).readUInt32BE(0)
    at += blockLengthBytes
    if (length > blockBytesMax || length > end - at) throw new BackupError(path, `it has a block of ${length} bytes`)
    const body = await readExactly(file, at, length)
    at += length
    try {
      yield decodeBlock(body)
    } catch (error) {
      throw error instanceof FormatError ? new BackupError(path, error.message, error) : error
    }
  }
}

/** Validates the order, counts, digest and hash chain of a backup's blocks. */
class BlockValidator {
  readonly #path: string
  #header: BackupHeader | null = null
  #end: BackupEnd | null = null
  #tip: Tip = { index: asIndex(0), term: asTerm(0), time: asClusterTime(0), chain: chainStart }
  #records = 0
  #digest = 0
  #entries = 0

  constructor(path: string) {
    this.#path = path
  }

  next(block: BackupBlock): BackupPart | null {
    if (this.#end !== null) throw this.#error('it has data after its end block')
    if ((this.#header === null) !== (block.kind === 'header')) throw this.#error('its blocks are out of order')
    switch (block.kind) {
      case 'header':
        this.#header = block
        if (block.checkpoint !== null) this.#tip = block.checkpoint
        return block
      case 'records':
        if (this.#entries > 0) throw this.#error('its blocks are out of order')
        for (const record of block.records) this.#digest = (this.#digest + hashRecord(record)) % 2 ** 48
        this.#records += block.records.length
        return block
      case 'entries':
        return { kind: 'entries', entries: block.entries.map((value) => this.#follow(value)) }
      case 'end':
        this.#end = block
        return null
      default:
        return unreachable(block)
    }
  }

  finish(): void {
    const header = this.#header
    const end = this.#end
    if (header === null || end === null) throw this.#error('it has no end block')
    const { records, digest } = header.checkpoint ?? { records: 0, digest: asDigest(0) }
    if (this.#records !== records || end.records !== records)
      throw this.#error(`it holds ${this.#records} records instead of ${records}`)
    if (this.#digest !== digest) throw this.#error('the digest of its records does not match its checkpoint')
    if (this.#entries !== end.entries || this.#tip.index !== end.index || this.#tip.chain !== end.chain)
      throw this.#error(
        `its log does not match its end block: the log ends at entry ${this.#tip.index}, and the block names ` +
          `entry ${end.index}`,
      )
  }

  #follow(value: Uint8Array): Entry {
    try {
      const before = this.#tip
      const followed = verifyNextEntry(this.#path, before, asIndex(before.index + 1), Buffer.from(value))
      this.#tip = followed.tip
      this.#entries++
      return followed.entry
    } catch (error) {
      // Those errors give advice about disks, which does not apply to a backup file.
      if (error instanceof DamagedError || error instanceof FormatVersionError)
        throw this.#error(`entry ${this.#tip.index + 1} of its log is invalid`, error)
      throw error
    }
  }

  #error(found: string, cause?: unknown): BackupError {
    return new BackupError(this.#path, found, cause)
  }
}

async function openFile(path: string): Promise<FileHandle> {
  let file: FileHandle
  try {
    file = await open(path, 'r')
  } catch (error) {
    throw new BackupError(path, error instanceof Error ? error.message : String(error), error)
  }
  if ((await file.stat()).isFile()) return file
  await file.close()
  throw new BackupError(path, 'it is not a file')
}

async function readExactly(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(length)
  let filled = 0
  while (filled < length) {
    const { bytesRead } = await file.read(buffer, filled, length - filled, position + filled)
    if (bytesRead === 0) throw new Error('the backup became shorter while it was read')
    filled += bytesRead
  }
  return buffer
}
