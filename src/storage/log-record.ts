// The values of the `log/` database as bytes: entries and the hard state (the meta record is in meta-record.ts). Every
// value begins with a CRC-32 over the rest and a version; whatever decodes has the right checksum, version and types.
//
// Entries form a chain: each carries the hash of the one before, and its own hash covers that hash, index, term, time,
// note and payload, so one hash identifies a whole log. It does not cover the version, so logs of equal entries have
// equal hashes on every node, whatever version wrote them (a checkpoint sent to another node names its place by such a
// hash).
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { asClusterTime, asIndex, asNodeId, asTerm, type Index } from '../base/ids.ts'
import type { Entry, HardState } from '../raft/entry.ts'
import { type JsonObject, parseObject } from './checked-json.ts'
import { damaged, FormatVersionError } from './damage.ts'
import type { ChainHash } from './log-store.ts'
import { decodeNote, encodeNote } from './note-record.ts'
import { readUint64, writeUint64 } from './uint64.ts'

/** The hash before the first entry of a cluster. */
export const chainStart: ChainHash = '0'.repeat(32)

/** Of records in both databases, and therefore of backups, as long as they contain nothing that 0.1.0 does not know. */
export const formatVersion = 4
/**
 * Of the records that tell of a cluster version above 1, and of backups that contain them. 0.1.0 refuses them as
 * written by a later version. In format 4 they would look damaged to it, and it would advise to throw the disk away.
 */
export const raisedFormatVersion = 5
const crcBytes = 4
/** Checksum and version, which come before the body of every record. */
export const recordHeaderBytes = crcBytes + 1
const chainBytes = 16

// Both binary records are a chain hash, three numbers and a variable part: note and payload, or checksums and vote.
const chainAt = recordHeaderBytes
const numbersAt = chainAt + chainBytes
const indexAt = numbersAt
const termAt = numbersAt + 8
/** The time of an entry; in the hard state, the count of batches. */
const thirdAt = numbersAt + 16
const headerBytes = numbersAt + 24
const metaCrcAt = headerBytes
const peersCrcAt = metaCrcAt + 4
const voteAt = peersCrcAt + 4

export interface StoredEntry {
  readonly entry: Entry
  readonly chainBefore: ChainHash
}

/** The hard state as stored. It is in every batch and also says what the log and the other single records were then. */
export interface StoredHardState extends HardState {
  readonly lastIndex: Index
  /** Hash of the entry at `lastIndex`. */
  readonly chain: ChainHash
  /** How many batches this database has seen; only grows. */
  readonly batches: number
  /** Checksums of the newest versions of the two other single records, 0 for none, so that an older copy is noticed. */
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
  return seal(value, entry.note?.kind === 'versionRaised' ? raisedFormatVersion : formatVersion)
}

/** The hash of an entry, from its encoded value. */
export function chainOf(value: Buffer): ChainHash {
  return hash('sha256', value.subarray(chainAt), 'hex').slice(0, 2 * chainBytes)
}

/** Throws DamagedError unless `value` is the entry at `index`. The payload aliases `value`. */
export function decodeEntry(where: string, index: Index, value: Buffer): StoredEntry {
  const what = `entry ${index}`
  unseal(where, what, value, headerBytes)
  // The checksum covers this index, so in effect it covers the key, too.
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

/** Fills in version and checksum, which come before everything else. */
export function seal(value: Buffer, version = formatVersion): Buffer {
  value[crcBytes] = version
  value.writeUInt32BE(crc32(value.subarray(crcBytes)), 0)
  return value
}

/** Throws unless `value` is long enough, intact and of a version that we read. */
export function unseal(where: string, what: string, value: Buffer, bytesMin: number): void {
  if (value.length < recordHeaderBytes) throw damaged(where, `${what} is cut to ${value.length} bytes`)
  if (value.readUInt32BE(0) !== crc32(value.subarray(crcBytes))) throw damaged(where, `${what} has a wrong checksum`)
  const found = value[crcBytes]
  if (found !== formatVersion && found !== raisedFormatVersion)
    throw new FormatVersionError(where, what, { found, known: raisedFormatVersion })
  if (value.length < bytesMin) throw damaged(where, `${what} is cut to ${value.length} bytes`)
}

/** Encodes a rarely written record as JSON after the header. */
export function sealJson(record: object, version = formatVersion): Buffer {
  const text = JSON.stringify(record)
  const value = Buffer.allocUnsafe(recordHeaderBytes + Buffer.byteLength(text))
  value.write(text, recordHeaderBytes)
  return seal(value, version)
}

/** Throws unless `value` is intact and of this version. Returns no fields if it is not an object. */
export function unsealJson(where: string, what: string, value: Buffer): JsonObject {
  unseal(where, what, value, recordHeaderBytes)
  return parseObject(value.toString('utf8', recordHeaderBytes)) ?? {}
}

function readNumber(where: string, what: string, value: Buffer, offset: number): number {
  const number = readUint64(value, offset)
  if (Number.isNaN(number)) throw damaged(where, `${what} holds a number above 2^53`)
  return number
}
