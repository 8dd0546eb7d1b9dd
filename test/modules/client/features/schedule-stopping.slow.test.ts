// Tests what a scheduler waits for, reports and announces when it stops.
import t from 'tap'
import type { LockClient, Schedule, ScheduledWork } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { jobFixture, missedIn, slowWork, untilAborted } from './job-fixture.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const { jobOf, jumpTo } = jobFixture(cluster)

/** Whether the stop ends before a call with latency could have returned. */
async function stopsAtOnce(schedule: Schedule): Promise<boolean> {
  let hasStopped = false
  void schedule.stop().then(() => (hasStopped = true))
  await cluster.advance(1)
  return hasStopped
}

async function stopsWithoutCall({ client, schedule }: { client: LockClient; schedule: Schedule }): Promise<boolean> {
  const partition = cluster.partition([client])
  const hasStopped = await stopsAtOnce(schedule)
  await partition.heal()
  return hasStopped
}

t.test('a scheduler that is stopped before it could announce the next run does so at its end', async (t) => {
  const { start, announced } = jobOf(t)
  // A signal has the same effect if it arrives during synchronous work.
  const { schedule } = start({ work: () => void schedule.stop() })
  await cluster.advance(3_000)
  t.match(await announced(), { dueAt: '2026-12-25T23:59:00.000Z' })
})

t.test("so does one that is stopped during a new job's catch-up", async (t) => {
  const { begun, start, announced } = jobOf(t, '58 23 * * *')
  const { schedule } = start({ catchUpMs: 3_600_000, work: () => void schedule.stop() })
  await cluster.advance(3_000)
  t.same(begun, ['2026-12-24T23:58:00Z 1'])
  t.match(await announced(), { dueAt: '2026-12-25T23:58:00.000Z' })
})

t.test('a scheduler that has announced its next run stops without a call', async (t) => {
  for (const afterMs of [100, 2_000]) {
    await t.test(`after ${afterMs} ms`, async (t) => {
      const { client, schedule } = jobOf(t).start({ work: () => {} })
      await cluster.advance(afterMs)
      t.ok(await stopsWithoutCall({ client, schedule }))
    })
  }
})

t.test('a scheduler of an overdue job that has requested no run stops without a call', async (t) => {
  const { start, announced } = jobOf(t)
  const first = start()
  await cluster.advance(100)
  await first.schedule.stop()
  await jumpTo('2026-12-25T09:00:00Z')
  const { client, schedule } = start()
  await cluster.advance(300)
  t.match(await announced(), { dueAt: '2026-12-24T23:59:00.000Z' })

  t.ok(await stopsWithoutCall({ client, schedule }))
})

t.test('so does one that has completed a run, and missed the next in an outage', async (t) => {
  const { begun, errors, start } = jobOf(t, '* * * * *')
  const { client, schedule } = start({ startDeadlineMs: 5_000 })
  await cluster.advance(3_000)
  const partition = cluster.partition([client])
  await cluster.advance(70_000)
  t.same([begun, missedIn(errors)], [['2026-12-24T23:59:00Z 1'], ['2026-12-25T00:00:00Z']])

  t.ok(await stopsAtOnce(schedule))
  await partition.heal()
})

t.test('so does one whose run has missed its deadline behind another holder', async (t) => {
  const { errors, start, announced } = jobOf(t)
  const lock = await cluster.client().acquire(t.name)
  const { schedule } = start({ startDeadlineMs: 5_000, latencyMs: 20 })
  await cluster.advance(10_000)
  t.same(missedIn(errors), ['2026-12-24T23:59:00Z'])

  t.ok(await stopsAtOnce(schedule))
  t.match(await announced(), { dueAt: '2026-12-24T23:59:00.000Z' })
  await lock.release()
})

t.test('so does one that was cut off as its run began, and has reported that run', async (t) => {
  const { errors, start } = jobOf(t)
  const { client, schedule } = start({ startDeadlineMs: 5_000, work: () => void cluster.partition([client]) })
  await cluster.advance(20_000)
  t.same(missedIn(errors), ['2026-12-24T23:59:00Z'])

  t.ok(await stopsAtOnce(schedule))
})

t.test('H51 a run is executed or reported, if all its schedulers end just as it is granted', async (t) => {
  for (const ending of ['stop', 'crash'])
    for (const afterMs of [550, 750])
      await t.test(`${ending} after ${afterMs} ms`, async (t) => {
        const { begun, errors, start, crash } = jobOf(t)
        // The grant takes effect after 500 ms, and its confirmation after 700 ms. A standby reads the job after each.
        const machines = [{ latencyMs: 200 }, { clockAheadMs: -520 }, { clockAheadMs: -720 }]
        // With a catch-up time, a stopping scheduler leaves the run to its replacement.
        const schedulers = machines.map((machine) => start({ catchUpMs: 60_000, retryMs: 0, ...machine }))
        await cluster.advance(1_000 + afterMs)
        for (const { client, schedule } of schedulers) void (ending === 'stop' ? schedule.stop() : crash(client))
        await cluster.advance(3_000)
        cluster.setDate('2026-12-25T12:00Z')
        start()
        await cluster.advance(500)
        t.ok(begun.length > 0 || missedIn(errors).includes('2026-12-24T23:59:00Z'))
      })
})

for (const [moment, stopAfterMs, failures] of [
  ['a second after the run began', 2_000, 0],
  ['a second after a retry began', 12_000, 1],
  ['during a long run', 70_000, 0],
] as const)
  t.test(`schedulers that stop ${moment} leave the next run announced`, async (t) => {
    const { begun, start, announced } = jobOf(t)
    const slow = slowWork()
    const work: ScheduledWork = ({ run }) => (run.attempt > failures ? slow.work() : Promise.reject(new Error('down')))
    const options = { work, retryMs: 10_000, drainMs: 600_000 }
    const schedulers = [start(options), start({ ...options, clockAheadMs: -500 })]
    await cluster.advance(stopAfterMs)
    t.equal(begun.length, failures + 1)
    const stopped = Promise.all(schedulers.map(({ schedule }) => schedule.stop()))
    await cluster.advance(1_000)
    t.match(await announced(), { dueAt: '2026-12-25T23:59:00.000Z' }, 'during the drain')
    slow.finish()
    await cluster.until(stopped)
    t.match(await announced(), { dueAt: '2026-12-25T23:59:00.000Z' }, 'after the run is done')
  })

t.test('stopping lets running work finish, cancels the wait of a standby, and starts no more runs', async (t) => {
  const { begun, errors, start } = jobOf(t)
  const { work, finish } = slowWork()
  const abort = new AbortController()
  const { client, schedule } = start({ work })
  for (const signal of [abort.signal, AbortSignal.abort()]) start({ clockAheadMs: -500, signal })
  await cluster.advance(2_000)
  const stopped = schedule.stop()
  abort.abort()
  await cluster.advance(100)
  t.match(await client.inspect(t.name), { holders: { length: 1 }, queueLength: 0 })
  finish()
  await stopped
  t.match(await client.runs(t.name), [{ state: 'done' }])
  await jumpTo('2026-12-25T23:59:00Z')
  t.same([begun.length, errors, schedule.next], [1, [], null])
})

for (const how of ['stop', 'close'])
  t.test(`${how} reports a queued run that is too late for a successor, and no other`, async (t) => {
    const { begun, errors, start } = jobOf(t)
    const end = ({ client, schedule }: ReturnType<typeof start>) =>
      cluster.until<unknown>(how === 'stop' ? schedule.stop() : client.close())
    const early = start()
    const late = start()
    const catchingUp = start({ catchUpMs: 3_600_000 })
    await cluster.advance(2_000)
    const lock = await start({ work: untilAborted }).client.acquire(t.name)
    await jumpTo('2026-12-25T23:59:00Z')
    await end(early)
    await jumpTo('2026-12-26T00:01:00Z')
    await end(catchingUp)
    t.same(errors, [])
    await end(late)
    t.same(missedIn(errors.splice(0)), ['2026-12-25T23:59:00Z'])
    // This standby last saw the run before it began.
    const standby = start({ catchUpMs: 180_000 })
    await cluster.advance(100)
    await lock.release()
    await jumpTo('2026-12-26T00:10:00Z')
    await end(standby)
    t.same([begun.length, errors], [2, []])
  })

for (const [what, rollbackMs, stopAfterMs, waitMs] of [
  ['waits for work that rolls back after it lost its lock', 600, 0, 600],
  ['waits for at most `timeoutMs` after the loss of a lock', 5_000, 300, 700],
  ['does not wait for work that lost its lock long ago', 5_000, 2_000, 0],
] as const)
  t.test(`stop() ${what}`, async (t) => {
    const { errors, start } = jobOf(t)
    const { work, finish } = slowWork()
    const { schedule } = start({ work, maxHoldMs: 3_000 })
    while (errors.length === 0) await cluster.advance(10)
    await cluster.advance(stopAfterMs)
    const calledAt = cluster.now()
    const stoppedAt = schedule.stop().then(() => cluster.now())
    await cluster.advance(rollbackMs)
    finish()
    t.equal(Math.round(((await cluster.until(stoppedAt)) - calledAt) / 100) * 100, waitMs)
  })
