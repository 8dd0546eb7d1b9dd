import t from 'tap'
import { createDigestBuilder } from '../../../../src/codec/digest.ts'
import { hashRecord, expiredKeyRanges } from '../../../../src/codec/record.ts'
import { asClusterTime, asDiskId, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { replaceState } from '../../../../src/lockfsm/checkpoint/load.ts'
import { Checkpoints } from '../../../../src/node/checkpoints/checkpoints.ts'
import { StateLoader } from '../../../../src/node/checkpoints/state-loader.ts'
import type { LoadedState } from '../../../../src/node/checkpoints/state-loader.ts'
import type { LogStore } from '../../../../src/storage/log-store.ts'
import type { StateStore } from '../../../../src/storage/state-store.ts'
import type { RecordBytes } from '../../../../src/codec/record.ts'
import type { Checkpoint } from '../../../../src/codec/checkpoint.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { bootstrappedWith } from '../../../support/raft/bootstrap.ts'
import { checkpointOf, hold, lockTable, recordsOf, textOf } from '../lock-tables.ts'

const meta = {
  node: asNodeId('n1'),
  diskId: asDiskId('a'),
  epoch: asProcessEpoch(1),
  bootstrapped: true,
  voterSince: asIndex(0),
}
const configuration = bootstrappedWith([asNodeId('n1')])

/** Checkpoints of a lock table, on a disk that completes writes when the test says so. The log has 100 entries. */
class Harness {
  readonly host = new ManualHost()
  readonly made: Checkpoint[] = []
  readonly failed: string[] = []
  readonly table: LockState
  readonly disk: MemoryDisk
  readonly state: StateStore
  readonly log: LogStore
  readonly checkpoints: Checkpoints
  /** The last entry that the node knows to be durable. */
  durable = 100
  #pending: (() => void)[] = []

  constructor(locks = 10) {
    this.table = lockTable(locks)
    const rules = { hashRecord, expiredKeyRanges }
    this.disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0, rules })
    this.log = this.disk.openLog()
    this.state = this.disk.openState()
    const entries = Array.from({ length: 100 }, (_, position) => ({
      index: asIndex(position + 1),
      term: asTerm(1),
      time: asClusterTime(0),
      payload: new Uint8Array(0),
    }))
    const hardState = { currentTerm: asTerm(1), votedFor: null }
    const nothing = { truncateFrom: null, trimTo: null, installed: null, peers: null }
    this.log.write({ meta, hardState, entries, ...nothing }, () => {})
    this.completeDisk()
    this.checkpoints = new Checkpoints(
      {
        host: this.host,
        log: this.log,
        state: this.state,
        table: this.table,
        durableIndex: () => asIndex(this.durable),
        made: (checkpoint) => this.made.push(checkpoint),
        failed: (error) => this.failed.push(error.message),
      },
      createDigestBuilder(),
    )
  }

  mark(index: number): void {
    this.checkpoints.begin({ index: asIndex(index), term: asTerm(1), time: asClusterTime(0) }, configuration)
  }

  completeDisk(): void {
    while (this.#pending.length > 0) for (const run of this.#pending.splice(0)) run()
  }

  /** Completes all encoding and writing. */
  settle(): void {
    this.host.settle()
    this.completeDisk()
  }

  /** The state on the disk, as text. */
  stored(): string {
    const view = this.state.openView()
    const records: RecordBytes[] = []
    view?.read(Infinity, (_, read) => records.push(...read))
    this.completeDisk()
    return textOf(this.#load(records).table)
  }

  #load(records: readonly RecordBytes[]): LoadedState {
    return loaded(this.host, records)
  }
}

function loaded(host: ManualHost, records: readonly RecordBytes[]): LoadedState {
  const loading = new StateLoader(host, defaultLimits, { oldestBucket: 0, records: records.length })
  for (const record of records) loading.add(record)
  const states: LoadedState[] = []
  loading.finish(checkpointOf(records), (problem, state) => {
    if (state === null) throw new Error(problem)
    states.push(state)
  })
  host.settle()
  const [state] = states
  if (state === undefined) throw new Error('the state was not loaded')
  return state
}

t.test('a checkpoint is the state at its entry, whatever is applied while it is made', async (t) => {
  const harness = new Harness()
  const atMark = textOf(harness.table)
  const expected = checkpointOf(recordsOf(harness.table))
  harness.mark(50)
  hold(harness.table, 'later')
  t.same(harness.made, [], 'nothing is done in the turn of the request')
  harness.settle()
  t.equal(harness.stored(), atMark)
  const [made] = harness.made
  t.match(made, { index: 50, term: 1, digest: expected.digest, records: expected.records, oldestBucket: 0 })
  t.same(made?.configuration, configuration)
  t.same(harness.state.stored.checkpoint, made)
  t.equal(harness.checkpoints.made, 1)
})

t.test('the next checkpoint writes what has changed, but its digest covers the whole state', async (t) => {
  const harness = new Harness()
  harness.mark(50)
  harness.settle()
  hold(harness.table, 'later')
  harness.mark(60)
  harness.settle()
  const expected = checkpointOf(recordsOf(harness.table))
  t.match(harness.made[1], { index: 60, digest: expected.digest, records: expected.records })
  t.equal(harness.stored(), textOf(harness.table))
})

t.test('S7 nodes that have applied the same have the same digest, whenever they made their checkpoints', async (t) => {
  const often = new Harness()
  const once = new Harness()
  for (const harness of [often, once]) {
    harness.mark(10)
    if (harness === often) harness.settle()
    for (const [position, lock] of ['x', 'y', 'z'].entries()) {
      hold(harness.table, lock)
      harness.mark(20 + position)
      if (harness === often) harness.settle()
    }
    harness.settle()
    harness.mark(50)
    harness.settle()
  }
  t.equal(often.made.length, 5)
  t.equal(once.made.length, 2, 'the other requests were skipped')
  t.equal(often.made.at(-1)?.digest, once.made.at(-1)?.digest)
})

t.test('a checkpoint request is skipped while a checkpoint is under way', async (t) => {
  const harness = new Harness()
  harness.mark(50)
  t.equal(harness.checkpoints.isBusy, true)
  harness.mark(51)
  harness.host.settle()
  harness.mark(52)
  harness.settle()
  t.same(
    harness.made.map(({ index }) => index),
    [50],
  )
  t.equal(harness.checkpoints.isBusy, false)
})

t.test('records are encoded in slices, each in a turn of its own', async (t) => {
  const harness = new Harness(5000)
  let slices = 0
  const defer = harness.host.defer.bind(harness.host)
  harness.host.defer = (epoch) => {
    slices++
    defer(epoch)
  }
  harness.mark(50)
  harness.settle()
  t.ok(slices >= 5, `${slices} slices`)
  t.equal(harness.made.length, 1)
})

t.test('after a slice of encoding, the event loop is free for at least three times as long', async (t) => {
  const harness = new Harness(1000)
  const { host } = harness
  const slices: { from: number; until: number }[] = []
  const defer = host.defer.bind(host)
  host.defer = (run) =>
    defer(() => {
      const from = host.time
      run()
      slices.push({ from, until: host.time })
    })
  // The clock advances by a millisecond whenever it is read.
  host.now = () => host.time++
  harness.mark(50)
  host.settle()
  host.pass(1000)
  harness.completeDisk()
  t.equal(harness.made.length, 1)
  t.ok(slices.length >= 7, `${slices.length} slices for 1000 records in pieces of 64`)
  for (const [position, { from }] of slices.slice(1).entries()) {
    const before = slices[position]
    t.ok(
      before !== undefined && from - before.until >= 3 * (before.until - before.from - 1),
      'the pause is long enough',
    )
  }
})

t.test('H30 a checkpoint is written only when the log is durable up to it', async (t) => {
  const harness = new Harness()
  harness.durable = 49
  harness.mark(50)
  harness.settle()
  harness.checkpoints.logDurable()
  harness.settle()
  t.equal(harness.state.stored.checkpoint, null)
  t.equal(harness.disk.durable().state.checkpoint, null)
  harness.durable = 50
  harness.checkpoints.logDurable()
  harness.settle()
  t.equal(harness.state.stored.checkpoint?.index, 50)
  t.same(harness.failed, [])
})

t.test('a checkpoint contains the hash of the log at its entry', async (t) => {
  const harness = new Harness()
  const chains: string[] = []
  harness.log.chainAt(asIndex(50), (_, chain) => chains.push(chain))
  harness.mark(50)
  harness.settle()
  t.same([harness.made[0]?.chain], chains)
})

t.test('a failed write ends the process, and the checkpoint is not reported as made', async (t) => {
  const harness = new Harness()
  harness.disk.failNextWrite(new Error('no space'))
  harness.mark(50)
  harness.settle()
  t.same(harness.failed, ['no space'])
  t.same(harness.made, [])
})

const snapshot = lockTable(3)

/** Replaces the lock table with a snapshot, as a snapshot install does. */
function replace(harness: Harness): { isIdle: boolean } {
  const { table, digestBuilder } = loaded(new ManualHost(), recordsOf(snapshot))
  const replaced = { isIdle: false }
  replaceState(harness.table, table)
  harness.checkpoints.replaced(digestBuilder, () => {
    replaced.isIdle = true
  })
  return replaced
}

t.test('a snapshot cancels a checkpoint that is still being encoded or waits for the log', async (t) => {
  for (const durable of [100, 10]) {
    const harness = new Harness(5000)
    harness.durable = durable
    harness.mark(50)
    if (durable === 10) harness.settle()
    t.equal(replace(harness).isIdle, true, 'at once')
    harness.durable = 100
    harness.checkpoints.logDurable()
    harness.settle()
    t.same(harness.made, [])
    t.equal(harness.disk.durable().state.checkpoint, null)
    t.equal(harness.checkpoints.isBusy, false)
  }
})

t.test('a snapshot waits for a checkpoint that is already being written', async (t) => {
  const harness = new Harness()
  const before = checkpointOf(recordsOf(harness.table))
  harness.mark(50)
  harness.host.settle()
  const replaced = replace(harness)
  t.equal(replaced.isIdle, false)
  harness.completeDisk()
  t.equal(replaced.isIdle, true)
  t.same(harness.made, [], 'the log is not trimmed for it, and nobody is told about it')
  const { digest, records } = before
  t.match(
    harness.disk.durable().state.checkpoint,
    { index: 50, digest, records },
    'a power cut now would leave it on disk',
  )
  t.equal(harness.checkpoints.isBusy, false)
})

t.test(
  'after a snapshot, checkpoint requests are skipped until it is on disk; the next checkpoint builds on it',
  async (t) => {
    const harness = new Harness()
    replace(harness)
    harness.mark(60)
    harness.settle()
    t.equal(harness.checkpoints.isBusy, false)
    t.same(harness.made, [])
    harness.checkpoints.snapshotDurable()
    hold(harness.table, 'later')
    harness.mark(70)
    harness.settle()
    t.match(harness.made, [{ index: 70, digest: checkpointOf(recordsOf(harness.table)).digest }])
  },
)

t.test('after a stop no checkpoint begins, and the one under way reports nothing', async (t) => {
  for (const phase of ['encoding', 'waiting', 'writing']) {
    const harness = new Harness()
    harness.durable = phase === 'waiting' ? 0 : 100
    harness.mark(50)
    if (phase !== 'encoding') harness.host.settle()
    harness.checkpoints.stop()
    harness.durable = 100
    harness.checkpoints.logDurable()
    harness.settle()
    harness.mark(60)
    harness.settle()
    t.same([harness.made, harness.failed], [[], []], phase)
    t.equal(harness.disk.durable().state.checkpoint, null, phase)
  }
})
