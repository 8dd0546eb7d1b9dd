// Recognizes torn writes in LevelDB's files after a power failure. A file system may extend a file before its data is
// written (ext4 does by default), so the write-ahead log ends in zeros. LevelDB reports that as a checksum error, yet
// silently accepts a log that is merely cut short. Both mean that the sync had not returned or that the disk lied about
// it, and only the other members can tell which.
//
// Any log file can be torn, not only the newest: LevelDB does not sync a log when it starts the next, and its last
// writes may be unsynced deletions. So can the MANIFEST, which LevelDB then refuses to open, although it acts on
// MANIFEST writes only after a sync.
//
// We detect torn writes before recovery deletes the logs, and record them in a file, since later starts read the same
// `LOG`.
import { open, readdir, readFile, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { formatChecksummed, parseChecksummed } from './checksummed-json.ts'
import { classifyFileError } from './damage.ts'
import { syncFile, writeDurably } from './durable-file.ts'

/** Block size of LevelDB's log format. A record consists of fragments, none of which crosses a block boundary. */
const blockBytes = 32 * 1024
/** Size of a fragment's header: masked checksum (over type and data), length, type. */
const headerBytes = 7
/** The smallest unit that a disk writes atomically. */
const sectorBytes = 512

const fileName = 'unfinished'

/** Returns the log files that were found to end in a torn write, at this start or an earlier one. */
export async function findTornWrites(directory: string): Promise<readonly string[]> {
  const names = await readdir(directory)
  const known = names.includes(fileName) ? await readKnown(directory) : []
  const found = [...known]
  for (const name of names.filter((name) => name.endsWith('.log') && !known.includes(name)).sort()) {
    if ((await tornWriteInFile(join(directory, name))) !== null) found.push(name)
  }
  if (found.length > known.length) await writeDurably(join(directory, fileName), formatChecksummed({ logs: found }))
  return found
}

/**
 * Truncates a torn write at the end of the MANIFEST, as LevelDB does for its log, and returns whether there was one.
 * Call it only after LevelDB has rejected the MANIFEST, which shows that no other process has it open.
 */
export async function truncateTornManifest(directory: string): Promise<boolean> {
  const name = (await readFile(join(directory, 'CURRENT'), 'latin1')).trim()
  if (!/^MANIFEST-\d+$/.test(name)) return false
  const path = join(directory, name)
  const at = await tornWriteInFile(path)
  if (at === null) return false
  await truncate(path, at)
  await syncFile(path)
  return true
}

/** Offset of the torn write at the end of the file; null if there is none. Throws DamagedError if unreadable. */
async function tornWriteInFile(path: string): Promise<number | null> {
  try {
    return (await endsInZero(path)) ? tornWriteOffset(await readFile(path)) : null
  } catch (error) {
    if (isMissingFile(error)) return null
    throw classifyFileError(path, error)
  }
}

/**
 * Whether a file has vanished. Another process with the database open may delete files, so LevelDB decides if it
 * matters.
 */
export function isMissingFile(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT'
}

/**
 * Returns the offset of the first broken fragment if it turns into zeros at a sector boundary and only zeros follow.
 * Otherwise returns null.
 */
function tornWriteOffset(log: Buffer): number | null {
  let end = log.length
  while (end > 0 && log[end - 1] === 0) end--
  const zerosFrom = Math.ceil(end / sectorBytes) * sectorBytes
  for (let at = 0; zerosFrom < log.length && at < log.length;) {
    const left = blockBytes - (at % blockBytes)
    const length = left < headerBytes ? left : headerBytes + (at + 6 < log.length ? log.readUInt16LE(at + 4) : 0)
    // LevelDB pads the end of a block if it is too short for a header.
    if (left >= headerBytes && (length > left || !isIntact(log.subarray(at, at + length))))
      return at + length > zerosFrom ? at : null
    at += length
  }
  return null
}

function isIntact(fragment: Buffer): boolean {
  if (fragment.length < headerBytes) return false
  const sum = crc32c(fragment.subarray(6))
  const masked = (((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0
  return fragment.readUInt32LE(0) === masked
}

async function readKnown(directory: string): Promise<readonly string[]> {
  const logs = parseChecksummed(await readFile(join(directory, fileName), 'utf8'))?.['logs']
  return Array.isArray(logs) ? logs.filter((name) => typeof name === 'string') : []
}

/** A cheap precheck that avoids reading the whole file: most logs do not end in a zero byte, and some are large. */
async function endsInZero(path: string): Promise<boolean> {
  const file = await open(path)
  try {
    const { size } = await file.stat()
    const { bytesRead, buffer } = await file.read(Buffer.alloc(1), 0, 1, Math.max(0, size - 1))
    return bytesRead === 1 && buffer[0] === 0
  } finally {
    await file.close()
  }
}

// Lookup table for CRC-32C (Castagnoli), the checksum in LevelDB's files. Node.js provides only the IEEE CRC-32.

const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let rest = byte
  for (let bit = 0; bit < 8; bit++) rest = (rest >>> 1) ^ (rest & 1 ? 0x82f63b78 : 0)
  return rest
})

function crc32c(bytes: Uint8Array): number {
  let sum = 0xffffffff
  for (const byte of bytes) sum = (sum >>> 8) ^ (table[(sum ^ byte) & 0xff] ?? 0)
  return ~sum >>> 0
}
