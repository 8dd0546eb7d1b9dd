// Tests how a node classifies its disk at startup, from the log and the bootstrap file (DESIGN 6, Identity).
import { join } from 'node:path'
import t from 'tap'
import { asClusterTime, asDiskId, asIndex, asNodeId, asTerm } from '../../../src/base/ids.ts'
import { BootstrapFile, type BootstrapStore } from '../../../src/storage/bootstrap-store.ts'
import type { BootstrapRecord } from '../../../src/codec/bootstrap-record.ts'
import { checkDisk } from '../../../src/storage/startup-checks.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import type { LogMeta, LogStore, StoredLog } from '../../../src/storage/log-store.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { someBootstrapRecord, someHardState, someMeta, store, write } from './builders.ts'
import { copyOf } from './corrupt-files.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const bootstrappedMeta: LogMeta = { ...someMeta, bootstrapped: true }

/** The expected classification after zero, one, two and all three bootstrap writes. */
const legalStarts = [
  { kind: 'empty' },
  { kind: 'founding', meta: someMeta, record: null },
  { kind: 'founding', meta: someMeta, record: someBootstrapRecord },
  { kind: 'founded', meta: bootstrappedMeta, record: someBootstrapRecord },
] as const

function bootstrapWrites(log: LogStore, founding: BootstrapStore): (() => Promise<void>)[] {
  return [
    () => write(log, { meta: someMeta, hardState: someHardState(0) }),
    () => store(founding, someBootstrapRecord),
    () => write(log, { meta: bootstrappedMeta }),
  ]
}

t.test('H32 a process that is killed after any bootstrap write resumes from there on restart', async (t) => {
  for (const [done, expected] of legalStarts.entries()) {
    const directory = join(temporaryDirectory(t), 'n1')
    const log = await openLevelLogStore(join(directory, 'log'))
    const founding = new BootstrapFile(join(directory, 'founding'))
    for (const next of bootstrapWrites(log, founding).slice(0, done)) await next()
    const killed = copyOf(directory, 'killed')
    await log.close()

    const found = await openLevelLogStore(join(killed, 'log'))
    t.same(checkDisk(killed, found.stored, new BootstrapFile(join(killed, 'founding')).read()), expected)
    await found.close()
  }
})

t.test(
  'H32 a power cut during any bootstrap write leaves a valid disk, whether or not that write survives',
  async (t) => {
    const seen = new Set<string>()
    for (let inFlight = 0; inFlight < 3; inFlight++) {
      for (const chance of [0, 0.99]) {
        const scheduled: (() => void)[] = []
        const disk = new MemoryDisk({ schedule: (_, run) => scheduled.push(run), random: () => chance })
        const writes = bootstrapWrites(disk.openLog(), disk.openBootstrap())
        for (const [step, next] of writes.slice(0, inFlight + 1).entries()) {
          const writing = next()
          if (step === inFlight) break
          scheduled.shift()?.()
          await writing
        }
        disk.crash()
        const start = checkDisk('disk', disk.openLog().stored, disk.openBootstrap().read())
        t.same(start, legalStarts[chance === 0 ? inFlight : inFlight + 1])
        seen.add(JSON.stringify(start))
      }
    }
    t.equal(seen.size, 4, 'every legal start occurred')
  },
)

t.test(
  'H27 a disk that no bootstrap could have produced is damaged, above all a bootstrap file with an empty log',
  async (t) => {
    const damages: readonly (readonly [
      RegExp,
      { meta: LogMeta | null; term: number; entries: number; record: BootstrapRecord | null },
    ])[] = [
      [/the log is empty/, { meta: null, term: 0, entries: 0, record: someBootstrapRecord }],
      [/bootstrap file is missing/, { meta: someMeta, term: 0, entries: 2, record: null }],
      [/bootstrap file is missing/, { meta: someMeta, term: 1, entries: 0, record: null }],
      [/bootstrap file is missing/, { meta: bootstrappedMeta, term: 0, entries: 0, record: null }],
      [/not bootstrapped/, { meta: someMeta, term: 1, entries: 0, record: someBootstrapRecord }],
      [/not bootstrapped/, { meta: someMeta, term: 0, entries: 2, record: someBootstrapRecord }],
      [
        /belongs to another disk/,
        { meta: { ...bootstrappedMeta, node: asNodeId('n9') }, term: 1, entries: 1, record: someBootstrapRecord },
      ],
      [
        /belongs to another disk/,
        {
          meta: { ...someMeta, diskId: asDiskId('a'.repeat(32)) },
          term: 0,
          entries: 0,
          record: someBootstrapRecord,
        },
      ],
    ]
    for (const [message, { meta, term, entries, record }] of damages) {
      const stored = storedLog({ meta, term, entries })
      t.throws(
        () => checkDisk('n1', stored, record),
        { name: 'DamagedError', message },
        JSON.stringify({ meta, term, entries }),
      )
    }
  },
)

t.test('a disk with a term, entries and a bootstrap record starts as bootstrapped', async (t) => {
  const start = checkDisk('n1', storedLog({ meta: bootstrappedMeta, term: 7, entries: 100 }), someBootstrapRecord)
  t.same(start, { kind: 'founded', meta: bootstrappedMeta, record: someBootstrapRecord })
})

function storedLog({ meta, term, entries }: { meta: LogMeta | null; term: number; entries: number }): StoredLog {
  return {
    meta,
    hardState: someHardState(term),
    firstIndex: asIndex(1),
    lastIndex: asIndex(entries),
    lastTime: asClusterTime(0),
    start: { index: asIndex(0), term: asTerm(0), time: asClusterTime(0) },
    spans: [],
    notes: [],
    installing: null,
    peers: [],
  }
}

t.test('H28 a replacement disk need not be in the bootstrap record, and resumes an interrupted start', async (t) => {
  const diskId = asDiskId('a'.repeat(32))
  const joining = { ...someMeta, diskId, voterSince: null }
  t.equal(checkDisk('n1', storedLog({ meta: joining, term: 0, entries: 0 }), null).kind, 'founding')
  t.equal(checkDisk('n1', storedLog({ meta: joining, term: 0, entries: 0 }), someBootstrapRecord).kind, 'founding')
  for (const voterSince of [null, asIndex(0), asIndex(7)]) {
    const meta = { ...bootstrappedMeta, diskId, voterSince }
    t.equal(checkDisk('n1', storedLog({ meta, term: 3, entries: 2 }), someBootstrapRecord).kind, 'founded')
  }
})
