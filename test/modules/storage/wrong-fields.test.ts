// Records with a correct checksum but wrong fields, as a bug here or in another program could leave them. Every field
// of every record is removed, and replaced by values of wrong types and sizes. The only allowed result is a
// DamagedError.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { firstClusterVersion } from '../../../src/base/ids.ts'
import { formatChecksummed, isObject, type JsonObject } from '../../../src/storage/checksummed-json.ts'
import {
  classifyDatabaseError,
  classifyFileError,
  classifyStateError,
  LockedError,
} from '../../../src/storage/damage.ts'
import { sealJson, unsealJson } from '../../../src/storage/log-record.ts'
import { DamagedError } from '../../../src/storage/log-store.ts'
import { decodeMeta, decodePeers, encodeMeta, encodePeers } from '../../../src/storage/singleton-records.ts'
import { decodeNote, encodeNote } from '../../../src/storage/note-record.ts'
import { decodePointer, encodePointer } from '../../../src/storage/state-record.ts'
import { DamagedStateError } from '../../../src/storage/state-store.ts'
import { readWriteCounter, storeWriteCounter } from '../../../src/storage/write-counter.ts'
import { someMeta, somePeer, someReplacement, someTip } from './builders.ts'
import { checkpointOf } from './state-builders.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** Values that no field of any record may have. */
const wrongValues: readonly unknown[] = [undefined, -1, 1.5, 2 ** 53, 'no such', [], { no: 'such' }]

const records = [
  {
    what: 'the meta record',
    bytes: encodeMeta({
      meta: someMeta,
      start: someTip,
      installing: { ...someTip, generation: 3 },
      version: firstClusterVersion,
    }),
    decode: (bytes: Buffer) => decodeMeta('here', bytes),
    fields: 14,
  },
  {
    what: 'the record of the peers',
    bytes: encodePeers([somePeer, somePeer]),
    decode: (bytes: Buffer) => decodePeers('here', bytes),
    fields: 15,
  },
  {
    what: 'the record of the checkpoint',
    bytes: encodePointer({ batches: 4, generation: 1, checkpoint: checkpointOf(new Map([['a', 'b']])) }),
    decode: (bytes: Buffer) => decodePointer('here', bytes),
    fields: 12,
  },
]

for (const { what, bytes, decode, fields } of records) {
  t.test(`${what} is damaged if any of its fields is missing or has a wrong type`, (t) => {
    const sound = unsealJson('here', what, bytes)
    t.doesNotThrow(() => decode(sealJson(sound)))
    const paths = pathsOf(sound)
    t.ok(paths.length >= fields, `${paths.length} fields`)
    for (const path of paths) {
      for (const value of wrongValues) {
        // The record may name any members, so one may be missing. The next test has wrong values for them.
        if (isMemberOf(path, 'incarnations')) continue
        // An empty list of peers is valid.
        if (path.join('.') === 'peers' && Array.isArray(value)) continue
        const wrong = replaced(sound, path, value)
        t.throws(() => decode(sealJson(wrong)), DamagedError, `${path.join('.')}: ${JSON.stringify(value)}`)
      }
    }
    t.end()
  })
}

t.test('a checkpoint that names an invalid member or disk is damaged', (t) => {
  for (const diskIds of [{ n1: 'short' }, { 'no/name': '1'.repeat(32) }, { n1: 3 }]) {
    const sound = unsealJson(
      'here',
      '',
      encodePointer({ batches: 1, generation: 1, checkpoint: checkpointOf(new Map()) }),
    )
    const wrong = replaced(sound, ['checkpoint', 'incarnations'], diskIds)
    t.throws(() => decodePointer('here', sealJson(wrong)), DamagedError)
  }
  t.end()
})

t.test('a note that is cut off, has an unknown kind, or names an invalid member or disk is refused', (t) => {
  const sound = encodeNote(someReplacement)
  t.match(decodeNote(sound, 0), { note: someReplacement, end: sound.length })
  for (let length = 0; length < sound.length; length++) t.equal(decodeNote(sound.subarray(0, length), 0), null)
  t.equal(decodeNote(Buffer.of(9), 0), null)
  const memberAt = 2
  t.equal(decodeNote(Buffer.from(sound).fill('/', memberAt, memberAt + 1), 0), null, 'a member')
  t.equal(decodeNote(Buffer.from(sound).fill('/', sound.length - 1), 0), null, 'a disk')
  t.end()
})

t.test('a write counter that is missing, changed, or lacks a field is damage', async (t) => {
  const directory = temporaryDirectory(t)
  await t.rejects(readWriteCounter(directory), DamagedError, 'gone')
  const record = Buffer.from('abcd', 'hex')
  for (const needsJournal of [false, true]) {
    await storeWriteCounter(directory, { batches: 3, record, needsJournal })
    t.same(await readWriteCounter(directory), { batches: 3, record, needsJournal })
  }
  const write = (text: string) => writeFileSync(join(directory, 'witness'), text)
  write('{"version":2,"batches":3,"record":""}\ncrc32 00000000\n')
  await t.rejects(readWriteCounter(directory), { name: 'DamagedError', message: /wrong checksum/ })
  for (const fields of [{ batches: -1, record: '' }, { batches: 1 }, { record: '' }, { batches: 1, record: 7 }]) {
    write(formatChecksummed({ version: 2, ...fields }))
    await t.rejects(readWriteCounter(directory), { name: 'DamagedError', message: /lacks a field/ })
  }
  write(formatChecksummed({ version: 1, batches: 1, record: '' }))
  await t.rejects(readWriteCounter(directory), { code: 'older_format' })
  write(formatChecksummed({ version: 4, batches: 1, record: '' }))
  await t.rejects(readWriteCounter(directory), { code: 'newer_format' })
})

t.test('a disk error means damage if bytes are unreadable or missing, and an outage otherwise', (t) => {
  const withCode = (code: string, message = code) => Object.assign(new Error(message), { code })
  const full = withCode('ENOSPC')
  t.equal(classifyFileError('f', full), full)
  t.equal(classifyFileError('f', 'no error'), 'no error')
  t.type(classifyFileError('f', withCode('ENOENT')), DamagedError)
  t.type(classifyFileError('f', withCode('EIO')), DamagedError)
  t.equal(classifyDatabaseError('d', full), full)
  t.equal(classifyDatabaseError('d', 'no error'), 'no error')
  t.type(classifyDatabaseError('d', withCode('LEVEL_LOCKED')), LockedError)
  t.type(classifyDatabaseError('d', withCode('LEVEL_CORRUPTION')), DamagedError)
  t.type(classifyDatabaseError('d', new Error('open', { cause: new Error('Input/output error') })), DamagedError)
  const damage = classifyFileError('f', withCode('EIO'))
  t.equal(classifyDatabaseError('d', damage), damage)
  t.equal(classifyStateError(full), full)
  const ofState = classifyStateError(damage)
  t.type(ofState, DamagedStateError)
  t.equal(classifyStateError(ofState), ofState)
  t.end()
})

type Path = readonly string[]

/** The paths of all fields and objects, outermost first. */
function pathsOf(value: unknown): Path[] {
  if (Array.isArray(value)) return value.flatMap((item, at) => [[String(at)], ...below(String(at), item)])
  if (!isObject(value)) return []
  return Object.entries(value).flatMap(([name, field]) => [[name], ...below(name, field)])
}

function below(name: string, value: unknown): Path[] {
  return pathsOf(value).map((path) => [name, ...path])
}

function isMemberOf(path: Path, name: string): boolean {
  return path.includes(name) && path.at(-1) !== name
}

function replaced(record: JsonObject, [name, ...rest]: Path, value: unknown): JsonObject {
  if (name === undefined) return record
  const inner = record[name]
  if (rest.length === 0) return { ...record, [name]: value }
  if (Array.isArray(inner))
    return { ...record, [name]: Object.values(replaced(Object.fromEntries(inner.entries()), rest, value)) }
  return { ...record, [name]: replaced(isObject(inner) ? inner : {}, rest, value) }
}
