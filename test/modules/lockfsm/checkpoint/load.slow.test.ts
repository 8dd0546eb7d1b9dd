import t from 'tap'
import { asClusterTime, asSequence } from '../../../../src/base/ids.ts'
import { changedCount, takeDelta } from '../../../../src/lockfsm/checkpoint/delta.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { beginLoading, finishLoading, loadRecord } from '../../../../src/lockfsm/checkpoint/load.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { Table, lockNamed, sessionNamed, sortedRecords } from '../table.ts'
import { shuffled } from '../world.ts'

const day = 86_400_000

/** Loads the records of `table`, shuffled by `seed`. Returns the state and the number of steps of `finishLoading`. */
function load(
  { state }: Table,
  { seed, oldestBucket = 0 }: { seed: number; oldestBucket?: number },
): { loaded: LockState; steps: number } {
  const loading = beginLoading(defaultLimits, oldestBucket)
  for (const record of shuffled([...toRecords(state)], seed)) loadRecord(loading, record, 5)
  const finishing = finishLoading(loading)
  for (let steps = 1; ; steps += 1) {
    const step = finishing.next()
    if (step.done === true) return { loaded: step.value, steps }
  }
}

t.test('H25 queues keep their order, whatever order their records were loaded in', async (t) => {
  const table = new Table()
  const session = table.open(day)
  table.hold({ session })
  for (let index = 0; index < 20; index += 1) table.acquire({ session, requestId: `w${index}`, waitMs: day })
  for (let seed = 0; seed < 20; seed += 1) {
    const { loaded } = load(table, { seed })
    checkState(loaded)
    t.same(
      Array.from(loaded.locks.get(lockNamed('x'))?.queue ?? [], ({ id }) => id),
      table.queue(),
    )
  }
})

t.test('loaded objects keep their checkpoint hashes, and the next delta is empty', async (t) => {
  const table = new Table()
  const session = table.open(day)
  table.hold({ session })
  const { loaded } = load(table, { seed: 1 })
  t.equal(changedCount(loaded), 0)
  t.equal(loaded.changes.counters.digested, 5)
  t.same(
    [...loaded.epochs.values()].map(({ digested }) => digested),
    [5],
  )
  const entered = loaded.sessions.get(sessionNamed(session))
  t.equal(entered?.digested, 5)
  t.equal(entered?.requests.values().next().value?.digested, 5)
  t.equal(takeDelta(loaded).take(100).length, 2, 'the counters and the epoch of n1, as always')
})

t.test('tombstones in expired buckets are not loaded', async (t) => {
  const table = new Table()
  table.release(table.hold().token)
  table.at(15_000)
  table.release(table.hold().token)
  const { loaded } = load(table, { seed: 1, oldestBucket: 1 })
  t.equal(loaded.tombstones.count, 1)
  t.same(
    loaded.tombstones.buckets.map(({ number }) => number),
    [1],
  )
})

t.test('the end of loading is split into steps, so that it never blocks for long', async (t) => {
  const table = new Table()
  const acquire = (index: number) => table.numbered(table.acquireCommand({ lock: `l${index}`, ttlMs: 1_000 }))
  table.entry(
    0,
    Array.from({ length: 2_000 }, (_, index) => acquire(index)),
  )
  while (table.state.held > 0) table.at(1_000)
  const { loaded, steps } = load(table, { seed: 3 })
  t.same(sortedRecords(loaded), sortedRecords(table.state))
  t.ok(steps >= 4, `${steps} steps`)
  t.equal(loaded.time, asClusterTime(1_000))
  t.equal(loaded.nextSequence, asSequence(2_001))
})
