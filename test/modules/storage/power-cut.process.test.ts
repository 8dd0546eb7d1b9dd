// Tests torn writes and bad sectors in LevelDB files other than the newest write-ahead log.
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { DamagedError } from '../../../src/storage/log-store.ts'
import { someEntry, someHardState, someMeta, write } from './builders.ts'
import { copyOf, fillLog, flip, newest, overwrite } from './corrupt-files.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** Where the last record of one of LevelDB's logs begins, if that has only one block. */
function lastRecordIn(log: Buffer): number {
  let last = 0
  for (let at = 0; at < log.length; at += 7 + log.readUInt16LE(at + 4)) last = at
  return last
}

t.test(
  'deletions that a power cut left partly zeroed are not taken for damage, though a newer log follows',
  async (t) => {
    const directory = join(temporaryDirectory(t), 'log')
    const store = await openLevelLogStore(directory)
    for (let index = 1; index <= 80; index++) {
      await write(store, { meta: someMeta, hardState: someHardState(1), entries: [someEntry({ index })] })
    }
    await write(store, { trimTo: asIndex(75) })
    // Closing waits for the deletions, which are written without a sync. A crash would leave the same files.
    await store.close()
    const older = basename(newest(directory, '.log'))
    const log = readFileSync(join(directory, older))
    const from = lastRecordIn(log)
    const zerosFrom = Math.ceil(from / 512) * 512
    t.ok(zerosFrom < log.length, `the deletions cross the border of a sector: ${from} to ${log.length}`)
    // LevelDB has closed that file without a sync, and has begun the next one.
    writeFileSync(join(directory, '000099.log'), '')
    const torn = copyOf(directory, 'torn')
    overwrite(join(torn, older), (bytes) => bytes.fill(0, zerosFrom))
    for (const start of ['first', 'second', 'third']) {
      const reopened = await openLevelLogStore(torn)
      t.match(reopened.stored, { start: { index: 75 }, lastIndex: 80 }, `${start} start`)
      await reopened.close()
    }
    const flipped = copyOf(directory, 'flipped')
    flip(join(flipped, older), from - 100, 3)
    await t.rejects(openLevelLogStore(flipped), DamagedError, 'a flipped bit before them still is')
  },
)

t.test(
  'a last write to the MANIFEST that a power cut left partly zeroed was never acted on, and is dropped',
  async (t) => {
    const directory = join(temporaryDirectory(t), 'log')
    const store = await openLevelLogStore(directory, { writeBufferBytes: 64 * 1024 })
    await fillLog(store, { from: 1, to: 60 })
    await store.close()
    const name = readFileSync(join(directory, 'CURRENT'), 'utf8').trim()
    const manifest = readFileSync(join(directory, name))
    // A header that announces 900 bytes, and data up to the end of a sector.
    const written = Buffer.alloc(907)
    written.writeUInt16LE(900, 4)
    written.writeUInt8(1, 6)
    written.fill('x', 7, 512 - (manifest.length % 512))
    const torn = copyOf(directory, 'torn')
    writeFileSync(join(torn, name), Buffer.concat([manifest, written]))
    for (const start of ['first', 'second', 'third']) {
      const reopened = await openLevelLogStore(torn)
      t.match(reopened.stored, { lastIndex: 60 }, `${start} start`)
      await reopened.close()
    }
    const damaged = copyOf(directory, 'damaged')
    writeFileSync(join(damaged, name), Buffer.concat([manifest, written]))
    flip(join(damaged, name), manifest.length - 20, 3)
    await t.rejects(openLevelLogStore(damaged), DamagedError, 'a flipped bit before it is damage')
  },
)

t.test('a table or log that cannot be read is damage, and does not end the process', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory, { writeBufferBytes: 64 * 1024 })
  await fillLog(store, { from: 1, to: 100 })
  await store.close()
  for (const ending of ['.ldb', '.log']) {
    const copy = copyOf(directory, ending.slice(1))
    const path = newest(copy, ending)
    rmSync(path)
    // Reading it from the start gives EIO, as a bad sector does.
    symlinkSync('/proc/self/mem', path)
    await t.rejects(openLevelLogStore(copy), { name: 'DamagedError', message: /cannot be read/ }, ending)
  }
})
