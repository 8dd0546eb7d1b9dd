// Tests `TestCluster.sleep`, with which work takes time on the cluster's clock.
import t from 'tap'
import { getEventListeners } from 'node:events'
import { TestCluster } from '../../../src/testing/index.ts'

const hourMs = 3_600_000
const stopped = { message: 'this cluster was stopped' }

t.test('on virtual time, sleeps end in order, and each caller continues before time moves on', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const startedAt = cluster.now()
  const wakeUps: number[] = []
  const work = async (ms: number): Promise<void> => {
    await cluster.sleep(ms)
    await new Promise((resolve) => setImmediate(resolve))
    wakeUps.push(cluster.now() - startedAt)
  }
  for (const ms of [1001, 1000]) void work(ms)
  await cluster.advance(999)
  t.same(wakeUps, [])
  await cluster.advance(2000)
  t.same(wakeUps, [1000, 1001])
})

t.test('on virtual time, a holder keeps its lock while its work sleeps for longer than the TTL', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const startedAt = cluster.now()
  const work = () => cluster.client({ ttlMs: 1000 }).withLock('a', ({ signal }) => cluster.sleep(5000, { signal }))
  await cluster.until(Promise.all([work(), work()]))
  const elapsedMs = cluster.now() - startedAt
  t.equal(elapsedMs, 10_000)
})

for (const time of ['real', 'virtual'] as const) {
  t.test(`on ${time} time, a sleep that has ended leaves no listener on its signal`, async (t) => {
    await using cluster = await TestCluster.start({ time, nodes: 1 })
    const { signal } = new AbortController()
    const sleep = cluster.sleep(20, { signal })
    t.equal(getEventListeners(signal, 'abort').length, 1)
    await cluster.until(sleep)
    t.same(getEventListeners(signal, 'abort'), [])
  })

  t.test(`on ${time} time, a sleep rejects with the reason of its signal, and others continue`, async (t) => {
    await using cluster = await TestCluster.start({ time, nodes: 1 })
    const controller = new AbortController()
    const { signal } = controller
    const reason = new Error('no longer needed')
    const interrupted = cluster.sleep(hourMs, { signal })
    const other = cluster.sleep(20)
    controller.abort(reason)
    await t.rejects(interrupted, reason)
    await t.rejects(cluster.sleep(hourMs, { signal }), reason, 'also if the signal has already aborted')
    await t.resolves(cluster.until(other))
  })

  t.test(`on ${time} time, work that sleeps with its signal ends when the lock is lost`, async (t) => {
    await using cluster = await TestCluster.start({ time, nodes: 1 })
    const working = cluster.client().withLock('a', async ({ signal }) => {
      const sleep = cluster.sleep(hourMs, { signal })
      await cluster.loseLock('a')
      await sleep
    })
    await t.rejects(working, { code: 'lock_lost' })
  })

  t.test(`on ${time} time, stop ends all work that sleeps, with or without its signal`, async (t) => {
    const cluster = await TestCluster.start({ time, nodes: 1 })
    const client = cluster.client()
    let sleeping = 0
    const sleep = (signal?: AbortSignal): Promise<void> => {
      sleeping++
      return cluster.sleep(hourMs, { signal })
    }
    const outcomes = Promise.allSettled([
      client.withLock('a', ({ signal }) => sleep(signal)),
      client.withLock('b', () => sleep()),
    ])
    while (sleeping < 2) await cluster.advance(10)
    await cluster.stop()
    t.match(await outcomes, [{ reason: { code: 'closed' } }, { reason: stopped }])
    await t.rejects(cluster.sleep(1), stopped)
  })

  t.test(`on ${time} time, a sleep that the test has abandoned causes no unhandled rejection`, async (t) => {
    const cluster = await TestCluster.start({ time, nodes: 1 })
    const abandoned = cluster.sleep(hourMs)
    await cluster.stop()
    // Node.js reports unhandled rejections before the next turn of the event loop.
    await new Promise((resolve) => setImmediate(resolve))
    await t.rejects(abandoned, stopped)
  })
}

t.test('invalid arguments are rejected, because the sleep would end too early or ignore its signal', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  for (const ms of [-1, NaN, Infinity, 2 ** 31, '5s', undefined])
    await t.rejects(cluster.sleep(ms as number), { message: 'ms: must be a number from 0 to 2147483647' })
  const { signal } = new AbortController()
  await t.rejects(cluster.sleep(1, signal as object), { message: 'options: pass the signal as { signal }' })
})
