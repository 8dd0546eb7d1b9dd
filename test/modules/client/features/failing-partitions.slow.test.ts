// Tests partition groups whose work fails slowly, or on many workers at once.
import t from 'tap'
import type { PartitionWork } from '../../../../src/client/index.ts'
import { client, testOccasionalFailures, testSharedOutage } from './failing-partitions.ts'
import { groupOf, untilAborted } from './group-fixture.ts'

t.test('a partition whose work fails after a long timeout moves after three failures', async (t) => {
  const { cluster, errors, join, failsAfter, pass } = await groupOf(t)
  const workers = [join('bad', 2, { client, work: failsAfter(() => 35_000) }), join('a', 2, { client })]
  await cluster.untilBalanced(workers)
  await pass(112_000)
  t.same([errors.length, workers[1]?.partitions], [3, [0, 1]])
})

t.test(
  'work that fails slowly shows as failing during its next attempt, until that outlasts the timeout',
  async (t) => {
    const { join, view, failsAfter, pass } = await groupOf(t)
    let timeoutMs = 35_000
    join('a', 1, { client, work: failsAfter(() => timeoutMs) })
    await pass(140_000)
    t.match(await view(), { running: 0, partitions: [{ state: 'failing', cause: 'timed out' }] })
    timeoutMs = Infinity
    await pass(60_000)
    t.match(await view(), { running: 1, partitions: [{ state: 'running' }] })
  },
)

for (const [ranMs, running] of [
  [2000, 0],
  [9000, 1],
] as const)
  t.test(`a move ${ranMs} ms into an attempt ${running === 0 ? 'keeps' : 'ends'} a streak of timeouts`, async (t) => {
    const { errors, join, view, failsAfter, pass } = await groupOf(t)
    const timeoutsMs = [5000, 5000, Infinity, Infinity, 5000]
    const work = failsAfter(() => timeoutsMs.shift() ?? Infinity)
    const worker = join('a', ['eu'], { client, retryMs: 100, work })
    while (timeoutsMs.length > 2) await pass(1000)
    await pass(ranMs)
    worker.setPartitions(['us'])
    await pass(1000)
    worker.setPartitions(['eu'])
    await pass(8000)
    t.match([errors.length, await view()], [3, { running }])
  })

testOccasionalFailures(t, 35_000, { healthyAfterMs: 30_000 })
testSharedOutage(t, { timeoutMs: 0, outageMs: 150_000 })

t.test('a healthy worker takes two shares from several bad hosts at once, and the rest after a trial', async (t) => {
  const { cluster, join, view, pass } = await groupOf(t)
  let isDown = true
  const work: PartitionWork = (held) => (isDown ? Promise.reject(new Error('no broker')) : untilAborted(held))
  const workers = [join('a', 12, { client }), ...['b', 'c', 'd'].map((owner) => join(owner, 12, { client, work }))]
  await pass(5000)
  t.equal(workers[0]?.partitions.length, 6)
  await pass(35_000)
  t.equal(workers[0]?.partitions.length, 12)
  let incomplete = 0
  await pass(60_000, () => (incomplete += Number(workers[0]?.partitions.length !== 12)))
  t.ok(incomplete < 16, 'the retries of the bad hosts do not start another trial')
  isDown = false
  await pass(130_000)
  await cluster.untilBalanced(workers)
  t.same(
    (await view()).workers.map(({ maxPartitions }: { maxPartitions?: number }) => maxPartitions),
    Array(4).fill(undefined),
  )
})
