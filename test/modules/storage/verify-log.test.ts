// Tests each check made when a log is opened, on databases whose records are individually intact but inconsistent.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { asClusterTime, asIndex, asNodeId, asTerm, firstClusterVersion } from '../../../src/base/ids.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import {
  chainOf,
  chainStart,
  crcOf,
  encodeEntry,
  encodeHardState,
  entryKey,
  hardStateKey,
  metaKey,
  peersKey,
  type StoredHardState,
} from '../../../src/storage/log-record.ts'
import { createDatabase, openDatabase } from '../../../src/storage/level-directory.ts'
import { encodeMeta, encodePeers, type StoredMeta } from '../../../src/storage/singleton-records.ts'
import { readEntries } from '../../../src/storage/read-log.ts'
import { toStoredLog, type VerifiedLog, verifyLog } from '../../../src/storage/verify-log.ts'
import { comparable, someEntries, someEntry, someMeta, somePeer, someTip } from './builders.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

interface Contents {
  readonly entries?: readonly Entry[]
  /** Changes to the records that are stored with the entries; null leaves a record out. */
  readonly hardState?: Partial<StoredHardState> | null
  readonly meta?: Partial<StoredMeta> | null
  /** Further records, which replace those under the same key; null deletes one. */
  readonly further?: readonly (readonly [key: Buffer, value: Buffer | null])[]
}

const emptyStart = { index: asIndex(0), term: asTerm(0), time: asClusterTime(0), chain: chainStart }

/** A database in which each record by itself is valid. */
async function withDatabase<Result>(
  t: Test,
  { entries = someEntries({ from: 1, to: 5, term: 2 }), hardState = {}, meta = {}, further = [] }: Contents,
  use: (directory: string, database: Awaited<ReturnType<typeof openDatabase>>) => Promise<Result>,
): Promise<Result> {
  const directory = join(temporaryDirectory(t), 'log')
  await createDatabase(directory, () => Promise.resolve())
  const database = await openDatabase(directory, { writeBufferBytes: 2 ** 20 })
  try {
    let chain = meta?.start?.chain ?? chainStart
    for (const entry of entries) {
      const value = encodeEntry({ entry, chainBefore: chain })
      await database.put(entryKey(entry.index), value)
      chain = chainOf(value)
    }
    const lastIndex = asIndex((entries[0]?.index ?? 1) + entries.length - 1)
    const metaRecord =
      meta === null
        ? null
        : encodeMeta({ meta: someMeta, start: emptyStart, installing: null, version: firstClusterVersion, ...meta })
    const crcs = { metaCrc: crcOf(metaRecord), peersCrc: 0 }
    const state = { currentTerm: asTerm(9), votedFor: asNodeId('n1'), lastIndex, chain, batches: 3, ...crcs }
    if (hardState !== null) await database.put(hardStateKey, encodeHardState({ ...state, ...hardState }))
    if (metaRecord !== null) await database.put(metaKey, metaRecord)
    for (const [key, value] of further) await (value === null ? database.del(key) : database.put(key, value))
    return await use(directory, database)
  } finally {
    await database.close()
  }
}

const verify = (t: Test, contents: Contents): Promise<VerifiedLog> =>
  withDatabase(t, contents, (directory, database) => verifyLog(directory, database, asIndex(1)))

t.test('a log whose records agree can be opened', async (t) => {
  const stored = toStoredLog(await verify(t, {}))
  t.match(stored, {
    firstIndex: 1,
    lastIndex: 5,
    lastTime: 50,
    spans: [{ term: 2, firstIndex: 1 }],
    hardState: { currentTerm: 9 },
  })
})

t.test('a trimmed log continues the chain of hashes that its meta record names', async (t) => {
  const entries = someEntries({ from: 11, to: 13, term: 2 })
  const stored = toStoredLog(await verify(t, { entries, meta: { start: someTip } }))
  t.match(stored, { start: { index: 10, term: 2, time: 100 }, firstIndex: 11, lastIndex: 13 })
  const empty = await verify(t, {
    entries: [],
    hardState: { lastIndex: asIndex(10), chain: someTip.chain },
    meta: { start: someTip },
  })
  t.match(toStoredLog(empty), { firstIndex: 11, lastIndex: 10, lastTime: 100 })
})

const replaced = encodeEntry({
  entry: someEntry({ index: 3, term: 2, payload: 'another' }),
  chainBefore: 'cd'.repeat(16),
})
const contradictions: readonly (readonly [what: string, found: RegExp, contents: Contents])[] = [
  ['an entry in the middle is missing', /entry 2 is followed by entry 4/, { further: [[entryKey(asIndex(3)), null]] }],
  ['the first entry is missing', /entry 0 is followed by entry 2/, { further: [[entryKey(asIndex(1)), null]] }],
  ['the last entry is missing', /ends at entry 4, which is not the end/, { further: [[entryKey(asIndex(5)), null]] }],
  [
    'the log begins later than its start says',
    /entry 10 is followed by entry 12/,
    { entries: someEntries({ from: 12, to: 13, term: 2 }), meta: { start: someTip } },
  ],
  [
    'the first entry has a term before that of the start',
    /entry 11 has term 1 after 2/,
    { entries: someEntries({ from: 11, to: 13, term: 1 }), meta: { start: someTip } },
  ],
  [
    'the meta record is an older one',
    /meta record is not the one/,
    {
      further: [
        [
          metaKey,
          encodeMeta({
            meta: { ...someMeta, bootstrapped: true },
            start: emptyStart,
            installing: null,
            version: firstClusterVersion,
          }),
        ],
      ],
    },
  ],
  ['the record of the peers is missing', /record of the peers is not the one/, { hardState: { peersCrc: 1 } }],
  [
    'the record of the peers is an older one',
    /record of the peers is not the one/,
    { hardState: { peersCrc: 1 }, further: [[peersKey, encodePeers([somePeer])]] },
  ],
  ['there is one entry too many', /ends at entry 5, which is not the end/, { hardState: { lastIndex: asIndex(4) } }],
  [
    'an intact entry is not the one that was written there',
    /entry 3 does not continue the hash chain/,
    { further: [[entryKey(asIndex(3)), replaced]] },
  ],
  [
    'the chain does not start where it should',
    /entry 11 does not continue the hash chain/,
    {
      entries: [someEntry({ index: 11, term: 2 })],
      meta: { start: someTip },
      further: [
        [entryKey(asIndex(11)), encodeEntry({ entry: someEntry({ index: 11, term: 2 }), chainBefore: chainStart })],
      ],
    },
  ],
  [
    'the last entry is not the one that the hard state names',
    /ends at entry 5, which is not the end/,
    { hardState: { chain: '1'.repeat(32) } },
  ],
  [
    'a term decreases',
    /entry 2 has term 1 after 2/,
    { entries: [someEntry({ index: 1, term: 2 }), someEntry({ index: 2, term: 1 })] },
  ],
  [
    'a time decreases',
    /entry 2 has time 9 after 10/,
    { entries: [someEntry({ index: 1, time: 10 }), someEntry({ index: 2, time: 9 })] },
  ],
  [
    'the current term is below that of the last entry',
    /current term 1 is below/,
    { hardState: { currentTerm: asTerm(1) } },
  ],
  ['entries without a meta record', /no meta record/, { meta: null }],
  ['a hard state without a meta record', /no meta record/, { entries: [], meta: null }],
  ['entries without anything else', /no meta record/, { meta: null, hardState: null }],
  ['entries without a hard state', /no hard state/, { hardState: null }],
  ['a meta record without a hard state', /no hard state/, { entries: [], hardState: null }],
  [
    'an unknown record among the entries',
    /an unknown record, under the key 6500/,
    { further: [[Buffer.from('6500', 'hex'), replaced]] },
  ],
  [
    'an unknown record before the entries',
    /an unknown record, under the key 41/,
    { further: [[Buffer.from('A'), replaced]] },
  ],
  [
    'an unknown record after the entries',
    /an unknown record, under the key 7a/,
    { further: [[Buffer.from('z'), replaced]] },
  ],
]

for (const [what, message, contents] of contradictions) {
  t.test(`damage: ${what}`, async (t) => {
    await t.rejects(verify(t, contents), { name: 'DamagedError', message })
  })
}

t.test('a read verifies its entries again', async (t) => {
  const range = { from: asIndex(2), to: asIndex(4), bytesMax: 1000 }
  const readOf = (contents: Contents): Promise<object[]> =>
    withDatabase(t, contents, async (directory, database) =>
      (await readEntries(directory, database, range)).map(({ entry }) => comparable(entry)),
    )
  t.same(await readOf({}), someEntries({ from: 2, to: 4, term: 2 }).map(comparable))
  const damages: readonly (readonly [index: number, value: Buffer | null, message: RegExp])[] = [
    [2, null, /entry 2 is missing/],
    [3, null, /entry 3 is missing/],
    [4, null, /entry 4 is missing/],
    [3, replaced, /entry 3 does not continue the hash chain/],
    [3, Buffer.from(replaced).fill(0, 50, 51), /entry 3 has a wrong checksum/],
  ]
  for (const [index, value, message] of damages) {
    await t.rejects(readOf({ further: [[entryKey(asIndex(index)), value]] }), { name: 'DamagedError', message })
  }
})
