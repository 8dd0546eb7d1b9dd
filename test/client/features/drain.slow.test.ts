// Tests what becomes of a run in progress when its scheduler is stopped, with and without `drainMs`.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import type { ScheduledWork, ScheduleOptions } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { jobFixture, missedIn } from './job-fixture.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const { jobOf } = jobFixture(cluster)
const firstAttempt = '2026-12-24T23:59:00Z 1'
const untilAborted: ScheduledWork = ({ signal }) => once(signal, 'abort')

/** Starts a scheduler whose run is in progress, and a standby. By default, the work lasts until `finish` is called. */
async function startRun(t: Test, options: ScheduleOptions & { work?: ScheduledWork }) {
  const emitted = t.capture(process, 'emitWarning')
  const warnings = () => emitted().map(({ args }) => args[0])
  const job = jobOf(t)
  const shutdown = new AbortController()
  let finish = (): void => {}
  const work = () => new Promise<void>((resolve) => (finish = resolve))
  const { client, schedule } = job.start({ work, signal: shutdown.signal, ...options })
  job.start({ clockAheadMs: -500 })
  await cluster.advance(2_000)
  const stopBy = { stop: () => schedule.stop(), close: () => client.close(), signal: async () => shutdown.abort() }
  return { ...job, client, stopBy, warnings, finish: () => finish() }
}

for (const way of ['stop', 'close', 'signal'] as const) {
  t.test(`after ${way}, a draining run outlasts its TTL and is executed once`, async (t) => {
    const { begun, errors, stopBy, finish, warnings } = await startRun(t, { drainMs: 60_000 })
    const stopped: Promise<unknown> = stopBy[way]()
    await cluster.advance(10_000)
    finish()
    await cluster.until(stopped)
    await cluster.advance(60_000)
    t.same([begun, errors, warnings()], [[firstAttempt], [], []])
  })

  t.test(`after ${way}, a run that outlasts the drain is handed over with a warning`, async (t) => {
    const { begun, errors, stopBy, warnings } = await startRun(t, { drainMs: 5_000, work: untilAborted })
    const stopped: Promise<unknown> = stopBy[way]()
    await cluster.advance(4_900)
    t.same(begun, [firstAttempt])
    await cluster.advance(1_000)
    await cluster.until(stopped)
    t.same([begun, errors], [[firstAttempt, firstAttempt], []])
    t.match(warnings(), [/did not finish within drainMs \(5000 ms\)/, /may be executed again.* Increase drainMs/])
  })
}

t.test('closing the client waits for a drain that a signal began, and the work can still take locks', async (t) => {
  const { begun, client, stopBy, finish } = await startRun(t, { drainMs: 60_000 })
  await stopBy.signal()
  await cluster.advance(3_000)
  const closed = client.close()
  await cluster.advance(3_000)
  t.equal(await cluster.until(client.withLock('other', () => 'held')), 'held')
  finish()
  t.same(await cluster.until(closed), { unconfirmed: [] })
  await cluster.advance(3_000)
  t.same(begun, [firstAttempt])
})

t.test('work that ignores the end of its drain delays stop by only timeoutMs', async (t) => {
  const { stopBy, finish } = await startRun(t, { drainMs: 5_000 })
  let hasStopped = false
  void stopBy.stop().then(() => (hasStopped = true))
  await cluster.advance(6_100)
  t.ok(hasStopped)
  finish()
})

t.test('the next scheduler executes the last run that became due during a drain, and reports the others', async (t) => {
  const { begun, errors, start } = jobOf(t, '* * * * *')
  const finished = new AbortController()
  const { client } = start({ drainMs: 600_000, work: () => once(finished.signal, 'abort') })
  await cluster.advance(2_000)
  const closed = client.close()
  await cluster.advance(160_000)
  finished.abort()
  await cluster.until(closed)
  t.same(begun, [firstAttempt])
  start()
  await cluster.advance(2_000)
  t.same([begun, missedIn(errors)], [[firstAttempt, '2026-12-25T00:01:00Z 1'], ['2026-12-25T00:00:00Z']])
})

t.test('a standby with drainMs closes at once', async (t) => {
  const { begun, start, finish } = await startRun(t, {})
  const standby = start({ drainMs: 60_000 })
  await cluster.advance(1_000)
  let isClosed = false
  void standby.client.close().then(() => (isClosed = true))
  await cluster.advance(100)
  t.same([isClosed, begun], [true, [firstAttempt]])
  finish()
})

t.test('without drainMs, a warning says that work which returned normally may be executed again', async (t) => {
  const { begun, stopBy, warnings } = await startRun(t, { work: untilAborted })
  await cluster.until(stopBy.close())
  await cluster.advance(1_000)
  t.same(begun, [firstAttempt, firstAttempt])
  t.match(warnings(), [/run 2026-12-24T23:59:00Z of job .* may be executed again.* Set drainMs/])
})

t.test('interrupted work that marks its run as done causes no warning', async (t) => {
  const work: ScheduledWork = async ({ lock, signal }) => {
    await once(signal, 'abort')
    await lock.release({ outcome: 'done' })
  }
  const { begun, stopBy, warnings } = await startRun(t, { work })
  await cluster.until(stopBy.close())
  await cluster.advance(1_000)
  t.same([begun, warnings()], [[firstAttempt], []])
})

t.test('a drain that no timer can measure is rejected', async (t) => {
  const { start } = jobOf(t)
  for (const drainMs of [-1, Number.NaN, 2 ** 31]) t.throws(() => start({ drainMs }), { code: 'invalid_option' })
})
