// Tests the LevelDB log store after crashes and damage, with a directory that is in use, and with failing writes.
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import t from 'tap'
import { LockedError } from '../../../src/storage/damage.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { DamagedError } from '../../../src/storage/log-store.ts'
import { comparable, read, readWhole, someEntry, someHardState, someMeta, write } from './builders.ts'
import { copyOf, fillLog, flip, newest, overwrite } from './corrupt-files.ts'
import { Probe } from './probe-process.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.test('after a crash, the log has every write that was confirmed', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await fillLog(store, { from: 1, to: 30 })
  const crashed = copyOf(directory, 'crashed')
  await store.close()
  const reopened = await openLevelLogStore(crashed)
  t.match(reopened.stored, { lastIndex: 30, hardState: someHardState(3, 'n1') })
  t.equal((await readWhole(reopened)).entries.length, 30)
  await reopened.close()
})

t.test('a torn last write is dropped as a whole, and is not taken for damage', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await fillLog(store, { from: 1, to: 30 })
  const before = statSync(newest(directory, '.log')).size
  await write(store, {
    hardState: someHardState(4, 'n2'),
    entries: [31, 32].map((index) => someEntry({ index, term: 4 })),
  })
  const after = statSync(newest(directory, '.log')).size
  for (const left of [after - 1, (before + after) >> 1, before + 1, before]) {
    const torn = copyOf(directory, 'torn')
    truncateSync(newest(torn, '.log'), left)
    const reopened = await openLevelLogStore(torn)
    t.match(reopened.stored, { lastIndex: 30, hardState: someHardState(3, 'n1') }, `${left} of ${after} bytes`)
    await reopened.close()
  }
  await store.close()
})

t.test(
  'S3 a last write that a power cut left partly zeroed is dropped as a whole, and is not taken for damage',
  async (t) => {
    const directory = join(temporaryDirectory(t), 'log')
    const store = await openLevelLogStore(directory)
    await fillLog(store, { from: 1, to: 30 })
    const before = statSync(newest(directory, '.log')).size
    const payload = 'x'.repeat(40_000)
    await write(store, { entries: [31, 32].map((index) => someEntry({ index, term: 3, payload })) })
    const after = statSync(newest(directory, '.log')).size
    const firstSector = Math.ceil(before / 512) * 512
    for (const zerosFrom of [
      firstSector,
      firstSector + 512,
      64 * 1024,
      64 * 1024 + 512,
      96 * 1024,
      Math.floor((after - 1) / 512) * 512,
    ]) {
      const torn = copyOf(directory, 'torn')
      overwrite(newest(torn, '.log'), (bytes) => bytes.fill(0, zerosFrom))
      for (const start of ['first', 'second', 'third']) {
        const reopened = await openLevelLogStore(torn)
        t.match(reopened.stored, { lastIndex: 30 }, `zeros from ${zerosFrom} of ${before} to ${after}, ${start} start`)
        await reopened.close()
      }
      // A flipped bit before the zeros is still damage.
      const flipped = copyOf(directory, 'flipped')
      overwrite(newest(flipped, '.log'), (bytes) => bytes.fill(0, zerosFrom))
      flip(newest(flipped, '.log'), before - 700, 3)
      await t.rejects(openLevelLogStore(flipped), DamagedError)
    }
    await store.close()
  },
)

// A log that is extended in advance could not tell these bytes from a torn write (DESIGN 6).
t.test('a sector that is lost from the middle of the last acknowledged write is damage', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await fillLog(store, { from: 1, to: 3 })
  const crashed = copyOf(directory, 'crashed')
  await store.close()
  overwrite(newest(crashed, '.log'), (bytes) => {
    const lastSector = Math.floor((bytes.length - 1) / 512) * 512
    bytes.fill(0, lastSector - 1024, lastSector - 512)
  })
  await t.rejects(openLevelLogStore(crashed), { name: 'DamagedError', message: /checksum mismatch/ })
})

t.test('a flipped bit in a crashed log is damage at every start, even if hard state and entries agree', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await fillLog(store, { from: 1, to: 60 })
  const { size } = statSync(newest(directory, '.log'))
  // Flip bits in the last 32 KiB block, where LevelDB drops the log's tail together with the matching hard state.
  for (const fromEnd of [700, 5_000, 12_000, 20_000]) {
    const crashed = copyOf(directory, 'crashed')
    flip(newest(crashed, '.log'), size - fromEnd, 3)
    for (const attempt of ['first', 'second', 'third']) {
      await t.rejects(openLevelLogStore(crashed), DamagedError, `${fromEnd} bytes from the end, ${attempt} start`)
    }
  }
  await store.close()
})

t.test('H27 a log whose newest .log file is gone is damaged, not empty', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await fillLog(store, { from: 1, to: 5 })
  const crashed = copyOf(directory, 'crashed')
  await store.close()
  rmSync(newest(crashed, '.log'))
  await t.rejects(openLevelLogStore(crashed), {
    name: 'DamagedError',
    message: /\.log file is missing.*must not rejoin the cluster/s,
  })
})

t.test(
  'closing a log stores the number of its batches, so batches that disappear afterwards are noticed',
  async (t) => {
    const directory = join(temporaryDirectory(t), 'log')
    const store = await openLevelLogStore(directory)
    await fillLog(store, { from: 1, to: 9 })
    const before = statSync(newest(directory, '.log')).size
    await fillLog(store, { from: 10, to: 10 })
    await store.close()
    // This looks like a torn last write, but the write had been synced.
    truncateSync(newest(directory, '.log'), before)
    await t.rejects(openLevelLogStore(directory), {
      name: 'DamagedError',
      message: /holds 9 batches of writes, but 10 had been synced/,
    })
  },
)

t.test('an intact but older copy of the hard state is detected', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await write(store, { meta: someMeta, hardState: someHardState(1, 'n2') })
  const older = copyOf(directory, 'older')
  await write(store, { hardState: someHardState(2, 'n3') })
  await store.close()
  overwrite(newest(directory, '.log'), (bytes) => {
    const intact = readFileSync(newest(older, '.log'))
    bytes.fill(0)
    intact.copy(bytes)
  })
  await t.rejects(openLevelLogStore(directory), DamagedError)
})

t.test('a start that was interrupted while it created the log does not hinder the next one', async (t) => {
  const directory = join(temporaryDirectory(t), 'n1', 'log')
  mkdirSync(`${directory}.new`, { recursive: true })
  writeFileSync(join(`${directory}.new`, 'CURRENT'), 'MANIFEST-000001\n')
  const store = await openLevelLogStore(directory)
  t.equal(store.stored.meta, null)
  await store.close()
  t.notOk(existsSync(`${directory}.new`))
  mkdirSync(join(dirname(directory), 'empty'))
  await t.rejects(
    openLevelLogStore(join(dirname(directory), 'empty')),
    DamagedError,
    'an existing folder that is empty has lost its log',
  )
})

t.test('a second process cannot open a log that is in use, and does not disturb the first', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await fillLog(store, { from: 1, to: 3 })
  await store.close()
  const probe = new Probe(t)
  t.match(await probe.ask({ directory, kind: 'hold' }), { kind: 'opened', lastIndex: 3 })
  for (const attempt of ['first', 'second', 'third']) {
    await t.rejects(
      openLevelLogStore(directory),
      { name: 'LockedError', code: 'locked', message: /another Holdfast process/ },
      attempt,
    )
  }
  await probe.kill()
  const reopened = await openLevelLogStore(directory)
  t.equal(reopened.stored.lastIndex, 3)
  await reopened.close()
})

t.test('a second opening in the same process is refused, and does not release the lock', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await fillLog(store, { from: 1, to: 3 })
  await t.rejects(openLevelLogStore(directory), LockedError)
  t.match(await new Probe(t).ask({ directory, kind: 'open' }), { kind: 'refused', name: 'LockedError' })
  await store.close()
  const reopened = await openLevelLogStore(directory)
  t.equal(reopened.stored.lastIndex, 3)
  await reopened.close()
})

t.test('B120 after a failed write every call fails, and after a restart all confirmed entries are there', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const probe = new Probe(t, 200)
  const result = await probe.ask({ directory, kind: 'fill' })
  await probe.kill()
  t.match(result, {
    kind: 'filled',
    errors: [/IO error|File too large/, /IO error|File too large/, /IO error|File too large/],
  })
  const confirmed = result.kind === 'filled' ? result.confirmed : 0
  t.ok(confirmed > 50 && confirmed < 100, `${confirmed} entries of 2 KB were confirmed before the file was full`)
  const reopened = await openLevelLogStore(directory)
  t.equal(reopened.stored.lastIndex, confirmed)
  t.same(
    (await readWhole(reopened)).entries.at(-1),
    comparable(someEntry({ index: confirmed, payload: 'x'.repeat(2000) })),
  )
  await reopened.close()
})

t.test('B120 a disk that is too full for the journal, or for its transfer, loses no confirmed entry', async (t) => {
  for (const [kilobytes, least] of [
    [200, 0],
    [1100, 500],
  ] as const) {
    const directory = join(temporaryDirectory(t), 'log')
    const probe = new Probe(t, kilobytes)
    const result = await probe.ask({ directory, kind: 'fillJournal' })
    await probe.kill()
    const error = /IO error|file too large/i
    t.match(result, { kind: 'filled', errors: [error, error, error] })
    const confirmed = result.kind === 'filled' ? result.confirmed : 0
    const reopened = await openLevelLogStore(directory)
    t.ok(confirmed >= least && reopened.stored.lastIndex >= confirmed, `${confirmed} entries were confirmed`)
    await reopened.close()
  }
})

t.test('if a write fails while the store closes, the write counter does not include it', async (t) => {
  const directory = temporaryDirectory(t)
  const limited = new Probe(t, 200)
  const filled = await limited.ask({ directory: join(directory, 'first'), kind: 'fill' })
  t.match(filled, { kind: 'filled' })
  const confirmed = filled.kind === 'filled' ? filled.confirmed : 0
  const result = await limited.ask({ directory: join(directory, 'log'), kind: 'closeAt', last: confirmed + 1 })
  t.match(result, { kind: 'filled', confirmed, errors: [/IO error|File too large/] })
  const reopened = await openLevelLogStore(join(directory, 'log'))
  t.equal(reopened.stored.lastIndex, confirmed)
  await reopened.close()
})

t.test('a log that is spread over many tables stays complete', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory, { writeBufferBytes: 64 * 1024 })
  await fillLog(store, { from: 1, to: 300 })
  t.same(
    (await read(store, { from: 1, to: 300 })).map((entry) => entry.index),
    Array.from({ length: 300 }, (_, offset) => offset + 1),
  )
  await store.close()
  const reopened = await openLevelLogStore(directory)
  t.match(reopened.stored, { lastIndex: 300, lastTime: 3000 })
  t.equal(reopened.stored.spans.length, 30)
  await reopened.close()
})

t.test(
  'B123 when LevelDB starts a new log file, the directory is synced before a write to that file is confirmed',
  async (t) => {
    const directory = join(temporaryDirectory(t), 'log')
    const store = await openLevelLogStore(directory, { writeBufferBytes: 64 * 1024 })
    await write(store, { meta: someMeta, hardState: someHardState(1) })
    const handle = await open(directory)
    const prototype: FileHandle = Object.getPrototypeOf(handle)
    await handle.close()
    const syncs = t.capture(prototype, 'sync', prototype.sync)
    let newFiles = 0
    for (let index = 1; index <= 100; index++) {
      const before = newest(directory, '.log')
      await write(store, { entries: [someEntry({ index, payload: 'x'.repeat(1500) })] })
      const synced = syncs().length
      if (newest(directory, '.log') === before) continue
      newFiles++
      t.ok(synced > 0, `after ${index} entries`)
    }
    t.ok(newFiles > 0)
    await store.close()
  },
)
