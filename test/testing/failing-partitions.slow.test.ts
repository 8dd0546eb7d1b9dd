// Tests partition groups whose work fails slowly, or on many workers at once.
import t from 'tap'
import { groupOf } from './group-fixture.ts'

const client = { ttlMs: 60_000 }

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

for (const [lastsMs, options] of [
  [181_000, {}],
  [35_000, { healthyAfterMs: 30_000 }],
] as const)
  t.test(`work that is healthy for ${lastsMs} ms between its failures stays where it is`, async (t) => {
    const { cluster, errors, log, join, view, failsAfter, pass } = await groupOf(t)
    const flaky = join('flaky', 2, { client, work: failsAfter(() => lastsMs), ...options })
    await cluster.untilBalanced([flaky, join('a', 2, { client })])
    log.length = 0
    await pass(3 * lastsMs + 10_000)
    t.same([errors.length, log.filter((line) => !line.includes('flaky'))], [3, []])
    t.match(await view(), { running: 2 })
  })
