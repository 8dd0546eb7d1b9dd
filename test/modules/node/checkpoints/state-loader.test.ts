import t from 'tap'
import { hashRecord, expiredKeyRanges } from '../../../../src/codec/record.ts'
import { asClusterVersion, asDigest } from '../../../../src/base/ids.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { StateLoader, loadState } from '../../../../src/node/checkpoints/state-loader.ts'
import type { LoadedState } from '../../../../src/node/checkpoints/state-loader.ts'
import { FormatError } from '../../../../src/codec/msgpack.ts'
import { DamagedStateError } from '../../../../src/storage/state-store.ts'
import type { RecordBytes } from '../../../../src/codec/record.ts'
import type { Checkpoint } from '../../../../src/codec/checkpoint.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { checkpointOf, lockTable, recordsOf, textOf } from '../lock-tables.ts'

const table = lockTable(20)
const records = recordsOf(table)
const whole = checkpointOf(records)

interface Loaded {
  readonly problem: string
  readonly loaded: LoadedState | null
}

function load(sent: readonly RecordBytes[], checkpoint: Checkpoint): Loaded | null {
  const host = new ManualHost()
  const loading = new StateLoader(host, defaultLimits, checkpoint)
  for (const bytes of sent) loading.add(bytes)
  let result: Loaded | null = null
  loading.finish(checkpoint, (problem, loaded) => {
    result = { problem, loaded }
  })
  host.settle()
  return result
}

/** Writes these records to a disk under that checkpoint, and loads them. */
function loadFromDisk(
  stored: readonly RecordBytes[],
  checkpoint: Checkpoint,
  damage: (disk: MemoryDisk) => void = () => {},
) {
  const host = new ManualHost()
  const pending: (() => void)[] = []
  const settle = () => {
    do {
      for (const run of pending.splice(0)) run()
      host.settle()
    } while (pending.length > 0)
  }
  const rules = { hashRecord, expiredKeyRanges }
  const disk = new MemoryDisk({ schedule: (_, epoch) => pending.push(epoch), random: () => 0, rules })
  const state = disk.openState()
  const writer = state.begin()
  for (const record of stored) writer.put(record)
  writer.commit(checkpoint, () => {})
  settle()
  damage(disk)
  const results: { readonly error: Error | null; readonly loaded: LoadedState | null }[] = []
  loadState({ host, state, limits: defaultLimits, isStopped: () => false }, (error, loaded) =>
    results.push({ error, loaded }),
  )
  settle()
  t.equal(results.length, 1, 'there is one result')
  return results[0]
}

t.test('records in any order load to the state that they were taken from, with its digest', async (t) => {
  for (const sent of [records, [...records].reverse()]) {
    const result = load(sent, whole)
    t.equal(result?.problem, '')
    t.equal(result?.loaded === null || result === null ? '' : textOf(result.loaded.table), textOf(table))
    t.match(result?.loaded?.digestBuilder, { digest: whole.digest, records: whole.records })
  }
})

t.test('records are refused if their number or digest is not that of the checkpoint', async (t) => {
  t.match(load(records.slice(1), whole), { loaded: null, problem: /records, not/ })
  t.match(load(records, { ...whole, digest: asDigest(1) }), { loaded: null, problem: /digest/ })
})

t.test('records that contradict each other or are repeated are refused', async (t) => {
  const withoutCounters = records.filter(({ key }) => key[0] !== 1)
  t.match(load(withoutCounters, checkpointOf(withoutCounters)), { loaded: null, problem: /contradict/ })
  t.throws(() => load([...records, ...records], checkpointOf([...records, ...records])), FormatError)
})

t.test('a state with a newer, unsupported cluster version is rejected', async (t) => {
  const later = lockTable(20)
  later.version = asClusterVersion(newestClusterVersion + 1)
  t.throws(
    () => load(recordsOf(later), checkpointOf(recordsOf(later))),
    new FormatError(`a state of cluster version ${newestClusterVersion + 1}, which this release does not support`),
  )
})

t.test('finishing a large state takes several turns', async (t) => {
  // In reverse order, requests precede their sessions, so they are resolved only after the last record.
  const many = [...recordsOf(lockTable(5000))].reverse()
  const host = new ManualHost()
  const loading = new StateLoader(host, defaultLimits, { oldestBucket: 0, records: many.length })
  for (const bytes of many) loading.add(bytes)
  let turns = 0
  let isDone = false
  const defer = host.defer.bind(host)
  host.defer = (epoch) => {
    turns++
    defer(epoch)
  }
  // The clock advances by 3 ms whenever it is read.
  host.now = () => (host.time += 3)
  loading.finish(checkpointOf(many), (problem, loaded) => {
    isDone = problem === '' && loaded !== null
  })
  t.equal(isDone, false)
  host.settle()
  t.equal(isDone, true)
  t.ok(turns >= 5, `${turns} turns`)
})

t.test('the state on disk is loaded', async (t) => {
  const result = loadFromDisk(records, whole)
  t.equal(result?.error, null)
  t.equal(result?.loaded === undefined || result.loaded === null ? '' : textOf(result.loaded.table), textOf(table))
})

t.test('a stored state that is invalid or does not match its checkpoint raises DamagedStateError', async (t) => {
  const others: readonly [string, ReturnType<typeof loadFromDisk>][] = [
    ['a wrong count', loadFromDisk(records, { ...whole, records: 3 })],
    ['a wrong digest', loadFromDisk(records, { ...whole, digest: asDigest(1) })],
    ['a flipped bit', loadFromDisk(records, whole, (disk) => disk.flipBit({ kind: 'record', place: 3 }))],
    ['an unknown record', loadFromDisk(...withCheckpoint([...records, { key: Buffer.of(99), value: Buffer.of() }]))],
    ['an invalid value', loadFromDisk(...withCheckpoint([{ key: Buffer.of(1), value: Buffer.of(0xc1) }]))],
    ['no counters', loadFromDisk(...withCheckpoint(records.filter(({ key }) => key[0] !== 1)))],
    ['no session', loadFromDisk(...withCheckpoint(records.filter(({ key }) => key[0] !== 3)))],
  ]
  for (const [what, result] of others) {
    t.type(result?.error, DamagedStateError, what)
    t.equal(result?.loaded, null, what)
  }
})

function withCheckpoint(stored: readonly RecordBytes[]): [readonly RecordBytes[], Checkpoint] {
  return [stored, checkpointOf(stored)]
}
