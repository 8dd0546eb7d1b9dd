import t from 'tap'
import { hashRecord, expiredKeyRanges } from '../../../src/codec/record.ts'
import { asClusterTime, asDiskId, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { DiskWriter } from '../../../src/node/core/disk-writer.ts'
import { loadFromDisk } from '../../../src/node/startup.ts'
import type { LoadedReplica } from '../../../src/node/startup.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import { DamagedError } from '../../../src/storage/log-store.ts'
import type { InstallMarker, LogBatch } from '../../../src/storage/log-store.ts'
import { DamagedStateError } from '../../../src/storage/state-store.ts'
import type { Checkpoint } from '../../../src/codec/checkpoint.ts'
import { ManualHost } from '../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { firstDiskOf, bootstrappedWith } from '../../support/raft/bootstrap.ts'
import { checkpointOf, lockTable, recordsOf, textOf } from './lock-tables.ts'

const self = asNodeId('n1')
const n2 = asNodeId('n2')
const members: readonly NodeId[] = [self, n2]
const meta = {
  node: self,
  diskId: firstDiskOf(self),
  epoch: asProcessEpoch(1),
  bootstrapped: true,
  voterSince: asIndex(0),
}
const table = lockTable(5)
const records = recordsOf(table)
const secondDisk = asDiskId('n2.2')

/** Terms 1, 2 and 3 begin at entries 1, 41 and 71. */
function entry(index: number): Entry {
  const term = asTerm(index <= 40 ? 1 : index <= 70 ? 2 : 3)
  const plain = { index: asIndex(index), term, time: asClusterTime(index), payload: new Uint8Array(0) }
  return index % 20 === 0 ? { ...plain, note: { kind: 'checkpoint' } } : plain
}

/** Prepares a disk as an earlier process would have left it, and starts the next process on it. */
class Harness {
  readonly disk: MemoryDisk
  readonly host = new ManualHost()
  #pending: (() => void)[] = []

  constructor() {
    const rules = { hashRecord, expiredKeyRanges }
    this.disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0, rules })
  }

  settle(): void {
    do {
      for (const run of this.#pending.splice(0)) run()
      this.host.settle()
    } while (this.#pending.length > 0)
  }

  /** Writes the log up to `last`. */
  writeLog(last: number, more: Partial<LogBatch> = {}): void {
    const entries = Array.from({ length: last }, (_, position) => entry(position + 1))
    const hardState = { currentTerm: asTerm(3), votedFor: null }
    this.change({ hardState, entries, ...more })
  }

  change(batch: Partial<LogBatch>): void {
    const nothing = { hardState: null, truncateFrom: null, entries: [], trimTo: null, installed: null, peers: null }
    const log = this.disk.openLog()
    log.write({ meta, ...nothing, ...batch }, failLoudly)
    this.settle()
    void log.close()
  }

  /** Writes a checkpoint at `index`, with the hash of the log at `chainAt`. */
  writeCheckpoint(index: number, chainAt = index): Checkpoint {
    const log = this.disk.openLog()
    let chain = ''
    log.chainAt(asIndex(chainAt), (_, found) => {
      chain = found
    })
    this.settle()
    void log.close()
    const checkpoint = this.#checkpoint(index, chain)
    const state = this.disk.openState()
    const writer = state.begin()
    for (const record of records) writer.put(record)
    writer.commit(checkpoint, failLoudly)
    this.settle()
    void state.close()
    return checkpoint
  }

  /** Stores a complete snapshot at `index` whose install is unfinished. `isFlipped` makes it the current state. */
  receive(index: number, { isFlipped = true, term = entry(index).term } = {}): InstallMarker {
    const state = this.disk.openState()
    const generation = state.nextGeneration
    // If the log has this entry, the hash is the same, because the snapshot comes from the same history.
    const chain = this.#chainOf(index) ?? 'c'.repeat(32)
    const mark = { index: asIndex(index), term, time: asClusterTime(index), chain, generation }
    this.change({ installing: mark })
    const install = state.install(generation)
    install.put(records, failLoudly)
    this.settle()
    install.finish({ ...this.#checkpoint(index, chain), term }, failLoudly)
    this.settle()
    if (isFlipped) install.flip(failLoudly)
    this.settle()
    void state.close()
    return mark
  }

  begin(isStopped = () => false): { readonly error: Error | null; readonly loaded: LoadedReplica | null } | null {
    const store = this.disk.openLog()
    const state = this.disk.openState()
    const disk = new DiskWriter(store, { durable: () => {}, failed: (error) => failLoudly(error) }, () => 0)
    const newLock = () => createState(defaultLimits)
    let result: { readonly error: Error | null; readonly loaded: LoadedReplica | null } | null = null
    const { host } = this
    const initialMembers = bootstrappedWith(members)
    const diskId = firstDiskOf(self)
    const disks = { store, stored: store.stored, state, disk }
    loadFromDisk(
      { self, diskId, host, ...disks, limits: defaultLimits, newLock, initialMembers, isStopped },
      (error, loaded) => {
        result = { error, loaded }
      },
    )
    this.settle()
    void store.close()
    void state.close()
    return result
  }

  loaded(): LoadedReplica {
    const { error, loaded } = this.begin() ?? {}
    if (error !== null && error !== undefined) throw error
    if (loaded === null || loaded === undefined) throw new Error('the node has not started')
    return loaded
  }

  #checkpoint(index: number, chain: string): Checkpoint {
    const { term, time } = entry(index)
    return checkpointOf(records, {
      index: asIndex(index),
      term,
      time,
      chain,
      configuration: bootstrappedWith(members, { n2: secondDisk }),
    })
  }

  #chainOf(index: number): string | null {
    const log = this.disk.openLog()
    let chain: string | null = null
    if (index <= log.stored.lastIndex && index >= log.stored.start.index) {
      log.chainAt(asIndex(index), (_, found) => {
        chain = found
      })
    }
    this.settle()
    void log.close()
    return chain
  }
}

function failLoudly(error: Error | null): void {
  if (error !== null) throw error
}

t.test('without a checkpoint, the whole log has to be applied to a new lock table', async (t) => {
  const harness = new Harness()
  harness.writeLog(50)
  const loaded = harness.loaded()
  t.match(loaded, { applied: 0, hasState: true, log: { start: { index: 0 }, lastIndex: 50 } })
  t.equal(textOf(loaded.table), textOf(createState(defaultLimits)))
  t.same(loaded.configuration, bootstrappedWith(members))
})

t.test('with a checkpoint, its state is loaded, and only later entries have to be applied', async (t) => {
  const harness = new Harness()
  harness.writeLog(50)
  const { digest } = harness.writeCheckpoint(40)
  const loaded = harness.loaded()
  t.match(loaded, {
    applied: 40,
    hasState: true,
    digestBuilder: { digest, records: records.length },
    log: { lastIndex: 50 },
  })
  t.equal(textOf(loaded.table), textOf(table))
  t.same(
    loaded.configuration.map(({ id, diskId }) => [id, diskId]),
    [
      [self, firstDiskOf(self)],
      [n2, secondDisk],
    ],
    'the current disks are those of the checkpoint',
  )
})

t.test('a checkpoint that belongs to another log marks the whole disk as corrupt', async (t) => {
  const harness = new Harness()
  harness.writeLog(50)
  harness.writeCheckpoint(40, 39)
  const { error } = harness.begin() ?? {}
  t.type(error, DamagedError)
})

t.test('H30 if the checkpoint is ahead of the log, the log has lost entries', async (t) => {
  const harness = new Harness()
  harness.writeLog(30)
  harness.change({ entries: Array.from({ length: 20 }, (_, position) => entry(31 + position)) })
  harness.writeCheckpoint(50)
  harness.disk.loseTail('log', 1)
  const { error, loaded } = harness.begin() ?? {}
  t.type(error, DamagedError)
  t.notOk(error instanceof DamagedStateError, 'wiping the state alone would hide it')
  t.equal(loaded, null)
})

t.test('a node with a trimmed log and no state can start, and waits for a snapshot', async (t) => {
  const harness = new Harness()
  harness.writeLog(50)
  harness.writeCheckpoint(40)
  harness.change({ trimTo: asIndex(30) })
  harness.disk.wipeState()
  const loaded = harness.loaded()
  t.match(loaded, { applied: 30, hasState: false, log: { start: { index: 30 }, lastIndex: 50 } })
  t.same(
    loaded.configuration.map(({ id }) => id),
    [self],
    'H28 it also does not know which disks were replaced, so it counts nobody else',
  )
})

t.test('a corrupt record marks only the state as corrupt', async (t) => {
  const harness = new Harness()
  harness.writeLog(50)
  harness.writeCheckpoint(40)
  harness.disk.flipBit({ kind: 'record', place: 2 })
  t.type(harness.begin()?.error, DamagedStateError)
})

t.test(
  'an install that was interrupted after the flip is finished, and entries that follow the snapshot are kept',
  async (t) => {
    for (const [last, index] of [
      [90, 50],
      [50, 50],
      [90, 41],
      [90, 70],
    ] as const) {
      const harness = new Harness()
      harness.writeLog(last)
      harness.receive(index)
      const { log, applied, hasState, table: loadedTable } = harness.loaded()
      t.equal(textOf(loadedTable), textOf(table))
      t.same([applied, hasState], [index, true])
      // The Raft core gets the same log that the next start will find.
      const { start, lastIndex, lastTime, spans, notes, installing } = harness.disk.openLog().stored
      t.same({ ...log }, { start, lastIndex, lastTime, spans, notes }, `${last} entries, a snapshot at ${index}`)
      t.equal(installing, null)
      t.equal(lastIndex, last)
    }
  },
)

t.test('finishing an install drops the log if that does not have the last entry of the snapshot', async (t) => {
  const cases: readonly (readonly [number, Parameters<Harness['receive']>])[] = [
    [30, [50]],
    // The entry at that index has another term, so the entries after it may contradict the snapshot.
    [60, [50, { term: asTerm(3) }]],
  ]
  for (const [last, received] of cases) {
    const harness = new Harness()
    harness.writeLog(last)
    harness.receive(...received)
    const { log, applied } = harness.loaded()
    t.equal(applied, 50)
    t.match(log, { start: { index: 50 }, lastIndex: 50, spans: { length: 0 }, notes: { length: 0 } })
    const { start, lastIndex, lastTime, spans, notes } = harness.disk.openLog().stored
    t.same({ ...log }, { start, lastIndex, lastTime, spans, notes })
  }
})

t.test('an install that was interrupted before the flip is discarded, and everything is as before', async (t) => {
  const harness = new Harness()
  harness.writeLog(50)
  harness.writeCheckpoint(40)
  harness.receive(80, { isFlipped: false })
  t.match(harness.loaded(), { applied: 40, hasState: true, log: { start: { index: 0 }, lastIndex: 50 } })
  t.equal(harness.disk.openLog().stored.installing, null)

  const first = new Harness()
  first.writeLog(50)
  first.receive(80, { isFlipped: false })
  t.match(first.loaded(), { applied: 0, hasState: true }, 'even if there was no checkpoint')
})

t.test(
  'if the records of an install are damaged, the log is not touched, because it is all that is left',
  async (t) => {
    const harness = new Harness()
    harness.writeLog(50)
    const mark = harness.receive(80)
    harness.disk.flipBit({ kind: 'record', place: 0 })
    t.type(harness.begin()?.error, DamagedStateError)
    const log = harness.disk.openLog()
    t.match(log.stored, { start: { index: 0 }, lastIndex: 50, installing: mark })
    void log.close()
    // The node deletes the state and retries.
    harness.disk.wipeState()
    t.match(harness.loaded(), { applied: 0, hasState: true, log: { lastIndex: 50 } })
  },
)

t.test('if the node crashes while it finishes an install, the next start finishes it', async (t) => {
  const harness = new Harness()
  harness.writeLog(90)
  harness.receive(50)
  harness.disk.failNextWrite(new Error('no space'))
  t.throws(() => harness.begin(), /no space/)
  harness.disk.crash()
  t.match(harness.loaded(), { applied: 50, log: { start: { index: 50 }, lastIndex: 90 } })
})

t.test('a node that is stopped while it loads does not continue its start', async (t) => {
  for (const checks of [0, 1]) {
    const harness = new Harness()
    harness.writeLog(50)
    harness.writeCheckpoint(40)
    let left = checks
    t.equal(
      harness.begin(() => left-- <= 0),
      null,
    )
  }
})
