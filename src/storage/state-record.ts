// Encodes the keys and values of the `state/` database: one pointer record that names the current generation and its
// checkpoint, and the state records, prefixed by generation. A value's checksum also covers its key, so a value stored
// under the wrong key is detected.
import { crc32 } from 'node:zlib'
import { asDigest } from '../base/ids.ts'
import type { Configuration, Member } from '../raft/entry.ts'
import { isCount, isObject, toDiskId, toNodeId } from './checksummed-json.ts'
import type { JsonObject } from './checksummed-json.ts'
import { damaged, FormatVersionError } from './damage.ts'
import { formatVersion, recordHeaderBytes, sealJson, unsealJson } from './log-record.ts'
import { tipFields, toTip } from './singleton-records.ts'
import type { KeyRange, StoredState } from './state-store.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'

export const pointerKey = Buffer.from('c')

const recordKind = 0x67 // g
const keyHeaderBytes = 5
const generationMax = 2 ** 32 - 2
/** The range of all records of all generations. */
export const recordKeys = { gte: Buffer.of(recordKind), lt: Buffer.of(recordKind + 1) } as const

export function recordKey(generation: number, key: Uint8Array): Buffer {
  const stored = Buffer.allocUnsafe(keyHeaderBytes + key.length)
  stored[0] = recordKind
  stored.writeUInt32BE(generation, 1)
  stored.set(key, keyHeaderBytes)
  return stored
}

/** Null if it is not the key of a record. */
export function generationOf(storedKey: Buffer): number | null {
  return storedKey.length < keyHeaderBytes || storedKey[0] !== recordKind ? null : storedKey.readUInt32BE(1)
}

/** The key without its generation prefix. Aliases `storedKey`. */
export function innerKey(storedKey: Buffer): Buffer {
  return storedKey.subarray(keyHeaderBytes)
}

/** The keys of a generation, or of a range within it. */
export function keysOf(generation: number, range?: KeyRange): { gte: Buffer; lt: Buffer } {
  const nothing = Buffer.alloc(0)
  if (range === undefined) return { gte: recordKey(generation, nothing), lt: recordKey(generation + 1, nothing) }
  return { gte: recordKey(generation, range.gte), lt: recordKey(generation, range.lt) }
}

export function encodeRecordValue(storedKey: Buffer, value: Uint8Array): Buffer {
  const stored = Buffer.allocUnsafe(recordHeaderBytes + value.length)
  stored[recordHeaderBytes - 1] = formatVersion
  stored.set(value, recordHeaderBytes)
  stored.writeUInt32BE(checksum(storedKey, stored), 0)
  return stored
}

/** Throws unless `stored` is the intact value of that key. The result aliases it. */
export function decodeRecordValue(where: string, storedKey: Buffer, stored: Buffer): Buffer {
  if (stored.length < recordHeaderBytes || stored.readUInt32BE(0) !== checksum(storedKey, stored)) {
    throw damaged(where, `the record ${storedKey.toString('hex')} has a wrong checksum`)
  }
  const found = stored[recordHeaderBytes - 1]
  if (found !== formatVersion) throw new FormatVersionError(where, 'a record', { found, known: formatVersion })
  return stored.subarray(recordHeaderBytes)
}

function checksum(storedKey: Buffer, stored: Buffer): number {
  return crc32(stored.subarray(recordHeaderBytes - 1), crc32(storedKey))
}

/** The pointer record: the current generation and checkpoint, and how often the record has been written. */
export interface PointerRecord extends StoredState {
  readonly batches: number
}

export function encodePointer({ batches, generation, checkpoint }: PointerRecord): Buffer {
  if (checkpoint === null) return sealJson({ batches, generation, checkpoint })
  const { digest, records, oldestBucket, configuration } = checkpoint
  const fields = { ...tipFields(checkpoint), digest, records, oldestBucket, ...configurationFields(configuration) }
  return sealJson({ batches, generation, checkpoint: fields })
}

/** Throws unless `value` is an intact pointer record of a supported version. */
export function decodePointer(where: string, value: Buffer): PointerRecord {
  const what = 'the record of the checkpoint'
  const { batches, generation, checkpoint } = unsealJson(where, what, value)
  const decoded = checkpoint === null ? null : toCheckpoint(checkpoint)
  if (!isCount(batches) || !isCount(generation) || generation > generationMax || decoded === undefined) {
    throw damaged(where, `${what} lacks a field or has one of a wrong type`)
  }
  return { batches, generation, checkpoint: decoded }
}

/** Returns undefined if the value is invalid. */
function toCheckpoint(value: unknown): Checkpoint | undefined {
  const tip = toTip(value)
  if (!isObject(value) || tip === null) return undefined
  const { digest, records, oldestBucket } = value
  if (!isCount(digest) || digest >= 2 ** 48 || !isCount(records) || !isCount(oldestBucket)) return undefined
  const configuration = toConfiguration(value)
  return configuration && { ...tip, digest: asDigest(digest), records, oldestBucket, configuration }
}

/** Omits addresses and learners if there are none, which matches the format of Holdfast 0.1.0. */
function configurationFields(members: Configuration): JsonObject {
  const addresses = members.flatMap(({ id, address }) => (address === null ? [] : [[id, address]]))
  const learners = members.filter(({ isLearner }) => isLearner).map(({ id }) => id)
  return {
    incarnations: Object.fromEntries(members.map(({ id, diskId }) => [id, diskId])),
    ...(addresses.length > 0 && { addresses: Object.fromEntries(addresses) }),
    ...(learners.length > 0 && { learners }),
  }
}

/** Returns undefined if the fields are invalid. */
function toConfiguration({ incarnations, addresses = {}, learners = [] }: JsonObject): Configuration | undefined {
  if (!isObject(incarnations) || !isObject(addresses) || !Array.isArray(learners)) return undefined
  const members: Member[] = []
  for (const name of Object.keys(incarnations).sort()) {
    const id = toNodeId(name)
    const diskId = toDiskId(incarnations[name])
    const address = Object.hasOwn(addresses, name) ? addresses[name] : null
    if (id === null || diskId === null || (address !== null && typeof address !== 'string')) return undefined
    members.push({ id, diskId, address, isLearner: learners.includes(id) })
  }
  return members
}
