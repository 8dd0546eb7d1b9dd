// Tests what becomes of a run in progress when its scheduler is stopped, with and without `drainMs`.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import type { ScheduledWork, ScheduleOptions } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { jobFixture, missedIn, slowWork } from './job-fixture.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const { jobOf, jumpTo } = jobFixture(cluster)
const firstAttempt = '2026-12-24T23:59:00Z 1'
const run = 'run 2026-12-24T23:59:00Z of job J'
const untilAborted: ScheduledWork = ({ signal }) => once(signal, 'abort')

/** Starts a scheduler whose run is in progress, and a standby. By default, the work lasts until `finish` is called. */
async function startRun(t: Test, options: ScheduleOptions & { work?: ScheduledWork }) {
  const emitted = t.capture(process, 'emitWarning')
  const warnings = () => emitted().map(({ args }) => String(args[0]).replace(t.name, 'J'))
  const job = jobOf(t)
  const shutdown = new AbortController()
  let finish = (): void => {}
  const work = () => new Promise<void>((resolve) => (finish = resolve))
  const { client, schedule } = job.start({ work, signal: shutdown.signal, ...options })
  job.start({ clockAheadMs: -500 })
  await cluster.advance(2_000)
  const stopBy = { stop: () => schedule.stop(), close: () => client.close(), signal: async () => shutdown.abort() }
  return { ...job, client, schedule, stopBy, warnings, finish: () => finish() }
}

for (const way of ['stop', 'close', 'signal'] as const) {
  const ifClosing = (message: string) => (way === 'close' ? [message] : [])

  t.test(`after ${way}, a run finishes by default, outlasts its TTL and is executed once`, async (t) => {
    const { begun, errors, stopBy, finish, warnings } = await startRun(t, {})
    const stopped: Promise<unknown> = stopBy[way]()
    t.same(warnings(), ifClosing(`waiting for ${run} to finish before stopping. Set drainMs to limit this wait`))
    await cluster.advance(10_000)
    finish()
    await cluster.until(stopped)
    await cluster.advance(60_000)
    t.same([begun, errors, warnings()], [[firstAttempt], [], []])
  })

  t.test(`after ${way}, drainMs 0 hands a run over at once`, async (t) => {
    const { begun, errors, stopBy, warnings } = await startRun(t, { drainMs: 0, work: untilAborted })
    await stopBy[way]()
    await cluster.advance(1_000)
    t.same([begun, errors, warnings()], [[firstAttempt, firstAttempt], [], []])
  })

  t.test(`after ${way}, a run that outlasts the drain is handed over with a warning`, async (t) => {
    const { begun, errors, stopBy, warnings } = await startRun(t, { drainMs: 5_000, work: untilAborted })
    const stopped: Promise<unknown> = stopBy[way]()
    await cluster.advance(4_900)
    t.same(begun, [firstAttempt])
    await cluster.advance(1_000)
    await cluster.until(stopped)
    t.same([begun, errors], [[firstAttempt, firstAttempt], []])
    t.same(warnings(), [
      ...ifClosing(`waiting up to 5000 ms (drainMs) for ${run} to finish before stopping`),
      `${run} did not finish within drainMs (5000 ms), and is interrupted`,
    ])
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

t.test('work that ignores the end of its drain keeps its lock, and stop waits for it', async (t) => {
  const { begun, stopBy, finish } = await startRun(t, { drainMs: 5_000 })
  let hasStopped = false
  const stopped = stopBy.stop().then(() => (hasStopped = true))
  await cluster.advance(20_000)
  t.same([hasStopped, begun], [false, [firstAttempt]])
  finish()
  await cluster.until(stopped)
})

t.test('the limit of close is the drain time of a schedule that has none', async (t) => {
  for (const [drainMs, limit] of [
    [undefined, 'timeoutMs (3000 ms)'],
    [6000, 'drainMs (6000 ms)'],
  ] as const)
    await t.test(`the run is interrupted after ${limit}`, async (t) => {
      const { client, warnings } = await startRun(t, { drainMs, work: untilAborted })
      const from = cluster.now()
      t.same(await cluster.until(client.close({ timeoutMs: 3000 })), { unconfirmed: [] })
      t.equal(cluster.now() - from, drainMs ?? 3000)
      t.equal(warnings()[1], `${run} did not finish within ${limit}, and is interrupted`)
    })
})

t.test('leaders and partitions are told to stop before a drain, and other holders after it', async (t) => {
  const { client, finish } = await startRun(t, {})
  const told: string[] = []
  const work = (name: string) => async (held: { signal: AbortSignal }) => {
    await once(held.signal, 'abort')
    told.push(`${name} ${held.signal.reason.code}`)
  }
  const calls = [client.lead('leader', work('lead')), client.withLock('section', work('withLock'))]
  client.elect('office', { onElected: work('elect') })
  await cluster.untilBalanced([client.partitions('orders', 1, work('partitions'))])
  const closed = client.close()
  await cluster.advance(1_000)
  t.same(told.splice(0).sort(), ['elect closed', 'lead closed', 'partitions closed'])
  for (const name of ['leader', 'office', 'orders/partitions/0']) t.same((await client.inspect(name)).holders, [], name)
  finish()
  t.same(await cluster.until(closed), { unconfirmed: [] })
  await Promise.all(calls)
  t.same(told, ['withLock closed'])
})

t.test('a schedule, campaign or worker that starts during a drain does no work', async (t) => {
  const { client, finish } = await startRun(t, {})
  const closed = client.close()
  const work = () => t.fail('no work')
  client.schedule('late job', '@every 2s', work)
  client.elect('late office', { onElected: work })
  client.partitions('late group', 1, work)
  await client.lead('late leader', work)
  await cluster.advance(5_000)
  finish()
  t.same(await cluster.until(closed), { unconfirmed: [] })
})

for (const [way, delayMs] of [
  ['stop', 0],
  ['close', 15_000],
] as const)
  t.test(`a run that awaits ${way} itself is done when it returns`, async (t) => {
    const { work: resumed, finish } = slowWork()
    const work: ScheduledWork = async ({ signal }) => {
      await resumed()
      await stopBy[way]()
      await cluster.sleep(5_000, { signal })
    }
    const { begun, errors, stopBy, warnings } = await startRun(t, { work })
    finish()
    await cluster.advance(delayMs + 10_000)
    t.match(await cluster.client().runs(t.name), [{ state: 'done' }])
    t.same([begun, errors], [[firstAttempt], []])
    t.match(warnings(), way === 'close' ? ['close() returns before the client has closed'] : [])
  })

t.test('a hot reload replaces a client or a schedule during a run, which is executed once', async (t) => {
  const { begun, errors, client, schedule, start, finish } = await startRun(t, {})
  void schedule.stop()
  client.schedule(t.name, '59 23 * * *', () => t.fail('the run is in progress'))
  const reloaded = client.close().then(() => start())
  await cluster.advance(5_000)
  finish()
  await cluster.until(reloaded)
  await jumpTo('2026-12-25T23:58:59Z')
  t.same([begun, errors], [[firstAttempt, '2026-12-25T23:59:00Z 1'], []])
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

t.test('a standby closes at once', async (t) => {
  const { begun, start, finish } = await startRun(t, {})
  const standby = start()
  await cluster.advance(1_000)
  let isClosed = false
  void standby.client.close().then(() => (isClosed = true))
  await cluster.advance(100)
  t.same([isClosed, begun], [true, [firstAttempt]])
  finish()
})

t.test('interrupted work that marks its run as done is not executed again', async (t) => {
  const work: ScheduledWork = async ({ lock, signal }) => {
    await once(signal, 'abort')
    await lock.release({ outcome: 'done' })
  }
  const { begun, stopBy, warnings } = await startRun(t, { work, drainMs: 0 })
  await cluster.until(stopBy.close())
  await cluster.advance(1_000)
  t.same([begun, warnings()], [[firstAttempt], []])
})

t.test('a drain that no timer can measure is rejected', async (t) => {
  const { start } = jobOf(t)
  for (const drainMs of [-1, Number.NaN, 2 ** 31]) t.throws(() => start({ drainMs }), { code: 'invalid_option' })
})
