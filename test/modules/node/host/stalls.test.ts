import t from 'tap'
import { runAfterBacklog, Stalls } from '../../../../src/node/host/stalls.ts'

function afterReadings(times: readonly number[], now = 0): Stalls {
  const stalls = new Stalls({ now: () => now })
  for (const time of times) stalls.observe(time)
  return stalls
}

t.test('neither the first reading nor regular ones are stalls', async (t) => {
  t.equal(afterReadings([9000, 9250, 9500]).resumedAt(0), -Infinity)
})

t.test('each threshold selects the last stall that was at least that long', async (t) => {
  const stalls = afterReadings([0, 2000, 7000, 8000, 8400, 8500])
  t.same(
    [300, 1000, 1001, 5000, 5001].map((minMs) => stalls.resumedAt(minMs)),
    [8400, 8000, 7000, 7000, -Infinity],
  )
})

t.test('a question between two turns sees a stall that no turn has seen yet', async (t) => {
  t.equal(afterReadings([0], 5000).msSinceResuming(5000), 0)
  t.equal(afterReadings([0, 5000], 5200).msSinceResuming(5000), 200)
  t.equal(afterReadings([0], 4999).msSinceResuming(5000), Infinity)
})

t.test('only the action of a late callback waits for another poll of the sockets', async (t) => {
  const ran: string[] = []
  const deferred: (() => void)[] = []
  const host = { now: () => 1100, defer: (action: () => void) => void deferred.push(action) }
  runAfterBacklog(host, { dueAt: 1000, minMs: 100 }, () => ran.push('late'))
  runAfterBacklog(host, { dueAt: 1001, minMs: 100 }, () => ran.push('in time'))
  t.same(ran, ['in time'])
  for (const action of deferred) action()
  t.same(ran, ['in time', 'late'])
})
