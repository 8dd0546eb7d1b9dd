// Tests schedules across multiple clients whose wall clocks differ and jump.
import t from 'tap'
import { Operations } from '../../../../src/client/calls/operations.ts'
import { HoldfastError } from '../../../../src/client/index.ts'
import type { ScheduledWork } from '../../../../src/client/index.ts'
import { RunningSchedule } from '../../../../src/client/recipes/jobs/schedule.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { jobFixture, missedIn, slowWork, untilAborted } from './job-fixture.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const { jobOf, jumpTo } = jobFixture(cluster)

t.test('a job due at 23:59 that a machine starts after midnight is still the run of the old day', async (t) => {
  const { begun, errors, start } = jobOf(t)
  for (const clockAheadMs of [0, 0, -30_000])
    t.same(start({ clockAheadMs }).schedule.next, new Date('2026-12-24T23:59Z'))
  await cluster.advance(999)
  t.same(begun, [])
  await cluster.advance(100)
  await jumpTo('2026-12-25T00:00:31Z')
  await jumpTo('2026-12-25T23:59:00Z')
  t.same([begun, errors], [['2026-12-24T23:59:00Z 1', '2026-12-25T23:59:00Z 1'], []])
})

t.test('a client starts ten schedules in each turn, and none misses a run that is due meanwhile', async (t) => {
  await using own = await TestCluster.start({ time: 'virtual', nodes: 1 })
  own.setDate(new Date('2026-12-24T23:58:59.999Z'))
  const client = own.client()
  const reads = t.capture(Operations.prototype, 'job', Reflect.get(Operations.prototype, 'job'))
  const begun = new Set<number>()
  const schedules = Array.from({ length: 35 }, (_, job) =>
    client.schedule(`job-${job}`, '59 23 * * *', { onError: () => {} }, () => void begun.add(job)),
  )
  own.setDate(new Date('2026-12-24T23:59:00.001Z'))
  await Promise.resolve()
  t.equal(reads().length, 10)
  const stopped = schedules.at(-1)?.stop()
  await own.advance(1000)
  await stopped
  t.same([begun.size, begun.has(34)], [34, false])
})

t.test('all of many schedules start while virtual time stands still', async (t) => {
  await using own = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = own.client()
  let begun = 0
  for (let job = 0; job < 35; job++) client.schedule(`job-${job}`, '@daily', { catchUpMs: 60_000 }, () => void begun++)
  await own.advance(0)
  t.equal(begun, 35)
})

t.test('a function must know the last time before now, but none before its catch-up', async (t) => {
  await using own = await TestCluster.start({ time: 'virtual', nodes: 1 })
  own.setDate('2026-12-24T12:30:00Z')
  const client = own.client()
  const hourMs = 3_600_000
  const hourlySince = (first: string) => (after: Date) => {
    if (after < new Date(first)) throw new RangeError('the calendar begins later')
    return new Date((Math.floor(after.getTime() / hourMs) + 1) * hourMs)
  }
  t.throws(() => client.schedule('job', hourlySince('2026-12-24T12:30:00Z'), () => {}), RangeError)
  const schedule = client.schedule('job', hourlySince('2026-12-23T12:30:00Z'), { catchUpMs: 24 * hourMs }, () => {})
  t.same(schedule.next, new Date('2026-12-24T13:00:00Z'))
})

t.test('another machine takes over from one that stops in the middle of a run', async (t) => {
  const { begun, errors, start } = jobOf(t)
  const { work, finish } = slowWork()
  start({ work, retryMs: 100 })
  start({ clockAheadMs: -500 })
  await cluster.advance(2_000)
  const paused = await cluster.pauseHolder(t.name)
  await cluster.advance(3_000)
  paused.resume()
  finish()
  await cluster.advance(3_000)
  t.same(begun, ['2026-12-24T23:59:00Z 1', '2026-12-24T23:59:00Z 2'])
  t.match(errors, { length: 1, 0: { code: 'lock_lost' } })
})

t.test('a single process retries a failed run, gives up, and continues with the next run', async (t) => {
  const { begun, errors, start } = jobOf(t)
  start({ work: () => Promise.reject(new Error('disk full')), maxAttempts: 2, retryMs: 3_000 })
  await cluster.advance(3_900)
  t.equal(begun.length, 1)
  await cluster.advance(30_000)
  t.match(errors, { length: 3, 1: { message: 'disk full' }, 2: { code: 'attempts_exhausted' } })
  await jumpTo('2026-12-25T23:59:00Z')
  t.same(begun.slice(1), ['2026-12-24T23:59:00Z 2', '2026-12-25T23:59:00Z 1'])
})

t.test('H52 a clock that jumps a year ahead and back neither catches up on a year of runs nor skips one', async (t) => {
  const { begun, start } = jobOf(t)
  start()
  for (const date of ['2027-12-25T12:00Z', '2026-12-24T23:58:58Z', '2026-12-24T23:58:58Z']) await jumpTo(date)
  t.same(begun, ['2027-12-24T23:59:00Z 1', '2026-12-24T23:59:00Z 1'])
})

t.test('runs do not pile up behind slow work or an outage', async (t) => {
  const { begun, errors, start } = jobOf(t, '*/5 * * * * *')
  const { work, finish } = slowWork()
  const clients = [start({ work }).client, start({ work }).client]
  await cluster.advance(18_000)
  finish()
  await cluster.advance(1_000)
  t.same(begun, ['2026-12-24T23:59:00Z 1', '2026-12-24T23:59:15Z 1'])
  t.same(missedIn(errors.splice(0)), ['2026-12-24T23:59:05Z', '2026-12-24T23:59:10Z'])
  const partition = cluster.partition(clients)
  await cluster.advance(19_000)
  await partition.heal()
  await cluster.advance(2_500)
  t.same(begun.slice(2), ['2026-12-24T23:59:35Z 1'])
  t.same(missedIn(errors), ['2026-12-24T23:59:20Z', '2026-12-24T23:59:25Z', '2026-12-24T23:59:30Z'])
})

t.test('H51 the runs after one whose scheduler crashed before it announced the next are reported', async (t) => {
  const { errors, start, crash, announced } = jobOf(t)
  const { client } = start({ work: ({ lock }) => lock.release({ outcome: 'done' }).then(() => crash(client)) })
  await cluster.advance(3_000)
  t.match(await announced(), { dueAt: '2026-12-24T23:59:00.000Z' })
  await jumpTo('2026-12-27T12:00Z')
  start()
  await cluster.advance(1_000)
  t.same(missedIn(errors), ['2026-12-25T23:59:00Z', '2026-12-26T23:59:00Z'])
})

t.test('a client rejects a second live schedule of a job, and keeps the first', async (t) => {
  const { errors, start } = jobOf(t)
  const { client, schedule } = start()
  const add = (name: string, signal?: AbortSignal) => client.schedule(name, '@yearly', () => {}, { signal })
  start()
  add('another job')
  void schedule.stop()
  add(t.name, AbortSignal.abort())
  const reload = new AbortController()
  add(t.name, reload.signal)
  reload.abort()
  // Other clients, other jobs and stopped schedules do not count.
  const live = add(t.name)
  for (const name of [t.name, 'another job'])
    t.throws(() => add(name), { code: 'invalid_option', message: `this client already has a schedule of job ${name}.` })
  t.not(live.next, null)
  t.same(errors, [])
})

t.test('a new schedule catches up only if it is asked to', async (t) => {
  const { begun, start } = jobOf(t)
  start()
  start({ catchUpMs: 3_600_000 })
  await cluster.advance(100)
  t.same(begun, [])
  for (const catchUpMs of [86_400_000, Infinity]) start({ catchUpMs })
  await cluster.advance(100)
  t.same(begun, ['2026-12-23T23:59:00Z 1'])
})

t.test('wrong arguments throw at once', async (t) => {
  const { start } = jobOf(t)
  for (const options of [
    { retryMs: -1 },
    { jitterMs: Infinity },
    { startDeadlineMs: 5 },
    { catchUpMs: NaN },
    { maxAttempts: 0 },
    { ttlMs: 5 },
    { timeZone: 'Berlin' },
  ])
    t.throws(() => start(options), { code: 'invalid_option' })
  t.throws(jobOf(t, '0 0 30 2 *').start, { code: 'invalid_option' })
})

t.test('with the defaults, five machines complete a run whose dependency is down for half a minute', async (t) => {
  const { begun, start } = jobOf(t)
  const upAt = cluster.now() + 32_000
  const work = () => cluster.now() >= upAt || Promise.reject(new Error('connection refused'))
  const [first] = [1, 2, 3, 4, 5].map(() => start({ work }))
  await cluster.advance(48_000)
  t.equal(begun.length, 3)
  t.match(await first?.client.runs(t.name), [{ state: 'done', attempt: 3 }])
})

t.test('a run survives a rolling deployment that replaces every process, and uses no attempt', async (t) => {
  const { errors, start } = jobOf(t)
  const old = [1, 2, 3].map(() => start({ work: untilAborted, drainMs: 0 }).client)
  await cluster.advance(2_000)
  for (const client of old) {
    start()
    await cluster.advance(100)
    await cluster.until(client.close())
  }
  await cluster.advance(100)
  t.match(await start().client.runs(t.name), [
    { state: 'done', attempt: 1, failures: [{ counted: false }, { counted: false }, { counted: false }] },
  ])
  t.same(errors, [])
})

t.test('a job that crashes its process every time runs out of attempts, and the next process reports it', async (t) => {
  const { begun, errors, start } = jobOf(t)
  for (let count = 0; count < 3; count++) {
    const client = cluster.client({ ttlMs: 1_000 })
    client.schedule(t.name, '59 23 * * *', untilAborted, { retryMs: 0 })
    await cluster.advance(2_000)
    cluster.crash(client)
  }
  start()
  await cluster.advance(2_000)
  t.match([begun.length, errors], [0, { length: 1, 0: { code: 'attempts_exhausted' } }])
})

t.test('running and starting schedulers pick up a run that was forgotten', async (t) => {
  const { begun, start, forget } = jobOf(t)
  const { client, schedule } = start()
  await cluster.advance(2_000)
  await forget('2026-12-24T23:59:00Z')
  t.same(await client.runs(t.name), [])
  await cluster.advance(31_000)
  t.equal(begun.length, 2)
  await schedule.stop()
  await forget('2026-12-24T23:59:00Z')
  start()
  await cluster.advance(100)
  t.equal(begun.length, 3)
})

for (const maxAttempts of [1, 3])
  t.test(`a forgotten run has standbys when its process crashes, with maxAttempts ${maxAttempts}`, async (t) => {
    const { begun, errors, start, crash, forget } = jobOf(t)
    const options = { maxAttempts, retryMs: 100 }
    const { client } = start({ ...options, work: (held) => begun.length > 1 && untilAborted(held) })
    start({ ...options, clockAheadMs: -5_000 })
    await cluster.advance(7_000)
    await forget('2026-12-24T23:59:00Z')
    await cluster.advance(26_000)
    t.equal(begun.length, 2)
    crash(client)
    await cluster.advance(70_000)
    if (maxAttempts === 1) t.match(errors, { length: 1, 0: { code: 'attempts_exhausted' } })
    else t.same([begun.slice(2), errors], [['2026-12-24T23:59:00Z 2'], []])
  })

t.test('a running scheduler picks up the latest run when earlier ones were forgotten after it', async (t) => {
  const { begun, errors, start, forget } = jobOf(t)
  start({ startDeadlineMs: 5_000 })
  const runs = [24, 25, 26].map((day) => `2026-12-${day}T23:59:00Z`)
  for (const run of runs) await jumpTo(run)
  for (const run of runs.toReversed()) await forget(run)
  await cluster.advance(31_000)
  t.same([begun.slice(3), errors], [['2026-12-26T23:59:00Z 1'], []])
})

t.test('a deployment during a run that has lasted several periods loses none of their runs', async (t) => {
  const { begun, errors, start } = jobOf(t, '59 * * * *')
  const { client } = start({ work: untilAborted, drainMs: 0 })
  await cluster.advance(2_000)
  await jumpTo('2026-12-25T02:10:00Z')
  start()
  await cluster.advance(100)
  await cluster.until(client.close())
  await cluster.advance(1_000)
  t.same(begun, ['2026-12-24T23:59:00Z 1', '2026-12-25T01:59:00Z 1'])
  t.same(missedIn(errors), ['2026-12-24T23:59:00Z', '2026-12-25T00:59:00Z'])
})

for (const code of ['bad_answer', 'overloaded', 'internal'] as const)
  t.test(`a read that fails with ${code} does not make a changed schedule repeat a period`, async (t) => {
    const { begun, errors, start } = jobOf(t)
    const { schedule } = start()
    await cluster.advance(2_000)
    await schedule.stop()
    const reads = t.capture(Operations.prototype, 'job', () => Promise.reject(new HoldfastError(code, code)))
    start({ when: '10 0 * * *' })
    await jumpTo('2026-12-25T00:10:00Z')
    reads.restore()
    await cluster.advance(2_000)
    t.same([begun.length, errors], [1, []])
  })

t.test('a scheduler that may not read its job still requests each run', async (t) => {
  const { begun, errors, start } = jobOf(t)
  t.capture(Operations.prototype, 'job', () => Promise.reject(new HoldfastError('forbidden', 'forbidden')))
  start()
  await cluster.advance(22_000)
  t.match([begun.length, errors], [1, { length: 1, 0: { code: 'forbidden' } }])
})

for (const when of ['30 23 * * *', '10 0 * * *'])
  t.test(`changing the cron expression to ${when} does not repeat the day that is done`, async (t) => {
    const { begun, errors, start } = jobOf(t)
    const { schedule } = start()
    await cluster.advance(2_000)
    await schedule.stop()
    start({ when, catchUpMs: 3_600_000 })
    await jumpTo('2026-12-25T00:10:00Z')
    t.equal(begun.length, 1)
    await jumpTo(when === '10 0 * * *' ? '2026-12-26T00:10:00Z' : '2026-12-25T23:30:00Z')
    t.same([begun.length, errors], [2, []])
  })

t.test('a substitution is logged once, and the next times leave its run out', async (t) => {
  const { start } = jobOf(t)
  const old = start().schedule
  await cluster.advance(2_000)
  await old.stop()
  const warnings = t.capture(process, 'emitWarning')
  const { schedule } = start({ when: '10 0 * * *' })
  const times = [new Date('2026-12-26T00:10Z'), new Date('2026-12-27T00:10Z')]
  t.same([await cluster.until(RunningSchedule.upcoming(schedule, 2)), schedule.next], [times, times[0]])
  await jumpTo('2026-12-25T00:10:00Z')
  t.match(warnings.args(), [[/skips run 2026-12-25T00:10:00Z, because run 2026-12-24T23:59:00Z /, 'HoldfastWarning']])
})

for (const [what, when] of Object.entries({
  'is too long': '59 23 * * *'.padEnd(1025),
  'has a byte order mark': '\ufeff59 23 * * *',
}))
  t.test(`a scheduler whose expression ${what} announces only its due times`, async (t) => {
    const { errors, start, announced } = jobOf(t, when)
    start()
    await cluster.advance(2_000)
    t.match([await announced(), errors], [{ dueAt: '2026-12-25T23:59:00.000Z', expression: null }, []])
  })

t.test('an extra run that has used its attempts is reported as given up', async (t) => {
  const { errors, start, post } = jobOf(t, '0 12 * * *')
  start({ maxAttempts: 1, work: () => Promise.reject(new Error('disk full')) })
  await cluster.advance(100)
  await post('run-now')
  await cluster.advance(22_000)
  t.match(errors, [{ message: 'disk full' }, { code: 'attempts_exhausted' }])
})

t.test('jitter delays a run equally in all processes, also in one that starts during the delay', async (t) => {
  const { begun, start } = jobOf(t)
  const { schedule } = start({ jitterMs: 20_000 })
  const { next } = schedule
  await cluster.advance(1_100)
  t.ok(next !== null && next > new Date('2026-12-24T23:59:00.100Z'), '`next` includes the jitter')
  t.same(schedule.next, next)
  await schedule.stop()
  for (const _ of [1, 2, 3]) start({ jitterMs: 20_000 })
  await cluster.advance(100)
  t.same(begun, [])
  await cluster.advance(20_000)
  t.same(begun, ['2026-12-24T23:59:00Z 1'])
})

t.test('a run that cannot start by its deadline is reported as missed', async (t) => {
  const { begun, errors, start } = jobOf(t)
  const lock = await start({ startDeadlineMs: 2_000 }).client.acquire(t.name)
  await cluster.advance(4_000)
  await lock.release()
  await cluster.advance(1_000)
  t.same([begun, missedIn(errors)], [[], ['2026-12-24T23:59:00Z']])
})

const expressions = { expression: { cron: '59 23 * * *', timeZone: 'UTC' }, previousExpression: null }
const hang = () => new Promise(() => {})

t.test('the time zone may be an option', async (t) => {
  const { start } = jobOf(t, '30 2 * * *')
  const timeZone = 'Europe/Berlin'
  t.same(start({ timeZone }).schedule.next, new Date('2026-12-25T01:30Z'))
  t.throws(() => start({ timeZone, when: { cron: '30 2 * * *', timeZone } }), { message: /^timeZone: applies only/ })
})

for (const how of ['maxHoldMs', 'revoke'])
  t.test(`work that hangs is reported when ${how} ends its lock, and later runs are executed`, async (t) => {
    const { begun, errors, start } = jobOf(t, '*/10 * * * * *')
    const options = how === 'revoke' ? {} : { maxHoldMs: 3_000 }
    const { client, schedule } = start({ work: () => begun.length === 1 && hang(), ...options })
    await cluster.advance(2_000)
    if (how === 'revoke') await client.revoke(t.name)
    await cluster.advance(2_500)
    t.match(errors, { length: 1, 0: { code: 'lock_lost' } })
    await cluster.advance(7_000)
    t.same([begun.at(-1), missedIn(errors)], ['2026-12-24T23:59:10Z 1', ['2026-12-24T23:59:00Z']])
    await t.resolves(cluster.until(schedule.stop()), 'stopping does not wait for the lost work')
  })

t.test('while work hangs with its lock, later runs are reported and the job is overdue', async (t) => {
  const { errors, start, crash, announced } = jobOf(t, '59 * * * *')
  const { client } = start({ work: hang })
  await cluster.advance(2_000)
  for (const hour of ['00', '01']) await jumpTo(`2026-12-25T${hour}:59:00Z`)
  t.same(missedIn(errors), ['2026-12-25T00:59:00Z'])
  t.match(await announced(), { dueAt: '2026-12-25T00:59:00.000Z', overdue: true })
  crash(client)
})

t.test(
  'without schedulers a job is overdue, the next one reports what was missed, and an extra run ends that',
  async (t) => {
    const { begun, errors, start, crash, post, announced } = jobOf(t)
    const { client } = start()
    await cluster.advance(2_000)
    crash(client)
    await jumpTo('2026-12-25T23:59:50Z')
    t.same(await announced(), { dueAt: '2026-12-25T23:59:00.000Z', overdue: false, requested: [], ...expressions })
    await jumpTo('2026-12-27T09:00:00Z')
    const times: Date[] = []
    start({ work: ({ plannedAt }) => times.push(plannedAt) })
    await cluster.advance(1_000)
    t.same(missedIn(errors.splice(0)), ['2026-12-25T23:59:00Z', '2026-12-26T23:59:00Z'])
    t.match(await announced(), { overdue: true })
    t.match(await post('run-now'), { run: '2026-12-27T09:00:04+00:00', scheduled: true })
    await cluster.advance(10_000)
    t.same([begun.slice(1), times], [['2026-12-27T09:00:04+00:00 1'], [new Date('2026-12-27T09:00:04Z')]])
    t.same(await announced(), { dueAt: '2026-12-27T23:59:00.000Z', overdue: false, requested: [], ...expressions })
    start()
    await cluster.advance(1_000)
    t.same([begun.length, errors], [2, []], 'a later scheduler neither executes nor reports the missed runs')
    await jumpTo('2026-12-27T23:59:00Z')
    t.same([begun.at(-1), errors], ['2026-12-27T23:59:00Z 1', []])
  },
)

t.test('a changed schedule is announced, and one that has ended is withdrawn', async (t) => {
  const { start, announced } = jobOf(t)
  const { schedule } = start()
  await cluster.advance(2_000)
  await schedule.stop()
  const last = new Date('2027-01-30T12:00:00Z')
  start({ when: (after) => (after < last ? last : null) })
  await cluster.advance(100)
  t.match(await announced(), { dueAt: last.toISOString() })
  await jumpTo(last.toISOString())
  t.equal(await announced(), null)
})

t.test('a scheduler executes a retried run, even after its period', async (t) => {
  const { begun, errors, start, post } = jobOf(t)
  const { client } = start({ maxAttempts: 1, work: () => begun.length > 2 || Promise.reject(new Error('disk full')) })
  await cluster.advance(4_000)
  await post('retry')
  await cluster.advance(12_000)
  t.match(errors, { length: 4, 2: { message: 'disk full' }, 3: { code: 'attempts_exhausted' } })
  await jumpTo('2026-12-25T23:58:55Z')
  await cluster.advance(4_000)
  await post('retry', { run: '2026-12-24T23:59:00Z' })
  await cluster.advance(10_000)
  t.same(begun.slice(2), ['2026-12-25T23:59:00Z 1', '2026-12-24T23:59:00Z 3'])
  t.match(await client.runs(t.name), [
    { state: 'done', attempt: 3, maxAttempts: 3, failures: { length: 2 } },
    { state: 'done', attempt: 1 },
  ])
})

t.test('a successor that is cut off during a deployment still completes the interrupted run', async (t) => {
  const { begun, errors, start } = jobOf(t, '* * * * *')
  const old = start({ work: untilAborted, drainMs: 0 }).client
  await cluster.advance(21_000)
  const partition = cluster.partition([start().client])
  await cluster.until(old.close())
  await cluster.advance(16_000)
  await partition.heal()
  await cluster.advance(3_000)
  t.same([begun, errors], [['2026-12-24T23:59:00Z 1', '2026-12-24T23:59:00Z 1'], []])
})

t.test('H52 a run that a fast clock has used up is reported when it is due', async (t) => {
  const { begun, errors, start, announced } = jobOf(t)
  const { client } = start({ clockAheadMs: 86_400_000 })
  await cluster.advance(2_000)
  await cluster.until(client.close())
  await jumpTo('2026-12-25T12:00:00Z')
  start()
  await cluster.advance(100)
  t.match(await announced(), { dueAt: '2026-12-25T23:59:00.000Z' })
  await jumpTo('2026-12-25T23:59:00Z')
  t.same([begun, missedIn(errors)], [['2026-12-25T23:59:00Z 1'], ['2026-12-25T23:59:00Z']])
  t.match(errors, { length: 1, 0: { message: /long before it was due/ } })
})

t.test('a deployment hands over an attempt that an operator added', async (t) => {
  const { begun, start, post } = jobOf(t)
  const options = { maxAttempts: 2, retryMs: 100 }
  const work: ScheduledWork = (held) => (begun.length > 2 ? untilAborted(held) : Promise.reject(new Error('down')))
  const old = start({ ...options, work, drainMs: 0 }).client
  await cluster.advance(5_000)
  await post('retry')
  await cluster.advance(11_000)
  const { client } = start(options)
  await cluster.advance(100)
  await cluster.until(old.close())
  await cluster.advance(100)
  t.match(await client.runs(t.name), [{ state: 'done', attempt: 3 }])
})

for (const known of ['the new scheduler', 'an announcement without an expression'])
  t.test(`a period that an earlier schedule completed is neither overdue nor missed after ${known}`, async (t) => {
    const { begun, errors, start, post, announced } = jobOf(t)
    const { work, finish } = slowWork()
    const old = start({ work }).schedule
    await cluster.advance(2_000)
    const stopped = old.stop()
    const when = '10 0 * * *'
    const changed = start({ when }).schedule
    await cluster.advance(100)
    await changed.stop()
    const tomorrow = { dueAt: '2026-12-26T00:10:00.000Z', overdue: false }
    t.match(await announced(), tomorrow)
    if (known !== 'the new scheduler') await post('schedule', { dueAt: '2026-12-25T00:10:00Z' })
    finish()
    await stopped
    await jumpTo('2026-12-25T12:00:00Z')
    start({ when })
    await cluster.advance(100)
    t.match(await announced(), tomorrow)
    t.same([begun.length, errors], [1, []])
  })

for (const count of [1, 2])
  t.test(`with ${count} schedulers, an extra run follows a run that outlasts its period`, async (t) => {
    const { begun, start, post } = jobOf(t, '* * * * *')
    const { work, finish } = slowWork()
    for (let index = 0; index < count; index++) start({ work })
    await cluster.advance(20_000)
    const { run } = Object(await post('run-now'))
    await cluster.advance(50_000)
    finish()
    await cluster.advance(1_000)
    t.same(begun, ['2026-12-24T23:59:00Z 1', `${run} 1`, '2026-12-25T00:00:00Z 1'])
  })

for (const isCutShort of [true, false])
  t.test(
    `a run that an extra run overtook is ${isCutShort ? 'reported after a crash' : 'executed next'}`,
    async (t) => {
      const { begun, errors, start, crash, post } = jobOf(t)
      const other = cluster.client()
      const lock = await cluster.until(other.acquire(t.name))
      const { work, finish } = slowWork()
      const { client } = start({ work })
      await cluster.advance(5_000)
      const { run } = Object(await post('run-now'))
      await cluster.advance(10_000)
      await cluster.until(lock.release())
      await cluster.until(other.close())
      if (!isCutShort) finish()
      await cluster.advance(1_000)
      crash(client)
      await jumpTo('2026-12-25T09:00:00Z')
      start()
      await cluster.advance(60_000)
      const due = '2026-12-24T23:59:00Z'
      t.same(begun, [`${run} 1`, isCutShort ? `${run} 2` : `${due} 1`])
      t.same(missedIn(errors), isCutShort ? [due] : [])
    },
  )

t.test(
  'a missed run is neither executed nor reported after `once` has made up for it under another name',
  async (t) => {
    const { begun, errors, start, crash } = jobOf(t)
    const { client } = start()
    await cluster.advance(2_000)
    crash(client)
    await jumpTo('2026-12-26T09:00:00Z')
    const operator = cluster.client()
    await cluster.until(operator.once(t.name, '2026-12-26', () => {}))
    await cluster.until(operator.close())
    start()
    await cluster.advance(1_000)
    t.same([begun, errors], [['2026-12-24T23:59:00Z 1'], []])
  },
)

t.test('a retired schedule starts no run and is never overdue, and its work may retire it', async (t) => {
  const { begun, errors, start, announced } = jobOf(t)
  const { client, schedule } = start({ work: (): Promise<void> => client.retireSchedule(t.name) })
  const other = client.schedule('another job', '@yearly', () => {})
  await cluster.advance(12_000)
  await jumpTo('2026-12-26T12:00:00Z')
  t.same([await announced(), schedule.next, begun.length, errors], [null, null, 1, []])
  t.match(await client.runs(t.name), [{ state: 'done' }])
  t.not(other.next, null)
})

t.test(
  'a client without the schedule can retire it, but a scheduler that is still up announces it again',
  async (t) => {
    const { start, announced } = jobOf(t)
    const { schedule } = start()
    await cluster.advance(2_000)
    await cluster.client().retireSchedule(t.name)
    await cluster.advance(10_000)
    t.match(await announced(), { overdue: false })
    await schedule.stop()
    for (const _ of [1, 2]) await cluster.client().retireSchedule(t.name)
    t.equal(await announced(), null)
  },
)

for (const gap of ['a restart', 'a jump of the clock', 'a jump of the clock and a stop'] as const)
  t.test(`the runs missed in a week are named in short turns of the event loop, after ${gap}`, async (t) => {
    let calls = 0
    let most = 0
    const everyMinute = (after: Date) => (calls++, new Date((Math.floor(after.getTime() / 60_000) + 1) * 60_000))
    const { start, begun, errors } = jobOf(t, everyMinute)
    const { schedule } = start()
    await cluster.advance(3_000)
    if (gap === 'a restart') await cluster.until(schedule.stop())
    let probe = setImmediate(function turn() {
      ;[calls, most] = [0, Math.max(most, calls)]
      probe = setImmediate(turn)
    })
    t.teardown(() => clearImmediate(probe))
    cluster.setDate('2026-12-31T12:00:10Z')
    if (gap === 'a restart') start({ catchUpMs: 60_000 })
    if (gap.endsWith('stop')) await schedule.stop()
    await cluster.advance(3_000)
    // Naming them takes 18,720 calls. Virtual time fires up to 50 timers in one turn.
    t.ok(most < 3_000, `${most} calls in one turn`)
    const missed = missedIn(errors).filter((run) => run < '2026-12-31T12')
    t.same([missed.length, missed[0], missed.at(-1)], [9_360, '2026-12-25T00:00:00Z', '2026-12-31T11:59:00Z'])
    t.same(begun.slice(1), gap.endsWith('stop') ? [] : ['2026-12-31T12:00:00Z 1'])
  })
