// Tests the encoding of state records, which must stay stable because they are stored on disk and hashed into the
// digest.
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import { asSequence } from '../../../src/base/ids.ts'
import { decodeRecord, encodeRecord, hashRecord, keyOf, expiredKeyRanges } from '../../../src/codec/record.ts'
import type { RecordBytes } from '../../../src/codec/record.ts'
import { FormatError } from '../../../src/codec/msgpack.ts'
import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { anyRecord, records } from './records.ts'
import { runCount } from '../../support/run-count.ts'

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** The key, value and hash of each sample. Existing disks hold them, so they must never change. */
const golden: Readonly<Record<string, readonly [key: string, value: string, hash: string]>> = {
  counters: ['01', '94ce0001117013cb420000000000000003', '210ed911'],
  nodeEpoch: ['026e32', '9204ce00011170', '1bfe08fc'],
  session: [
    '030000000000000012',
    '99b2722d31323334353637383930616263646566cd4e20cd7530ce000186a0a8776f726b65722037a77b2261223a317d9193a26e330105c0c3',
    'af77bdc',
  ],
  wait: [
    '040000000000000012',
    '9eb2722d31323334353637383930616263646566ac6a6f62732f6e696768746c79a4732d3137a9776f726b657220c3b6a77b2261223a317dc0c09195a26e3102cd012cce00011170ce0001388090c0ce00011170ce000186a0c0c2',
    '3530ce12',
  ],
  grant: [
    '040000000000000012',
    '9eb2722d31323334353637383930616263646566ac6a6f62732f6e696768746c79c0c0a77b2261223a317dcd2710cd7530909193a26e3102cd012c63ce00011170ce000186a0ce00011940c2',
    '3aeee5ac',
  ],
  released: ['06000000000000000701732d313700722d31323334353637383930616263646566', '920062', '33b9ad5c'],
  refused: ['0600000000000000070100722d31323334353637383930616263646566', '9205c0', '29c79f39'],
  rememberedOpening: ['06000000000000000702722d31323334353637383930616263646566', '91a4732d3137', '87ad25d'],
  releasedToken: ['060000000000000007030000000000000062', '91ac6a6f62732f6e696768746c79', '3e44ae6e'],
  releaseBlock: [
    '060000000000000007040000000000000002',
    '949262cb420000000000000092ac6a6f62732f6e696768746c79a17892b2722d31323334353637383930616263646566a3722d3292c0a4732d3137',
    '24a9b0b9',
  ],
  endedToken: ['050000000000000002', '9461ac6a6f62732f6e696768746c7902ce00011170', '25539306'],
}

t.test('the encoding and the hash of every kind of record never change', async (t) => {
  const found = Object.entries(records).map(([name, record]) => {
    const bytes = encodeRecord(record)
    return [name, [hex(bytes.key), hex(bytes.value), hashRecord(bytes).toString(16)]]
  })
  t.same(Object.fromEntries(found), golden)
})

t.test('every record decodes to itself, and keyOf gives the key that it is stored under', async (t) => {
  await fc.assert(
    fc.property(anyRecord, (record) => {
      const bytes = encodeRecord(record)
      if (!isDeepStrictEqual(decodeRecord(bytes), structuredClone(record)))
        throw new Error('it decoded to another record')
      if (hex(keyOf(record)) !== hex(bytes.key)) throw new Error('the keys differ')
    }),
    { numRuns: runCount(1_000) },
  )
  t.pass()
})

/** The fields that identify a record. */
function identityOf(record: StateRecord): readonly unknown[] {
  switch (record.kind) {
    case 'counters':
    case 'identities':
    case 'keyUses':
      return [record.kind]
    case 'nodeEpoch':
      return [record.kind, record.node]
    case 'session':
    case 'request':
    case 'run':
    case 'schedule':
    case 'group':
      return [record.kind, record.sequence]
    case 'rememberedRequest':
      return [record.kind, record.bucket, record.session, record.requestId]
    case 'rememberedOpening':
      return [record.kind, record.bucket, record.requestId]
    case 'releasedToken':
      return [record.kind, record.bucket, record.token]
    case 'releaseBlock':
      return [record.kind, record.bucket, record.number]
    case 'endedToken':
      return [record.kind, record.ordinal]
  }
}

t.test('two records have the same key if, and only if, their identifying fields are equal', async (t) => {
  await fc.assert(
    fc.property(anyRecord, anyRecord, (a, b) => {
      const isOneKey = hex(encodeRecord(a).key) === hex(encodeRecord(b).key)
      if (isOneKey !== isDeepStrictEqual(identityOf(a), identityOf(b))) {
        throw new Error(`${isOneKey ? 'one key' : 'two keys'}: ${JSON.stringify(a)} and ${JSON.stringify(b)}`)
      }
    }),
    { numRuns: runCount(1_000) },
  )
  t.pass()
})

t.test('keys sort in the order that loading needs: sessions before requests, each by sequence number', async (t) => {
  const key = (kind: 'session' | 'request', sequence: number): string =>
    hex(keyOf({ kind, sequence: asSequence(sequence) }))
  const ordered = [
    key('session', 2),
    key('session', 10),
    key('session', 2 ** 40),
    key('request', 1),
    key('request', 300),
  ]
  t.same([...ordered].sort(), ordered)
})

t.test('expiredKeyRanges covers exactly the records in buckets before the oldest one', async (t) => {
  await fc.assert(
    fc.property(anyRecord, fc.nat(300), (record, oldestBucket) => {
      const { key } = encodeRecord(record)
      const isVoid = expiredKeyRanges(oldestBucket).some(
        ({ gte, lt }) => Buffer.compare(gte, key) <= 0 && Buffer.compare(key, lt) < 0,
      )
      const isBelow = 'bucket' in record && record.bucket < oldestBucket
      if (isVoid !== isBelow) throw new Error(`${JSON.stringify(record)} is ${isVoid ? '' : 'not '}void`)
    }),
    { numRuns: runCount(1_000) },
  )
  t.pass()
})

/** Whether decoding throws a FormatError. Any other error is a bug, and is thrown again. */
function isRejected(bytes: RecordBytes): boolean {
  try {
    decodeRecord(bytes)
    return false
  } catch (error) {
    if (error instanceof FormatError) return true
    throw error
  }
}

t.test('a damaged record is rejected, or decodes to another record that belongs under its key', async (t) => {
  const damaged = (bytes: Uint8Array): Buffer[] => {
    const all = Array.from({ length: bytes.length }, (_, length) => Buffer.from(bytes.subarray(0, length)))
    all.push(Buffer.concat([bytes, Buffer.of(0)]))
    for (let bit = 0; bit < 8 * bytes.length; bit += 1) {
      const flipped = Buffer.from(bytes)
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7))
      all.push(flipped)
    }
    return all
  }
  for (const record of Object.values(records)) {
    const { key, value } = encodeRecord(record)
    for (const other of damaged(value)) {
      if (isRejected({ key, value: other })) continue
      if (isDeepStrictEqual(decodeRecord({ key, value: other }), record)) t.fail(`${record.kind}: ${hex(other)}`)
    }
    for (const other of damaged(key)) {
      if (isRejected({ key: other, value })) continue
      // If the record is accepted, it must belong under the damaged key.
      if (hex(keyOf(decodeRecord({ key: other, value }))) !== hex(other)) t.fail(`${record.kind}: ${hex(other)}`)
    }
  }
  t.pass()
})

t.test('random bytes decode to a record or give a FormatError', async (t) => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 0, max: 8 }),
      fc.uint8Array({ maxLength: 40 }),
      fc.uint8Array(),
      (tag, rest, value) => {
        isRejected({ key: Buffer.of(tag, ...rest), value })
      },
    ),
    { numRuns: runCount(2_000) },
  )
  t.pass()
})

t.test('a hash has at most 30 bits, is never 0, and differs when a byte moves from key to value', async (t) => {
  const hashes = Object.values(records).map((record) => hashRecord(encodeRecord(record)))
  t.ok(hashes.every((hash) => Number.isSafeInteger(hash) && hash > 0 && hash < 2 ** 30))
  t.equal(new Set(hashes).size, hashes.length)
  const moved = [2, 3].map((at) =>
    hashRecord({ key: Buffer.from('abcde').subarray(0, at), value: Buffer.from('abcde').subarray(at) }),
  )
  t.not(moved[0], moved[1])
})
