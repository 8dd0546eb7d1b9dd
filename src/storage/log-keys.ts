// A key is one byte for the kind and, for entries, the index as a big-endian u64, so LevelDB's byte order is log order.
// Entries sort before the singleton records.
import { asIndex, type Index } from '../base/ids.ts'
import { readUint64, writeUint64 } from './uint64.ts'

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
