// Deletes, replaces and moves the files of open stores. system/cluster/deleted-data.process.test.ts tests how a node then exits.
import { EventEmitter, once } from 'node:events'
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import { type LevelLogOptions, openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { write } from './builders.ts'
import { copyOf, fillLog, newest } from './corrupt-files.ts'
import { append, closeWithoutDraining, journaledLog } from './journal-builders.ts'

t.jobs = 4

/** Opens a log that has a table, and ten entries. */
async function openLog(t: Test, options: Partial<LevelLogOptions> = {}) {
  const directory = join(temporaryDirectory(t), 'log')
  const first = await openLevelLogStore(directory)
  await fillLog(first, { from: 1, to: 9 })
  await first.close()
  const store = await openLevelLogStore(directory, options)
  // A change must not fall into the same tick of the file system's clock as the opening.
  utimesSync(directory, 0, 0)
  await fillLog(store, { from: 10, to: 10 })
  return { directory, store }
}

/** Resolves with the observer's first report. */
function observe({ otherFiles = [] as readonly string[], pollMs = 50 } = {}) {
  const { promise: reported, resolve: report } = Promise.withResolvers<string>()
  // The timer of the watcher does not keep the process alive.
  const alive = setInterval(() => {}, 1000)
  const listings = new EventEmitter()
  let count = 0
  const observer = {
    // Each listing reads this once.
    get otherFiles() {
      listings.emit(String(++count))
      return otherFiles
    },
    pollMs,
    deleted: report,
    warn: (message: string) => report(`warning: ${message}`),
  }
  const listed = async (times: number) => count >= times || once(listings, String(times))
  return { observer, listed, reported: reported.finally(() => clearInterval(alive)) }
}

const losses: Record<string, (directory: string) => void> = {
  'the directory is deleted': (directory) => rmSync(directory, { recursive: true }),
  'all files are deleted': (directory) => {
    for (const name of readdirSync(directory)) rmSync(join(directory, name))
  },
  'the write-ahead log is deleted': (directory) => rmSync(newest(directory, '.log')),
  'a table is deleted': (directory) => rmSync(newest(directory, '.ldb')),
  'CURRENT is deleted': (directory) => rmSync(join(directory, 'CURRENT')),
  'the directory is replaced by a copy': (directory) => {
    const copy = copyOf(directory, 'copy')
    renameSync(directory, `${directory}-old`)
    renameSync(copy, directory)
    utimesSync(directory, 0, 0)
  },
  'the write-ahead log is replaced by a copy': (directory) => {
    const log = newest(directory, '.log')
    copyFileSync(log, `${log}.copy`)
    renameSync(`${log}.copy`, log)
  },
}

for (const [title, lose] of Object.entries(losses))
  void t.test(`no write is confirmed after ${title}`, async (t) => {
    const { directory, store } = await openLog(t)
    lose(directory)
    await t.rejects(fillLog(store, { from: 11, to: 11 }), { name: 'DamagedError', message: /was (deleted|replaced)/ })
    await store.close()
  })

void t.test('a deletion in the same clock tick as another change is reported before the next poll', async (t) => {
  const { observer, listed, reported } = observe({ pollMs: 1e9 })
  const { directory, store } = await openLog(t, { observer })
  // The opening, the first write and the end of its tick each cause one listing.
  await listed(3)
  utimesSync(directory, 1, 1)
  await fillLog(store, { from: 11, to: 11 })
  rmSync(join(directory, 'witness'))
  utimesSync(directory, 1, 1)
  t.match(await reported, /witness was deleted$/)
  await store.close()
})

void t.test('an idle log reports a deleted file outside its directory', async (t) => {
  const file = join(temporaryDirectory(t), 'founding')
  writeFileSync(file, '')
  const { observer, listed, reported } = observe({ otherFiles: [file] })
  const { store } = await openLog(t, { observer })
  await listed(10)
  rmSync(file)
  t.equal(await reported, `${file} was deleted`)
  await t.rejects(store.close(), { name: 'DamagedError' })
})

void t.test('an idle log reports that a copy has taken the place of its directory', async (t) => {
  const { observer, reported } = observe()
  const { directory, store } = await openLog(t, { observer })
  const copy = copyOf(directory, 'copy')
  renameSync(directory, `${directory}-old`)
  renameSync(copy, directory)
  t.equal(await reported, `${directory} was replaced`)
  await t.rejects(store.close(), { name: 'DamagedError' })
})

void t.test('a log whose directory was moved warns, and keeps writing', async (t) => {
  const { observer, reported } = observe()
  const { directory, store } = await openLog(t, { observer })
  renameSync(directory, `${directory}-moved`)
  t.match(await reported, /^warning: .* was moved/)
  await fillLog(store, { from: 11, to: 12 })
  renameSync(`${directory}-moved`, directory)
  await store.close()
})

void t.test('no write is confirmed once a loss is known, although the mtime has not changed', async (t) => {
  const { observer, reported } = observe()
  const { directory, store } = await openLog(t, { observer })
  utimesSync(directory, 0, 0)
  await fillLog(store, { from: 11, to: 11 })
  rmSync(join(directory, 'CURRENT'))
  utimesSync(directory, 0, 0)
  await reported
  await t.rejects(fillLog(store, { from: 12, to: 12 }), { name: 'DamagedError' })
  await store.close()
})

void t.test('rotations, compactions, a symbolic link, a backup and unneeded files are no loss', async (t) => {
  const observer = { pollMs: 5, deleted: (finding: string) => t.fail(finding), warn: () => {} }
  const { directory, store } = await openLog(t, { writeBufferBytes: 64 * 1024, observer })
  const log = newest(directory, '.log')
  const table = newest(directory, '.ldb')
  renameSync(directory, `${directory}-moved`)
  symlinkSync(`${directory}-moved`, directory)
  copyOf(`${directory}-moved`, 'backup')
  mkdirSync(join(directory, 'lost+found'))
  for (const name of ['LOG', 'LOG.old', 'LOCK']) rmSync(join(directory, name))
  const isLeft = (path: string) => readdirSync(directory).some((name) => join(directory, name) === path)
  let last = 10
  for (; isLeft(log) || isLeft(table); last += 20) {
    await fillLog(store, { from: last + 1, to: last + 20 })
    await write(store, { trimTo: asIndex(last) })
  }
  await store.close()
  const reopened = await openLevelLogStore(directory)
  t.equal(reopened.stored.lastIndex, last)
  await reopened.close()
})

async function lastIndexIn(directory: string): Promise<number> {
  const store = await openLevelLogStore(directory)
  await store.close()
  return store.stored.lastIndex
}

for (const last of [10, 12])
  void t.test(`an emptied write-ahead log is repaired and reported, after ${last - 10} more writes`, async (t) => {
    const { observer, reported } = observe()
    const { directory, store } = await openLog(t, { observer })
    truncateSync(newest(directory, '.log'))
    await fillLog(store, { from: 11, to: last })
    t.match(await reported, /^warning: another program has emptied .*\.log/)
    t.equal(await lastIndexIn(copyOf(directory, 'crashed')), last)
    await store.close()
  })

void t.test('a write-ahead log that was emptied since the last poll is repaired when the log closes', async (t) => {
  const { directory, store } = await openLog(t)
  truncateSync(newest(directory, '.log'))
  await fillLog(store, { from: 11, to: 11 })
  await store.close()
  t.equal(await lastIndexIn(directory), 11)
})

void t.test('a write-ahead log that has only the batches of a replayed journal is repaired too', async (t) => {
  const { directory, store: crashed } = await journaledLog(t, 3)
  await closeWithoutDraining(t, crashed)
  const store = await openLevelLogStore(directory)
  await append(store, { from: 4, to: 4 })
  truncateSync(newest(directory, '.log'))
  await closeWithoutDraining(t, store)
  t.equal(await lastIndexIn(directory), 4)
})

void t.test('a write-ahead log that began while the directory could not be listed is repaired too', async (t) => {
  let canList = true
  const listings = new EventEmitter()
  const observer = {
    get otherFiles() {
      listings.emit('listing')
      if (canList) return []
      throw new Error('EMFILE: too many open files')
    },
    pollMs: 50,
    deleted: (finding: string) => t.fail(finding),
    warn: () => {},
  }
  // The timer of the watcher does not keep the process alive.
  const alive = setInterval(() => {}, 1000)
  t.teardown(() => clearInterval(alive))
  /** Polls do not overlap, so the first has ended when the second begins. */
  const awaitPoll = async () => {
    await once(listings, 'listing')
    await once(listings, 'listing')
  }
  const { directory, store: first } = await journaledLog(t, 3)
  await first.close()
  const store = await openLevelLogStore(directory, { writeBufferBytes: 64 * 1024, observer })
  const oldLog = newest(directory, '.log')
  canList = false
  // These entries are too large for the journal.
  await append(store, { from: 4, to: 5, bytes: 100_000 })
  t.not(newest(directory, '.log'), oldLog)
  canList = true
  await append(store, { from: 6, to: 6 })
  const log = newest(directory, '.log')
  truncateSync(log)
  await awaitPoll()
  t.not(newest(directory, '.log'), log, 'LevelDB has written its content to a table')
  await store.close()
})

const journalLosses: Record<string, (journal: string) => void> = {
  deleted: (journal) => rmSync(journal),
  'replaced by a copy': (journal) => {
    copyFileSync(journal, `${journal}.copy`)
    renameSync(`${journal}.copy`, journal)
  },
  truncated: (journal) => writeFileSync(journal, ''),
}

for (const [loss, cause] of Object.entries(journalLosses)) {
  t.test(`an append is not confirmed after the journal is ${loss} and the directory has changed`, async (t) => {
    const { directory, store } = await journaledLog(t, 3)
    cause(join(directory, 'journal'))
    utimesSync(directory, 0, 0)
    await t.rejects(append(store, { from: 4, to: 4 }), {
      name: 'DamagedError',
      message: /journal was (deleted|replaced)/,
    })
    await store.close()
  })
}
