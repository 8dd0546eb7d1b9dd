// Tests what trims and snapshot installs leave in LevelDB's files, and deleted data that reappears after a crash.
import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { asIndex, firstClusterVersion } from '../../../src/base/ids.ts'
import { entryKey } from '../../../src/storage/log-record.ts'
import { type Database, openDatabase } from '../../../src/storage/level-directory.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { openLevelStateStore, wipeState } from '../../../src/storage/level-state-store.ts'
import { recordKey } from '../../../src/storage/state-record.ts'
import { LevelStateView } from '../../../src/storage/state-view.ts'
import { readWhole, someEntries, someHardState, someMeta, write } from './builders.ts'
import { copyOf, newest, overwrite } from './corrupt-files.ts'
import { checkpointOf, commit, installAll, load, put, readView, someRecord, someRules } from './state-builders.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

async function inDatabase<Result>(directory: string, use: (database: Database) => Promise<Result>): Promise<Result> {
  const database = await openDatabase(directory, { writeBufferBytes: 2 ** 20 })
  try {
    return await use(database)
  } finally {
    await database.close()
  }
}

const keysIn = (directory: string): Promise<string[]> =>
  inDatabase(directory, async (database) => (await database.keys().all()).map((key) => key.toString('hex')))

const bytesIn = (directory: string): number =>
  readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0)

const rules = { rules: someRules }

t.test(
  'trimmed entries are deleted; if a crash brings some back, the next start ignores and deletes them',
  async (t) => {
    const directory = join(temporaryDirectory(t), 'log')
    const store = await openLevelLogStore(directory)
    await write(store, { meta: someMeta, hardState: someHardState(1), entries: someEntries({ from: 1, to: 50 }) })
    const untrimmed = copyOf(directory, 'untrimmed')
    await write(store, { trimTo: asIndex(20) })
    await write(store, { trimTo: asIndex(40) })
    await store.close()
    const ours = (keys: string[]): number => keys.filter((key) => key.startsWith('65')).length
    t.equal(ours(await keysIn(directory)), 10)

    await inDatabase(untrimmed, async (old) => {
      await inDatabase(directory, async (database) => {
        for (const index of [1, 7, 20, 40]) {
          const [entry] = await old.values({ gte: entryKey(asIndex(index)), limit: 1 }).all()
          t.ok(entry)
          if (entry !== undefined) await database.put(entryKey(asIndex(index)), entry)
        }
      })
    })
    const reopened = await openLevelLogStore(directory)
    t.match(reopened.stored, { start: { index: 40 }, lastIndex: 50 })
    t.equal((await readWhole(reopened)).entries.length, 10)
    await reopened.close()
    t.equal(ours(await keysIn(directory)), 10)
  },
)

t.test('trimming a large log frees its disk space, even if little is written afterwards', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const before = await openLevelLogStore(directory)
  await write(before, { meta: someMeta, hardState: someHardState(1) })
  const count = 72
  for (const entry of someEntries({ from: 1, to: count }))
    await write(before, { entries: [{ ...entry, payload: randomBytes(2 ** 20) }] })
  t.ok(bytesIn(directory) > count * 2 ** 20)
  // Opening it again moves everything to tables, however busy the machine is. LevelDB knows only the size of tables.
  await before.close()
  const store = await openLevelLogStore(directory)
  await write(store, { trimTo: asIndex(count - 1) })
  await store.close()
  t.ok(bytesIn(directory) < 4 * 2 ** 20, `${bytesIn(directory)} bytes are left`)
})

t.test('H31 an install deletes the entries that contradict the snapshot in the same write', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await write(store, { meta: someMeta, hardState: someHardState(2), entries: someEntries({ from: 1, to: 30 }) })
  const start = {
    index: asIndex(10),
    term: someHardState(2).currentTerm,
    time: someEntries({ from: 10, to: 10 })[0]?.time,
    chain: 'ab'.repeat(16),
  }
  if (start.time === undefined) throw new Error('the entry has no time')
  const mark = { ...start, time: start.time, generation: 1 }
  await write(store, { installing: mark })
  await write(store, { installed: { start: mark, keepsTail: false, version: firstClusterVersion } })
  const crashed = copyOf(directory, 'crashed')
  await store.close()
  const reopened = await openLevelLogStore(crashed)
  t.match(reopened.stored, { start: { index: 10, term: 2 }, lastIndex: 10, spans: { length: 0 } })
  await reopened.close()
  t.equal((await keysIn(crashed)).filter((key) => key.startsWith('65')).length, 0)
})

t.test('expired tombstones and old generations are deleted, even if a crash brings them back', async (t) => {
  const directory = join(temporaryDirectory(t), 'state')
  const store = await openLevelStateStore(directory, rules)
  const old = { 'b\u0001x': '1', 'b\u0005x': '2', a: '3' }
  await commit(store, old, checkpointOf(new Map(Object.entries(old))))
  await installAll(store, new Map(Object.entries(old)), checkpointOf(new Map(Object.entries(old))))
  const { 'b\u0001x': _, ...left } = old
  await commit(store, {}, checkpointOf(new Map(Object.entries(left)), { oldestBucket: 5 }))
  const unfinished = store.install(store.nextGeneration)
  await put(unfinished, new Map([['z', '1']]))
  await store.close()
  const expected = [
    recordKey(1, Buffer.from('a')),
    recordKey(1, Buffer.from('b\u0005x')),
    recordKey(2, Buffer.from('z')),
  ]
  t.same(
    (await keysIn(directory)).filter((key) => key.startsWith('67')),
    expected.map((key) => key.toString('hex')),
  )
  // Records of an old generation and expired tombstones are never verified.
  await inDatabase(directory, async (database) => {
    for (const key of [recordKey(0, Buffer.from('old')), recordKey(1, Buffer.from('b\u0002x'))])
      await database.put(key, Buffer.from('no record of ours'))
  })
  await inDatabase(directory, async (database) => {
    const checkpoint = checkpointOf(new Map(Object.entries(left)), { oldestBucket: 5 })
    const view = new LevelStateView(1, checkpoint, { directory, database, ...rules, snapshot: null })
    t.same(
      await readView(view),
      new Map(Object.entries(left).reverse()),
      'void records that are still on disk are left out',
    )
    await view.closed()
  })
  const reopened = await openLevelStateStore(directory, rules)
  t.equal(reopened.nextGeneration, 3)
  t.same(await load(reopened), new Map(Object.entries(left).reverse()))
  await reopened.close()
  t.equal((await keysIn(directory)).filter((key) => key.startsWith('67')).length, 2)
})

t.test('a damaged state is refused as such, and can be used again once it is wiped', async (t) => {
  const directory = join(temporaryDirectory(t), 'state')
  const store = await openLevelStateStore(directory, rules)
  await commit(store, { a: '1' }, checkpointOf(new Map([['a', '1']])))
  await t.rejects(wipeState(directory), { name: 'LockedError' }, 'not while it is open')
  await store.close()
  overwrite(newest(directory, '.log'), (bytes) => bytes.fill(0xff, 40, 60))
  for (const attempt of ['first', 'second']) {
    await t.rejects(
      openLevelStateStore(directory, rules),
      { name: 'DamagedStateError', code: 'damaged', message: /state is damaged.*The log is intact/s },
      attempt,
    )
  }
  await wipeState(directory)
  await wipeState(directory)
  const wiped = await openLevelStateStore(directory, rules)
  t.same(wiped.stored, { generation: 0, checkpoint: null })
  await wiped.close()
})

t.test('misplaced, invalid, missing and unknown records are damage of the state', async (t) => {
  const damages: readonly (readonly [what: string, damage: (database: Database) => Promise<void>])[] = [
    [
      'the value of another key',
      async (database) => {
        const [value] = await database.values({ gte: recordKey(0, Buffer.from('c')), limit: 1 }).all()
        if (value !== undefined) await database.put(recordKey(0, Buffer.from('a')), value)
      },
    ],
    ['a value cut off', (database) => database.put(recordKey(0, Buffer.from('a')), Buffer.from('abc'))],
    ['a missing record', (database) => database.del(recordKey(0, Buffer.from('a')))],
    ['an unknown record', (database) => database.put(Buffer.from('x'), Buffer.from('1'))],
    ['a missing checkpoint', (database) => database.del(Buffer.from('c'))],
    ['an invalid checkpoint', (database) => database.put(Buffer.from('c'), Buffer.from('{}'))],
  ]
  for (const [what, damage] of damages) {
    const directory = join(temporaryDirectory(t), 'state')
    const store = await openLevelStateStore(directory, rules)
    const model = { a: '1', c: '2' }
    await commit(store, model, checkpointOf(new Map(Object.entries(model))))
    await store.close()
    await inDatabase(directory, damage)
    const opening = openLevelStateStore(directory, rules).then(async (store) => {
      try {
        return await load(store)
      } finally {
        await store.close()
      }
    })
    await t.rejects(opening, { name: 'DamagedStateError' }, what)
  }
})

t.test('the buffers that are passed to an install may be reused as soon as the call returns', async (t) => {
  const store = await openLevelStateStore(join(temporaryDirectory(t), 'state'), rules)
  const install = store.install(1)
  const record = someRecord('a', '1')
  const writing = new Promise<void>((resolve) => install.put([record], () => resolve()))
  record.key.fill(0)
  await writing
  const verdict = new Promise((resolve) => {
    install.finish(checkpointOf(new Map([['a', '1']])), (_, verdict) => resolve(verdict))
  })
  t.equal(await verdict, 'sound')
  await store.close()
})
