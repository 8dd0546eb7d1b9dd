import t from 'tap'
import { asClusterTime, asIndex, asTerm } from '../../../../src/base/ids.ts'
import { CheckpointSchedule } from '../../../../src/node/checkpoints/checkpoint-schedule.ts'
import type { CheckpointLimits } from '../../../../src/node/checkpoints/checkpoint-schedule.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import { entryBytes } from '../../../../src/raft/log.ts'

const never = { logBytes: Infinity, entries: Infinity, records: Infinity }

function entry(index: number, payloadBytes = 0): Entry {
  return { index: asIndex(index), term: asTerm(1), time: asClusterTime(0), payload: new Uint8Array(payloadBytes) }
}

function scheduleOf(options: Partial<CheckpointLimits>, changed = () => 0, isBusy = () => false): CheckpointSchedule {
  return new CheckpointSchedule({ ...never, ...options }, { changed, isBusy })
}

function checkpointEntry(index: number): Entry {
  return { ...entry(index), note: { kind: 'checkpoint' } }
}

t.test('a checkpoint is due when enough entries have been applied since the last one', async (t) => {
  const schedule = scheduleOf({ entries: 3 })
  for (const index of [1, 2]) schedule.applied(entry(index))
  t.equal(schedule.isDue, false)
  schedule.applied(entry(3))
  t.equal(schedule.isDue, true)
  schedule.applied(checkpointEntry(4))
  t.equal(schedule.isDue, false, 'entries are counted from the last request')
  for (const index of [5, 6]) schedule.applied(entry(index))
  t.equal(schedule.isDue, false)
  schedule.applied(entry(7))
  t.equal(schedule.isDue, true)
})

t.test('a checkpoint is due when enough bytes of log have been applied since the last one', async (t) => {
  const logBytes = 3 * entryBytes(entry(1, 1000))
  const schedule = scheduleOf({ logBytes })
  for (const index of [1, 2]) schedule.applied(entry(index, 1000))
  t.equal(schedule.isDue, false)
  schedule.applied(entry(3, 1000))
  t.equal(schedule.isDue, true)
  schedule.applied(checkpointEntry(4))
  t.equal(schedule.isDue, false)
})

t.test('a checkpoint is due when enough records have changed, however few entries changed them', async (t) => {
  let changed = 99
  const schedule = scheduleOf({ records: 100 }, () => changed)
  t.equal(schedule.isDue, false)
  changed = 100
  t.equal(schedule.isDue, true)
})

t.test('changed records cause no request while a checkpoint is under way, because it would be skipped', async (t) => {
  let isBusy = true
  const schedule = scheduleOf(
    { records: 100, entries: 10 },
    () => 100,
    () => isBusy,
  )
  for (let index = 1; index < 10; index++) {
    schedule.applied(entry(index))
    t.equal(schedule.isDue, false)
  }
  schedule.applied(entry(10))
  t.equal(schedule.isDue, true, 'but entries still do')
  schedule.applied(checkpointEntry(11))
  t.equal(schedule.isDue, false)
  isBusy = false
  t.equal(schedule.isDue, true)
})

t.test('a checkpoint is due when a member needs a snapshot, unless the last one has everything', async (t) => {
  const schedule = scheduleOf({})
  schedule.snapshotWanted()
  t.equal(schedule.isDue, false, 'nothing was applied since')
  schedule.applied(entry(1))
  t.equal(schedule.isDue, true)
  schedule.applied(checkpointEntry(2))
  schedule.applied(entry(3))
  t.equal(schedule.isDue, false, 'only once')
})

t.test(
  'a checkpoint for a snapshot is requested again if the request was skipped during another checkpoint',
  async (t) => {
    let isBusy = false
    const schedule = scheduleOf(
      {},
      () => 0,
      () => isBusy,
    )
    schedule.applied(checkpointEntry(1))
    isBusy = true
    schedule.applied(entry(2))
    schedule.snapshotWanted()
    t.equal(schedule.isDue, false, 'it would be skipped, too')
    schedule.applied(checkpointEntry(3))
    isBusy = false
    t.equal(schedule.isDue, true, 'even if nothing else is applied')
    schedule.applied(checkpointEntry(4))
    t.equal(schedule.isDue, false)
  },
)

t.test('no checkpoint is due before the last request was applied', async (t) => {
  const schedule = scheduleOf({ entries: 1 })
  schedule.applied(entry(1))
  schedule.proposed(asIndex(3))
  t.equal(schedule.isDue, false)
  schedule.applied(entry(2))
  t.equal(schedule.isDue, false)
  schedule.applied(checkpointEntry(3))
  t.equal(schedule.isDue, false, 'no entry was applied since')
  schedule.applied(entry(4))
  t.equal(schedule.isDue, true)
})

t.test('a checkpoint is due again if another entry was applied in place of its request', async (t) => {
  const schedule = scheduleOf({ entries: 2 })
  for (const index of [1, 2]) schedule.applied(entry(index))
  schedule.proposed(asIndex(3))
  schedule.applied(entry(3))
  t.equal(schedule.isDue, true, 'the request was lost')
})

t.test('a checkpoint request from another leader also resets the schedule', async (t) => {
  const schedule = scheduleOf({ entries: 2 })
  for (const index of [1, 2]) schedule.applied(entry(index))
  schedule.applied(checkpointEntry(3))
  t.equal(schedule.isDue, false)
})
