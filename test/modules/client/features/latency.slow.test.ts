// Tests clients that are far from the cluster, on virtual time. Without a fault, no recipe may lose anything, whatever
// the latency and however busy the rest of its client is.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import t from 'tap'
import type { LockClient } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { fc } from '../../../support/fast-check.ts'

t.test('a call takes the latency of its client, and takes effect halfway', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  let isGranted = false
  void cluster
    .client({ latencyMs: 200 })
    .acquire('far')
    .then(() => (isGranted = true))
  const seen = []
  for (const stepMs of [90, 20, 80, 20]) {
    await cluster.advance(stepMs)
    seen.push(`${(await cluster.client().inspect('far')).holders.length} ${isGranted}`)
  }
  t.same(seen, ['0 false', '1 false', '1 false', '1 true'])
  for (const latencyMs of [-1, NaN, Infinity]) t.throws(() => cluster.client({ latencyMs }), { message: /^latencyMs/ })
})

t.test('calls succeed although a round trip outlasts a probe and a first attempt at the leader', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  t.equal(await cluster.until(cluster.client({ latencyMs: 1500 }).withLock('far', () => 'done')), 'done')
})

/** One step of a task that shares the client with the recipes. */
const neighbors = {
  'short locks': (client, task) => client.withLock(`item-${task}`, () => {}),
  'long waits': (client) => client.withLock('api', () => {}, { limit: 2, waitMs: Infinity }),
  'expiring waits': (client) => assert.rejects(client.acquire('plain', { waitMs: 500 }), { code: 'wait_timeout' }),
} satisfies Record<string, (client: LockClient, task: number) => Promise<unknown>>

const scenarios = fc.record({
  latencyMs: fc.integer({ min: 20, max: 900 }),
  /** The TTL in round trips. */
  roundTrips: fc.integer({ min: 6, max: 12 }),
  neighbor: fc.constantFrom(...(['short locks', 'long waits', 'expiring waits'] as const)),
  tasks: fc.integer({ min: 1, max: 8 }),
})

t.test('locks, lead, schedules and partitions lose nothing beside a busy neighbor', async (t) => {
  const property = fc.property(scenarios, async ({ latencyMs, roundTrips, neighbor, tasks }) => {
    await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
    const ttlMs = Math.max(1000, roundTrips * latencyMs)
    const problems: unknown[] = []
    const started: string[] = []
    const onError = (problem: unknown): void => void problems.push(problem)
    const workOf =
      (recipe: string) =>
      async ({ signal }: { signal: AbortSignal }) => {
        started.push(recipe)
        await once(signal, 'abort')
        onError(signal.reason)
      }
    const client = cluster.client({ latencyMs, ttlMs, onTrouble: onError })
    client.withLock('plain', workOf('lock')).catch(onError)
    client
      .session()
      .then((session) => session.withLock('grouped', workOf('session')))
      .catch(onError)
    client.lead('primary', workOf('lead'), { onError }).catch(onError)
    client.schedule('job', '0 0 * * *', workOf('schedule'), { catchUpMs: 86_399_000, onError })
    client.partitions('group', 1, workOf('partition'), { onError })
    await cluster.advance(4000 + 10 * latencyMs)
    const runTask = async (task: number): Promise<never> => {
      for (;;) await neighbors[neighbor](client, task)
    }
    for (let task = 0; task < tasks; task++) {
      runTask(task).catch(onError)
      await cluster.advance(Math.ceil(latencyMs * 0.37))
    }
    await cluster.advance(2 * ttlMs)
    cluster.crash(client)
    assert.deepEqual(problems, [])
    assert.deepEqual(started.sort(), ['lead', 'lock', 'partition', 'schedule', 'session'])
  })
  // Here a session ends during every renewal.
  const known = { latencyMs: 300, roundTrips: 8, neighbor: 'long waits', tasks: 16 } as const
  // Here a grant replaces the lease of its session while the first renewal is in flight.
  const replaced = { latencyMs: 445, roundTrips: 6, neighbor: 'long waits', tasks: 1 } as const
  await t.resolves(fc.assert(property, { numRuns: 5, endOnFailure: true, examples: [[known], [replaced]] }))
})
