// Encodes the keys of the `log/` database, and the values of entries and the hard state (for the other values see
// singleton-records.ts). Every value starts with a CRC-32 and a format version, both checked on decoding.
//
// Entries form a hash chain: each stores the previous entry's hash, and its own hash covers that hash, index, term,
// time, note and payload. One hash therefore identifies a whole log, and checkpoints use it to name their position. The
// hash excludes the format version, so equal logs have equal hashes on every node, whichever release wrote them.
import { asClusterTime, asIndex, asNodeId, asTerm, type Index } from '../base/ids.ts'
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { Entry, HardState } from '../raft/entry.ts'
import { type JsonObject, parseObject } from './checksummed-json.ts'
import { damaged, FormatVersionError } from './damage.ts'
import type { ChainHash } from '../base/ids.ts'
import { decodeNote, encodeNote } from './note-record.ts'

/** The hash before the first entry of a cluster. */
export const chainStart: ChainHash = '0'.repeat(32)

/** Format version of both databases and of backups, for data that 0.1.0 can read. */
export const formatVersion = 4
/**
 * Format version of records that mention a cluster version above 1, and of backups that contain them. 0.1.0 rejects it
 * as too new. In format 4 these records would look damaged to 0.1.0, which would advise discarding the disk.
 */
export const upgradedFormatVersion = 5
const crcBytes = 4
/** Checksum and version, which come before the body of every record. */
export const recordHeaderBytes = crcBytes + 1
const chainBytes = 16

// Entries and the hard state share a layout: a chain hash, three numbers, then note and payload or checksums and vote.
const chainAt = recordHeaderBytes
const numbersAt = chainAt + chainBytes
const indexAt = numbersAt
const termAt = numbersAt + 8
/** Offset of the third number: an entry's time, or the hard state's batch count. */
const thirdAt = numbersAt + 16
const headerBytes = numbersAt + 24
const metaCrcAt = headerBytes
const peersCrcAt = metaCrcAt + 4
const voteAt = peersCrcAt + 4

export interface StoredEntry {
  readonly entry: Entry
  readonly chainBefore: ChainHash
}

/**
 * The stored hard state. Every batch rewrites it, with the log's end and the checksums of the other singleton records.
 */
export interface StoredHardState extends HardState {
  readonly lastIndex: Index
  /** Hash of the entry at `lastIndex`. */
  readonly chain: ChainHash
  /** Number of batches written to this database. Never decreases. */
  readonly batches: number
  /** Checksums of the latest meta and peers records (0 if absent), used to detect a stale copy. */
  readonly metaCrc: number
  readonly peersCrc: number
}

export function encodeEntry({ entry, chainBefore }: StoredEntry): Buffer {
  const note = encodeNote(entry.note)
  const value = Buffer.allocUnsafe(headerBytes + note.length + entry.payload.length)
  value.write(chainBefore, chainAt, 'hex')
  writeUint64(value, entry.index, indexAt)
  writeUint64(value, entry.term, termAt)
  writeUint64(value, entry.time, thirdAt)
  note.copy(value, headerBytes)
  value.set(entry.payload, headerBytes + note.length)
  return seal(value, entry.note?.kind === 'versionRaised' ? upgradedFormatVersion : formatVersion)
}

/** The hash of an entry, from its encoded value. */
export function chainOf(value: Buffer): ChainHash {
  return hash('sha256', value.subarray(chainAt), 'hex').slice(0, 2 * chainBytes)
}

/** The index of an entry, from its encoded value. */
export function indexOfValue(value: Buffer): Index {
  return asIndex(readUint64(value, indexAt))
}

/** Throws DamagedError unless `value` is the entry at `index`. The payload aliases `value`. */
export function decodeEntry(where: string, index: Index, value: Buffer): StoredEntry {
  const what = `entry ${index}`
  unseal(where, what, value, headerBytes)
  // The checksum covers the stored index, so this comparison also protects the key.
  if (readUint64(value, indexAt) !== index) throw damaged(where, `${what} holds the entry of another index`)
  const decoded = decodeNote(value, headerBytes)
  if (decoded === null) throw damaged(where, `${what} has an unknown note`)
  return {
    chainBefore: value.toString('hex', chainAt, numbersAt),
    entry: {
      index,
      term: asTerm(readNumber(where, what, value, termAt)),
      time: asClusterTime(readNumber(where, what, value, thirdAt)),
      payload: value.subarray(decoded.end),
      ...(decoded.note === null ? {} : { note: decoded.note }),
    },
  }
}

export function encodeHardState(state: StoredHardState): Buffer {
  const vote = Buffer.from(state.votedFor ?? '')
  const value = Buffer.allocUnsafe(voteAt + vote.length)
  value.write(state.chain, chainAt, 'hex')
  writeUint64(value, state.lastIndex, indexAt)
  writeUint64(value, state.currentTerm, termAt)
  writeUint64(value, state.batches, thirdAt)
  value.writeUInt32BE(state.metaCrc, metaCrcAt)
  value.writeUInt32BE(state.peersCrc, peersCrcAt)
  vote.copy(value, voteAt)
  return seal(value)
}

export function decodeHardState(where: string, value: Buffer): StoredHardState {
  const what = 'the hard state'
  unseal(where, what, value, voteAt)
  const vote = value.toString('utf8', voteAt)
  return {
    currentTerm: asTerm(readNumber(where, what, value, termAt)),
    // A node id is never empty.
    votedFor: vote === '' ? null : asNodeId(vote),
    lastIndex: asIndex(readNumber(where, what, value, indexAt)),
    chain: value.toString('hex', chainAt, numbersAt),
    batches: readNumber(where, what, value, thirdAt),
    metaCrc: value.readUInt32BE(metaCrcAt),
    peersCrc: value.readUInt32BE(peersCrcAt),
  }
}

/** The checksum in a sealed record; 0 if there is none. */
export function crcOf(sealed: Buffer | null): number {
  return sealed === null ? 0 : sealed.readUInt32BE(0)
}

/** Writes the format version and the checksum into the header of `value`. */
export function seal(value: Buffer, version = formatVersion): Buffer {
  value[crcBytes] = version
  value.writeUInt32BE(crc32(value.subarray(crcBytes)), 0)
  return value
}

/** Throws unless `value` is long enough, intact and of a version that we read. */
function unseal(where: string, what: string, value: Buffer, bytesMin: number): void {
  if (value.length < recordHeaderBytes) throw damaged(where, `${what} is truncated to ${value.length} bytes`)
  if (value.readUInt32BE(0) !== crc32(value.subarray(crcBytes))) throw damaged(where, `${what} has a wrong checksum`)
  const found = value[crcBytes]
  if (found !== formatVersion && found !== upgradedFormatVersion)
    throw new FormatVersionError(where, what, { found, known: upgradedFormatVersion })
  if (value.length < bytesMin) throw damaged(where, `${what} is truncated to ${value.length} bytes`)
}

/** Encodes a rarely written record as JSON after the header. */
export function sealJson(record: object, version = formatVersion): Buffer {
  const text = JSON.stringify(record)
  const value = Buffer.allocUnsafe(recordHeaderBytes + Buffer.byteLength(text))
  value.write(text, recordHeaderBytes)
  return seal(value, version)
}

/** Throws unless `value` is intact and of a supported version. Returns `{}` if it is not a JSON object. */
export function unsealJson(where: string, what: string, value: Buffer): JsonObject {
  unseal(where, what, value, recordHeaderBytes)
  return parseObject(value.toString('utf8', recordHeaderBytes)) ?? {}
}

function readNumber(where: string, what: string, value: Buffer, offset: number): number {
  const number = readUint64(value, offset)
  if (Number.isNaN(number)) throw damaged(where, `${what} holds a number above 2^53`)
  return number
}

// A key is one byte for the kind and, for entries, the index as a big-endian u64, so LevelDB's byte order is log order.
// Entries sort before the singleton records.

const entryKind = 0x65 // e
const entryKeyBytes = 9

export const hardStateKey = Buffer.from('h')
export const metaKey = Buffer.from('m')
export const peersKey = Buffer.from('p')

export function entryKey(index: Index): Buffer {
  const key = Buffer.allocUnsafe(entryKeyBytes)
  key[0] = entryKind
  writeUint64(key, index, 1)
  return key
}

/** The index in the key of an entry; null for any other key. */
export function entryIndex(key: Buffer): Index | null {
  if (key.length !== entryKeyBytes || key[0] !== entryKind) return null
  const index = readUint64(key, 1)
  return Number.isNaN(index) ? null : asIndex(index)
}

// Safe integers are stored as eight big-endian bytes, so that keys sort numerically. They are written as two 32-bit
// halves, because a BigInt per number would cost more than the rest of the record.

const half = 2 ** 32

export function writeUint64(bytes: Buffer, value: number, offset: number): void {
  bytes.writeUInt32BE(Math.floor(value / half), offset)
  bytes.writeUInt32BE(value % half, offset + 4)
}

/** NaN if the number is not a safe integer, which we never write. */
export function readUint64(bytes: Buffer, offset: number): number {
  const value = bytes.readUInt32BE(offset) * half + bytes.readUInt32BE(offset + 4)
  return Number.isSafeInteger(value) ? value : Number.NaN
}
