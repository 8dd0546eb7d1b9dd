// Part of the LogStore conformance suite: trims, snapshot installs, entry notes and the peers record.
import { fc } from '../../support/fast-check.ts'
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { AssertionFailure } from '../../../src/base/assert.ts'
import { asDiskId, asIndex, asProcessEpoch, firstClusterVersion } from '../../../src/base/ids.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import type { InstallMarker, LogBatch, LogStore } from '../../../src/storage/log-store.ts'
import {
  chainAt,
  comparable,
  type NewDisk,
  read,
  readWhole,
  someEntries,
  someEntry,
  someHardState,
  someMeta,
  somePeer,
  someReplacement,
  someTip,
  write,
} from './builders.ts'

const mark: InstallMarker = { ...someTip, generation: 3 }
const fiveEntries = { meta: someMeta, hardState: someHardState(2), entries: someEntries({ from: 1, to: 5, term: 2 }) }

export function testTrims(t: Test, newDisk: NewDisk): void {
  t.test('a trimmed log begins after the entry that it was trimmed to, and accepts writes as before', async (t) => {
    const open = newDisk(t)
    const store = await open()
    await write(store, fiveEntries)
    const chains = await Promise.all([3, 5].map((index) => chainAt(store, index)))
    await write(store, { trimTo: asIndex(3), entries: someEntries({ from: 6, to: 7, term: 2 }) })
    await t.rejects(read(store, { from: 3, to: 3 }), AssertionFailure)
    t.equal((await read(store, { from: 4, to: 7 })).length, 4)
    await write(store, {
      trimTo: asIndex(5),
      truncateFrom: asIndex(7),
      entries: someEntries({ from: 7, to: 7, term: 2 }),
    })
    t.equal(await chainAt(store, 5), chains[1], 'the hash of the last trimmed entry')
    await store.close()

    const reopened = await open()
    t.match(reopened.stored, { start: { index: 5, term: 2, time: 50 }, firstIndex: 6, lastIndex: 7 })
    t.same(reopened.stored.spans, [{ term: 2, firstIndex: 6 }])
    t.same((await readWhole(reopened)).entries, someEntries({ from: 6, to: 7, term: 2 }).map(comparable))
    t.equal(await chainAt(reopened, 5), chains[1])
    await reopened.close()
  })

  t.test('a log that is trimmed to its end has no entries, but knows which one comes next', async (t) => {
    const open = newDisk(t)
    const store = await open()
    await write(store, fiveEntries)
    await write(store, { trimTo: asIndex(5) })
    await store.close()
    const reopened = await open()
    t.match(reopened.stored, {
      start: { index: 5, term: 2, time: 50 },
      lastIndex: 5,
      lastTime: 50,
      spans: { length: 0 },
    })
    await t.rejects(write(reopened, { entries: someEntries({ from: 6, to: 6, term: 1 }) }), AssertionFailure)
    await reopened.close()
    const again = await open()
    await write(again, { entries: someEntries({ from: 6, to: 6, term: 2 }) })
    await again.close()
  })

  t.test('H36 a read returns its entries even if the log is trimmed meanwhile', async (t) => {
    const store = await newDisk(t)()
    await write(store, fiveEntries)
    const reading = read(store, { from: 1, to: 5 })
    await write(store, { trimTo: asIndex(5) })
    t.same((await reading).map(comparable), fiveEntries.entries.map(comparable))
    await store.close()
  })

  t.test('the size of a log grows with its entries, and shrinks when it is trimmed or truncated', async (t) => {
    const open = newDisk(t)
    const store = await open()
    const entries = Array.from({ length: 300 }, (_, at) => someEntry({ index: at + 1, payload: 'x'.repeat(1000) }))
    await write(store, { meta: someMeta, hardState: someHardState(1), entries })
    t.ok(Math.abs(store.bytes - 300 * 1064) < 300 * 100, `${store.bytes} bytes`)
    await write(store, { trimTo: asIndex(200) })
    t.ok(Math.abs(store.bytes - 100 * 1064) < 100 * 100, `${store.bytes} bytes`)
    await write(store, { truncateFrom: asIndex(251) })
    const before = store.bytes
    t.ok(Math.abs(before - 50 * 1064) < 50 * 100, `${before} bytes`)
    await store.close()
    const reopened = await open()
    t.ok(Math.abs(reopened.bytes - before) < 2000, `${reopened.bytes} bytes`)
    await reopened.close()
  })
}

export function testInstalls(t: Test, newDisk: NewDisk): void {
  t.test('the install marker stays until it is cleared', async (t) => {
    const open = newDisk(t)
    const store = await open()
    await write(store, fiveEntries)
    await write(store, { installing: mark })
    await write(store, {
      meta: { ...someMeta, epoch: asProcessEpoch(2) },
      entries: someEntries({ from: 6, to: 6, term: 2 }),
    })
    await store.close()
    const reopened = await open()
    t.same(reopened.stored.installing, mark)
    t.match(reopened.stored, { meta: { epoch: 2 }, start: { index: 0 }, lastIndex: 6 })
    await write(reopened, { installing: null })
    await reopened.close()
    const cleared = await open()
    t.equal(cleared.stored.installing, null)
    await cleared.close()
  })

  t.test('an install drops a log that contradicts the snapshot, or ends before it', async (t) => {
    for (const last of [5, 10, 14]) {
      const open = newDisk(t)
      const store = await open()
      await write(store, { ...fiveEntries, entries: someEntries({ from: 1, to: last }) })
      await write(store, { installing: mark })
      await write(store, { installed: { start: mark, keepsTail: false, version: firstClusterVersion } })
      t.equal(await chainAt(store, 10), mark.chain)
      await write(store, { entries: someEntries({ from: 11, to: 12, term: 2 }) })
      await store.close()
      const reopened = await open()
      t.match(reopened.stored, {
        start: { index: 10, term: 2, time: 100 },
        firstIndex: 11,
        lastIndex: 12,
        installing: null,
      })
      t.same((await readWhole(reopened)).entries, someEntries({ from: 11, to: 12, term: 2 }).map(comparable))
      await reopened.close()
    }
  })

  t.test(
    'an install keeps the entries after the snapshot if the log holds the last entry of the snapshot',
    async (t) => {
      for (const last of [5, 7]) {
        const open = newDisk(t)
        const store = await open()
        await write(store, { ...fiveEntries, entries: someEntries({ from: 1, to: last, term: 2 }) })
        const start = { ...mark, index: asIndex(5), time: someEntry({ index: 5 }).time, chain: await chainAt(store, 5) }
        await write(store, { installing: start })
        await write(store, {
          installed: { start, keepsTail: true, version: firstClusterVersion },
          entries: someEntries({ from: last + 1, to: 9, term: 2 }),
        })
        await store.close()
        const reopened = await open()
        t.match(reopened.stored, { start: { index: 5, term: 2, time: 50 }, lastIndex: 9, installing: null })
        t.same((await readWhole(reopened)).entries, someEntries({ from: 6, to: 9, term: 2 }).map(comparable))
        await reopened.close()
      }
    },
  )

  const bugs: readonly (readonly [what: string, before: Partial<LogBatch>, batch: Partial<LogBatch>])[] = [
    [
      'an install that was not recorded before',
      {},
      { installed: { start: mark, keepsTail: false, version: firstClusterVersion } },
    ],
    [
      'an install of another snapshot than the marked one',
      { installing: mark },
      { installed: { start: { ...mark, generation: 4 }, keepsTail: false, version: firstClusterVersion } },
    ],
    [
      'keeping the tail of a log that ends before the snapshot',
      { installing: mark },
      { installed: { start: mark, keepsTail: true, version: firstClusterVersion } },
    ],
    [
      'keeping a tail after another entry than that of the snapshot',
      { installing: { ...mark, index: asIndex(4) } },
      { installed: { start: { ...mark, index: asIndex(4) }, keepsTail: true, version: firstClusterVersion } },
    ],
    ['a trim beyond the end', {}, { trimTo: asIndex(6) }],
    [
      'a trim to an entry of the same write',
      {},
      { trimTo: asIndex(6), entries: someEntries({ from: 6, to: 6, term: 2 }) },
    ],
    ['a trim to an entry that the same write truncates', {}, { trimTo: asIndex(4), truncateFrom: asIndex(4) }],
    ['a second trim to the same place', { trimTo: asIndex(3) }, { trimTo: asIndex(3) }],
    ['a truncation of trimmed entries', { trimTo: asIndex(3) }, { truncateFrom: asIndex(3) }],
  ]
  for (const [what, before, batch] of bugs) {
    t.test(`${what} is refused as a bug of the caller`, async (t) => {
      const open = newDisk(t)
      const store = await open()
      await write(store, fiveEntries)
      await write(store, before)
      await t.rejects(write(store, batch), AssertionFailure)
      await store.close()
      const reopened = await open()
      t.match(reopened.stored, { start: { index: before.trimTo ?? 0 }, lastIndex: 5 }, 'none of it was written')
      await reopened.close()
    })
  }
}

export function testBesideEntries(t: Test, newDisk: NewDisk): void {
  t.test('a reopened log has the notes of the entries that it still holds', async (t) => {
    const open = newDisk(t)
    const store = await open()
    const entries: Entry[] = [
      someEntry({ index: 1 }),
      { ...someEntry({ index: 2 }), note: { kind: 'checkpoint' } },
      { ...someEntry({ index: 3 }), note: someReplacement },
      { ...someEntry({ index: 4 }), note: { kind: 'checkpoint' } },
    ]
    await write(store, { meta: someMeta, hardState: someHardState(2), entries })
    t.same((await read(store, { from: 1, to: 4 })).map(comparable), entries.map(comparable))
    await store.close()
    const reopened = await open()
    t.same(reopened.stored.notes, [
      { index: 2, note: { kind: 'checkpoint' } },
      { index: 3, note: someReplacement },
      { index: 4, note: { kind: 'checkpoint' } },
    ])
    await write(reopened, { trimTo: asIndex(2), truncateFrom: asIndex(4) })
    await reopened.close()
    const trimmed = await open()
    t.same(trimmed.stored.notes, [{ index: 3, note: someReplacement }])
    await trimmed.close()
  })

  t.test('the peers record stays until a write replaces all of it', async (t) => {
    const open = newDisk(t)
    const store = await open()
    await write(store, { ...fiveEntries, peers: [somePeer, { ...somePeer, node: someReplacement.member }] })
    await write(store, { entries: someEntries({ from: 6, to: 6, term: 2 }) })
    await store.close()
    const reopened = await open()
    t.same(reopened.stored.peers, [somePeer, { ...somePeer, node: someReplacement.member }])
    const replaced = { ...somePeer, diskId: asDiskId('9'.repeat(32)), ackIndex: asIndex(0) }
    await write(reopened, { peers: [replaced] })
    await reopened.close()
    const again = await open()
    t.same(again.stored.peers, [replaced])
    await again.close()
  })
}

interface Step {
  readonly truncate: number
  readonly append: number
  readonly trim: number
  readonly reopen: boolean
}

export function testStartsAgainstModel(t: Test, newDisk: NewDisk): void {
  t.test(
    'after any sequence of appends, truncations, trims and reopenings the log holds what was written',
    async (t) => {
      const percent = fc.nat({ max: 100 })
      const steps: fc.Arbitrary<Step[]> = fc.array(
        fc.record({ truncate: percent, append: fc.nat({ max: 4 }), trim: percent, reopen: fc.boolean() }),
        { minLength: 1, maxLength: 8 },
      )
      await fc.assert(
        fc.property(steps, async (steps) => {
          const open = newDisk(t)
          let store = await open()
          let model: Entry[] = []
          let start = 0
          for (const [round, { truncate, append, trim, reopen }] of steps.entries()) {
            const kept = Math.ceil((model.length * truncate) / 100)
            const entries = someEntries({ from: start + kept + 1, to: start + kept + append, term: round + 1 })
            const trimmed = Math.floor((kept * trim) / 100)
            await write(store, {
              meta: round === 0 ? someMeta : null,
              hardState: someHardState(round + 1),
              truncateFrom: kept === model.length ? null : asIndex(start + kept + 1),
              entries,
              trimTo: trimmed === 0 ? null : asIndex(start + trimmed),
            })
            model = [...model.slice(0, kept), ...entries].slice(trimmed)
            start += trimmed
            if (!reopen) continue
            await store.close()
            store = await open()
            await expectLog(store, start, model)
          }
          await store.close()
          store = await open()
          await expectLog(store, start, model)
          await store.close()
        }),
        { numRuns: 10 },
      )
      t.pass()
    },
  )
}

async function expectLog(store: LogStore, start: number, model: readonly Entry[]): Promise<void> {
  const found = { start: store.stored.start.index, ...(await readWhole(store)), stored: null }
  const expected = { start, entries: model.map(comparable), stored: null }
  if (!isDeepStrictEqual(found, expected)) {
    throw new Error(`found ${JSON.stringify(found)}, expected ${JSON.stringify(expected)}`)
  }
}
