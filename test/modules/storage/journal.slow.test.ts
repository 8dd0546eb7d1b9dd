// The log store with its journal, on real files: crashes, also during recovery, damage, and failing or slow transfers.
import { existsSync, linkSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { asClusterVersion, asDiskId, asIndex } from '../../../src/base/ids.ts'
import { readJournal } from '../../../src/storage/journal-file.ts'
import { journalSince } from '../../../src/storage/journal-format.ts'
import type { Database } from '../../../src/storage/level-directory.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { decodeHardState, indexOfValue } from '../../../src/storage/log-record.ts'
import type { LogBatch, LogStore } from '../../../src/storage/log-store.ts'
import { readSingletonRecords } from '../../../src/storage/verify-log.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { createRandom, type Random } from '../../support/random.ts'
import { runCount } from '../../support/run-count.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import {
  chainAt,
  comparable,
  read,
  readWhole,
  someEntry,
  someHardState,
  someMeta,
  somePeer,
  write,
} from './builders.ts'
import { copyOf, flip, newest, overwrite } from './corrupt-files.ts'
import { DelayedWrites, interceptLevel } from './delayed-writes.ts'
import {
  append,
  changedSectors,
  closeWithoutDraining,
  firstBatch,
  journaledLog,
  subsetsOf,
  torn,
} from './journal-builders.ts'

const journalIn = (directory: string): string => join(directory, 'journal')

/** Opens and closes a log, and returns its last index or the code of its error. */
async function lastIndexOf(directory: string): Promise<number | string> {
  try {
    const store = await openLevelLogStore(directory)
    await store.close()
    return store.stored.lastIndex
  } catch (error) {
    return error instanceof Error && 'code' in error ? String(error.code) : String(error)
  }
}

function crashedWith(directory: string, journal: Buffer): string {
  const copy = copyOf(directory, 'crashed')
  writeFileSync(journalIn(copy), journal)
  return copy
}

async function fileHandles(): Promise<FileHandle> {
  await using handle = await open(import.meta.filename)
  return Object.getPrototypeOf(handle)
}

t.test(
  'a log gets its journal with the version upgrade, and until then has the files of earlier releases',
  async (t) => {
    const directory = join(temporaryDirectory(t), 'log')
    const store = await openLevelLogStore(directory)
    const files = (at: string) => [
      existsSync(journalIn(at)),
      /"version": ?(\d)/.exec(readFileSync(join(at, 'witness'), 'utf8'))?.[1],
    ]
    await write(store, firstBatch(asClusterVersion(journalSince - 1)))
    await append(store, { from: 2, to: 3 })
    const crashed = copyOf(directory, 'crashed')
    t.equal(await lastIndexOf(crashed), 3)
    t.same([files(directory), files(crashed)].flat(), [false, '2', false, '2'])

    const handles = await fileHandles()
    const { sync } = handles
    const crashes: string[] = []
    const { restore } = t.capture(handles, 'sync', function (this: FileHandle) {
      crashes.push(copyOf(directory, `sync-${crashes.length}`))
      return sync.call(this)
    })
    await write(store, {
      entries: [{ ...someEntry({ index: 4 }), note: { kind: 'versionRaised', version: journalSince } }],
    })
    restore()
    t.same(files(directory), [true, '3'])
    await store.close()
    t.ok(crashes.length >= 4, 'the journal, the counter file, and the directory after each')
    for (const copy of crashes) {
      // At the first sync, the new file is not durable yet.
      const name = readdirSync(copy).find((file) => file.startsWith('journal')) ?? ''
      if (copy === crashes[0]) overwrite(join(copy, name), (bytes) => bytes.fill(0, 5000))
      t.same([await lastIndexOf(copy), ...files(copy)], [4, true, '3'], 'after a crash during the upgrade')
    }
  },
)

t.test('a crashed journal', async (t) => {
  // The last write replaces a record of the first round.
  const { directory: live, store } = await journaledLog(t, 298)
  const twoBefore = readFileSync(journalIn(live))
  await append(store, { from: 299, to: 299 })
  const before = readFileSync(journalIn(live))
  await append(store, { from: 300, to: 300, bytes: 1300 })
  const after = readFileSync(journalIn(live))
  const witness = readFileSync(join(live, 'witness'))
  await closeWithoutDraining(t, store)
  const directory = copyOf(live, 'open')
  writeFileSync(join(directory, 'witness'), witness)
  const sectors = changedSectors(before, after)
  const [start = 0] = sectors
  const [earlier = 0] = changedSectors(twoBefore, before)

  await t.test('S3 opens with any subset of the sectors of its last write', async (t) => {
    const subsets = subsetsOf(sectors)
    // The first eight subsets are all those of the three sectors with data.
    for (const subset of subsets.slice(0, runCount(subsets.length))) {
      const isWhole = sectors.slice(0, 3).every((at) => subset.includes(at))
      t.equal(await lastIndexOf(crashedWith(directory, torn({ before, after }, subset))), isWhole ? 300 : 299)
    }
  })

  await t.test('S3 keeps its batches through a second power cut at any step of the recovery', async (t) => {
    const handles = await fileHandles()
    const { sync } = handles
    for (const written of [sectors, sectors.slice(1)]) {
      await t.test(`${written.length} sectors`, async (t) => {
        const journal = torn({ before, after }, written)
        const crashed = crashedWith(directory, journal)
        const crashes: string[] = []
        const crash = (): number => crashes.push(copyOf(crashed, `again-${crashes.length}`))
        let isRecovering = true
        await interceptLevel(t, (write, isSynced) => {
          if (!isRecovering) return write()
          t.ok(isSynced && readFileSync(journalIn(crashed)).equals(journal), 'LevelDB syncs before the replacement')
          crash()
          return write()
        })
        const { restore } = t.capture(handles, 'sync', function (this: FileHandle) {
          crash()
          return sync.call(this)
        })
        const last = await lastIndexOf(crashed)
        restore()
        isRecovering = false
        t.equal(last, written === sectors ? 300 : 299)
        for (const again of crashes) {
          const unsynced = `${journalIn(again)}.new`
          if (existsSync(unsynced)) overwrite(unsynced, (bytes) => bytes.fill(0, 5000))
          t.equal(await lastIndexOf(again), last)
        }
        t.ok(crashes.length >= 5)
      })
    }
  })

  await t.test('is damaged, at every start, after', async (t) => {
    const edited = (change: (bytes: Buffer) => unknown): Buffer => {
      const bytes = Buffer.from(after)
      change(bytes)
      return bytes
    }
    const flipped = (at: number): Buffer => edited((bytes) => bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at))
    const faults: Record<string, Buffer | null> = {
      'a flipped bit in the header of the last write': flipped(start + 6),
      'a flipped bit in its data': flipped(start + 700),
      'a flipped bit in the header of the write before': flipped(earlier + 6),
      'a zeroed sector': edited((bytes) => bytes.fill(0, start + 512, start + 1024)),
      'a zeroed tail': edited((bytes) => bytes.fill(0, start)),
      'a misplaced sector': edited((bytes) => after.copy(bytes, start, earlier, earlier + 512)),
      'the loss of the write before the last': edited((bytes) => twoBefore.copy(bytes, earlier, earlier, start)),
      'a truncation': after.subarray(0, start),
      'a deletion': null,
    }
    for (const [fault, journal] of Object.entries(faults)) {
      const crashed = crashedWith(directory, journal ?? after)
      if (journal === null) rmSync(journalIn(crashed))
      t.same([await lastIndexOf(crashed), await lastIndexOf(crashed)], ['damaged', 'damaged'], fault)
    }
    t.equal(await lastIndexOf(crashedWith(live, before)), 'damaged', 'the loss of the last write before a clean stop')
    const truncated = crashedWith(directory, after)
    writeFileSync(newest(truncated, '.log'), '')
    t.equal(await lastIndexOf(truncated), 'damaged', 'the loss of the batches that LevelDB had')
  })
})

t.test('a copy of a closed log has every entry, even if it kept the journal of an earlier pass', async (t) => {
  // Entry 129 starts a transfer, which is still in flight when the store closes.
  for (const last of [6, 129, 300]) {
    const { directory, store } = await journaledLog(t, 3)
    const firstPass = readFileSync(journalIn(directory))
    await append(store, { from: 4, to: last })
    await store.close()
    t.equal(await lastIndexOf(crashedWith(directory, firstPass)), last)
  }
})

t.test('a full disk while closing is reported and loses nothing, and an incomplete copy is noticed', async (t) => {
  const { directory, store } = await journaledLog(t, 3)
  const firstPass = readFileSync(journalIn(directory))
  await append(store, { from: 4, to: 6 })
  let writes = 0
  await interceptLevel(t, (write) => (++writes === 1 ? Promise.reject(new Error('IO error: no space')) : write()))
  await t.rejects(store.close(), /no space/)
  await t.rejects(openLevelLogStore(crashedWith(directory, firstPass)), /copy it again.*Otherwise.*move it away/)
  t.equal(await lastIndexOf(directory), 6)
})

t.test('B120 a transfer that fails while the store closes is reported, and is the last write', async (t) => {
  const { directory, store } = await journaledLog(t, 128)
  let writes = 0
  await interceptLevel(t, (write) => (++writes === 1 ? Promise.reject(new Error('IO error: no space')) : write()))
  await append(store, { from: 129, to: 129 })
  await t.rejects(store.close(), /no space/)
  t.equal(writes, 1)
  t.equal(await lastIndexOf(directory), 129)
})

t.test('S3 two torn attempts at one batch do not combine', async (t) => {
  const { directory: live, store } = await journaledLog(t, 1)
  await store.close()
  let directory = live
  for (const [letter, half] of [
    ['a', 0],
    ['b', 1],
  ] as const) {
    const reopened = await openLevelLogStore(directory)
    const before = readFileSync(journalIn(directory))
    await write(reopened, { entries: [someEntry({ index: 2, payload: letter.repeat(700) })] })
    const after = readFileSync(journalIn(directory))
    directory = crashedWith(directory, torn({ before, after }, [half * 512]))
    await reopened.close()
  }
  t.equal(await lastIndexOf(directory), 1)
})

t.test('S3 opening a copy that was made with hard links leaves the original its batches', async (t) => {
  const { directory: live, store } = await journaledLog(t, 5)
  const crashed = copyOf(live, 'crashed')
  await store.close()
  const linked = join(temporaryDirectory(t), 'log')
  mkdirSync(linked)
  for (const name of readdirSync(crashed)) linkSync(join(crashed, name), join(linked, name))
  t.same([await lastIndexOf(linked), await lastIndexOf(crashed)], [5, 5])
})

t.test('S3 the journal of another member is damage, and does not reach LevelDB', async (t) => {
  const { directory: live, store } = await journaledLog(t, 3)
  const crashed = copyOf(live, 'open')
  await store.close()
  const other = join(temporaryDirectory(t), 'log')
  const member = await openLevelLogStore(other)
  await write(member, { ...firstBatch(), meta: { ...someMeta, diskId: asDiskId('2'.repeat(32)) } })
  const behind = readFileSync(journalIn(other))
  await append(member, { from: 2, to: 5 })
  await member.close()
  for (const journal of [behind, readFileSync(journalIn(other))]) {
    const mixed = crashedWith(crashed, journal)
    t.equal(await lastIndexOf(mixed), 'damaged')
    writeFileSync(journalIn(mixed), readFileSync(journalIn(crashed)))
    t.equal(await lastIndexOf(mixed), 3, 'with its own journal again')
  }
})

t.test('a counter file from before the journal does not hide its batches', async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  const witness = readFileSync(join(directory, 'witness'))
  await write(store, firstBatch())
  await append(store, { from: 2, to: 5 })
  await closeWithoutDraining(t, store)
  writeFileSync(join(directory, 'witness'), witness)
  const damaged = copyOf(directory, 'damaged')
  flip(journalIn(damaged), 100, 1)
  t.same([await lastIndexOf(directory), await lastIndexOf(damaged)], [5, 'damaged'])
})

t.test('appends do not wait for a transfer to LevelDB until the journal is full, and overwrite nothing', async (t) => {
  const { directory, store } = await journaledLog(t, 1)
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>()
  const transfers: boolean[] = []
  await interceptLevel(t, (write, isSynced) => (transfers.push(isSynced) === 1 ? resumed.then(write) : write()))
  await append(store, { from: 2, to: 257 })
  const overflow = append(store, { from: 258, to: 258 })
  t.equal((await read(store, { from: 1, to: 257 })).length, 257)
  t.same(transfers, [true])
  t.equal(await lastIndexOf(copyOf(directory, 'crashed')), 257)
  resume()
  await overflow
  t.equal(await lastIndexOf(copyOf(directory, 'crashed')), 258)
  await store.close()
})

t.test('a transfer frees only the space of the batches that it took', async (t) => {
  const { directory, store } = await journaledLog(t, 1)
  const resumes: (() => void)[] = []
  const transfers: Promise<void>[] = []
  await interceptLevel(t, (write) => {
    if (transfers.length === 2) return write()
    const transfer = new Promise<void>((resolve) => resumes.push(resolve)).then(write)
    transfers.push(transfer)
    return transfer
  })
  // The first transfer takes 128 batches. The journal has 127 more when it ends, so the second begins almost at once.
  await append(store, { from: 2, to: 256 })
  resumes[0]?.()
  await transfers[0]
  await append(store, { from: 257, to: 370 })
  t.equal(transfers.length, 2)
  t.equal((await read(store, { from: 1, to: 370 })).length, 370)
  resumes[1]?.()
  await store.close()
  t.equal(await lastIndexOf(directory), 370)
})

t.test(
  'B120 after a failed transfer every write fails, and after a restart all confirmed entries are there',
  async (t) => {
    for (const next of [{ entries: [someEntry({ index: 130 })] }, { hardState: someHardState(2) }]) {
      await t.test(Object.keys(next).join(), async (t) => {
        const { directory, store } = await journaledLog(t, 128)
        let fail = (): void => {}
        const failed = new Promise<void>((_, reject) => (fail = () => reject(new Error('IO error: no space'))))
        let writes = 0
        await interceptLevel(t, (write) => (++writes === 1 ? failed : write()))
        await append(store, { from: 129, to: 129 })
        const waiting = 'hardState' in next ? write(store, next) : null
        fail()
        await t.rejects(waiting ?? append(store, { from: 130, to: 250 }), /no space/)
        await t.rejects(write(store, { hardState: someHardState(3) }), /no space/)
        t.equal(writes, 1)
        await store.close()
        t.ok(Number(await lastIndexOf(directory)) >= 129)
      })
    }
  },
)

t.test('B121 a write to the journal that fails or is cut short is not confirmed, and ends all writing', async (t) => {
  const handles = await fileHandles()
  for (const result of [
    () => Promise.reject(new Error('IO error: EIO')),
    () => Promise.resolve({ bytesWritten: 512, buffer: '' }),
  ]) {
    const { directory, store } = await journaledLog(t, 3)
    const { restore } = t.capture(handles, 'write', result as FileHandle['write'])
    await t.rejects(append(store, { from: 4, to: 4 }), /IO error/)
    restore()
    await t.rejects(append(store, { from: 5, to: 5 }), /IO error/)
    await store.close()
    t.equal(await lastIndexOf(directory), 3)
  }
})

interface BatchMix {
  /** The share of the batches that are no appends. They empty the journal, so it wraps around only if they are rare. */
  readonly otherShare: number
  readonly entryBytesMax: readonly number[]
}

/** A batch that may follow the log in `model`. Most are appends, and a few are too large for the journal. */
function randomBatch(model: MemoryDisk, random: Random, { otherShare, entryBytesMax }: BatchMix): Partial<LogBatch> {
  const { firstIndex, lastIndex, hardState } = model.durable()
  const kind =
    lastIndex > firstIndex && random.chance(otherShare) ? random.pick(['vote', 'truncate', 'trim']) : 'append'
  const cut = asIndex(random.whole(Math.max(firstIndex, lastIndex - 20), Math.max(firstIndex, lastIndex)))
  const term = hardState.currentTerm + Number(kind === 'vote' || kind === 'truncate')
  const from = kind === 'truncate' ? cut : lastIndex + 1
  const entries = Array.from({ length: random.whole(1, 3) }, (_, offset) => {
    const bytes = random.chance(otherShare / 3) ? 70_000 : random.whole(0, random.pick(entryBytesMax))
    return someEntry({ index: from + offset, term, payload: `${random.next()}`.padEnd(bytes, 'x') })
  })
  return {
    entries,
    hardState: term > hardState.currentTerm ? someHardState(term, 'n2') : null,
    truncateFrom: kind === 'truncate' ? cut : null,
    trimTo: kind === 'trim' ? cut : null,
    peers: random.chance(0.3) ? [{ ...somePeer, ackIndex: lastIndex }] : null,
  }
}

async function answersOf(store: LogStore, range: { from: number; to: number; bytesMax: number }): Promise<string> {
  const [entries, chain] = await Promise.all([read(store, range), chainAt(store, range.to)])
  return JSON.stringify([entries.map(comparable), chain])
}

/** The last index that a recovery would find after a power cut now, or null if it would not need the journal. Throws if it would fail. */
async function lastJournaledIndex(directory: string, database: Database): Promise<number | null> {
  const { hardState } = await readSingletonRecords(directory, database)
  const stored = hardState === null ? 0 : decodeHardState(directory, hardState).batches
  const batches = await readJournal(journalIn(directory), someMeta.diskId, stored)
  const last = batches.at(-1)?.at(-1)
  return last === undefined ? null : indexOfValue(last)
}

t.test('S3 with random batches, reads and crashes, the store has what the memory disk has', async (t) => {
  const seed = process.env['PROPERTY_SEED'] ?? 'journal'
  const random = createRandom(seed)
  const model = new MemoryDisk({ schedule: (_, run) => void setImmediate(run), random: () => 0 })
  const directory = join(temporaryDirectory(t), 'log')
  let store = await openLevelLogStore(directory)
  let expected = model.openLog()
  await Promise.all([write(store, firstBatch()), write(expected, firstBatch())])
  const writes = await DelayedWrites.install(t, random.fork('delays'))
  // Only a few writes meet a real power cut, but the files must be ready for one at each of them.
  writes.beforeLevelWrite = async (database) => {
    const found = await lastJournaledIndex(directory, database)
    if (found !== null) t.ok(found >= model.durable().lastIndex, 'the journal has every confirmed entry')
  }
  for (let round = 0; round < runCount(25); round++) {
    const mix = { otherShare: random.pick([0, 0, 0.03]), entryBytesMax: random.pick([[500, 500, 12_000], [12_000]]) }
    const isCrash = random.chance(0.7)
    writes.mayLosePower = isCrash
    let wrongReads = 0
    for (let count = random.whole(1, 300); count > 0; count--) {
      const batch = randomBatch(model, random, mix)
      try {
        await writes.during(() => write(store, batch))
      } catch (error) {
        if (writes.hasPower) throw error
        break
      }
      await write(expected, batch)
      const { firstIndex, lastIndex } = model.durable()
      const from = random.whole(Math.max(firstIndex, lastIndex - random.pick([5, 200])), lastIndex)
      const range = { from, to: random.whole(from, lastIndex), bytesMax: random.pick([0, 5000, 40_000]) }
      if ((await answersOf(store, range)) !== (await answersOf(expected, range))) wrongReads++
    }
    // Without draining, closing changes only the counter file, so its earlier content makes the stop a crash.
    const witness = readFileSync(join(directory, 'witness'))
    await Promise.all([
      writes.during(() => (isCrash ? closeWithoutDraining(t, store) : store.close())),
      expected.close(),
    ])
    writes.mayLosePower = false
    writes.hasPower = true
    if (isCrash) writeFileSync(join(directory, 'witness'), witness)
    store = await writes.during(() => openLevelLogStore(directory))
    expected = model.openLog()
    const found = await readWhole(store)
    const wanted = await readWhole(expected)
    t.same([wrongReads, found.stored], [0, wanted.stored], `seed ${seed}, round ${round}`)
    t.ok(JSON.stringify(found.entries) === JSON.stringify(wanted.entries))
  }
  await writes.during(() => store.close())
})
