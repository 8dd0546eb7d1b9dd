// Tests the two calls for schedulers and partition workers one at a time. test/search/sim/workers has their histories.
import t from 'tap'
import { timetableOf } from '../../../../src/client/recipes/jobs/timetable.ts'
import { oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import { memberLockOf } from '../../../../src/base/partition-groups.ts'
import { findRoute } from '../../../../src/http/mux/router.ts'
import { runNameOf } from '../../../../src/scheduling/jobs/timetable.ts'
import {
  acquire,
  eventually,
  get,
  isProblem,
  openSession,
  post,
  release,
  remove,
  tokenOf,
} from '../../../support/http/calling.ts'
import type { Answer } from '../../../support/http/calling.ts'
import { startGuarded } from '../../../support/http/guarded.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember({}, { maxVersion: oldestServedVersion })
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

const next = (job: string, body: object): Promise<Answer> => post(app, `/v1/jobs/${job}/next`, body)

/** Returns a function that calls `next` at a time, with the cursor of the call before. */
function schedulerOf(job: string, schedule: object) {
  let cursor: unknown
  return async (time: string, more: object = {}) => {
    const { body } = await next(job, { ...schedule, now: Date.parse(time), cursor, ...more })
    cursor = body.cursor
    return body
  }
}

t.test('a scheduler is told when to ask again, what to request, and what it has missed', async (t) => {
  const at = schedulerOf('report', { cron: '30 2 * * *', timeZone: 'Europe/Berlin' })
  t.match(await at('2020-01-01T01:29:57Z'), {
    job: 'report',
    run: null,
    waitMs: 0,
    askInMs: 3000,
    missed: [],
    warnings: [],
  })
  t.match((await get(app, '/v1/jobs/report')).body, { schedule: { dueAt: '2020-01-01T01:30:00.000Z' } })
  const run = '2020-01-01T01:30:00Z'
  t.match(await at(run), { run, waitMs: 86_400_000, askInMs: 10_000 })
  await release(app, 'report', { token: tokenOf(await acquire(app, 'report', { once: run })), outcome: 'done' })
  t.match(await at('2020-01-01T01:31:00Z'), { run: null, missed: [] })

  const { missed } = await at('2020-02-01T01:30:01Z')
  const message = /^job report missed more than 10 runs from 2020-01-02T01:30:00Z to 2020-01-31T01:30:00Z: no process/
  t.match(missed, [{ reason: 'late', isAbridged: true, runs: { length: 10 }, message }])
})

t.test('H51 a run whose grant is withdrawn as all schedulers end is reported by the next scheduler', async (t) => {
  const hourly = { cron: '0 * * * *' }
  const run = '2020-01-01T01:00:00Z'
  for (const job of ['crash', 'stop-after-withdrawal']) {
    const standby = schedulerOf(job, hourly)
    await standby('2020-01-01T00:59:00Z')
    const requestId = `request-before-the-${job}`
    const token = tokenOf(await acquire(app, job, { once: run, confirm: true, requestId }))
    const isConfirmed = job !== 'crash'
    if (isConfirmed) await post(app, `/v1/locks/${job}/confirm`, { token })
    await standby(run)
    const dueAt = isConfirmed ? '2020-01-01T02:00:00.000Z' : '2020-01-01T01:00:00.000Z'
    const unconfirmed = isConfirmed ? undefined : true
    t.match((await get(app, `/v1/jobs/${job}`)).body, { runs: [{ unconfirmed }], schedule: { dueAt } }, job)
    await remove(app, `/v1/locks/${job}/requests/${requestId}`)
    if (job === 'stop-after-withdrawal') await standby('2020-01-01T01:00:01Z', { stopping: true })
    t.match(await schedulerOf(job, hourly)('2020-01-01T01:30:00Z'), { missed: [{ runs: [run] }] }, job)
  }
})

t.test('a standby that stops just after a run has begun leaves the next run announced', async (t) => {
  const standby = schedulerOf('begun', { cron: '0 * * * *' })
  const run = '2020-01-01T01:00:00Z'
  await standby('2020-01-01T00:59:00Z')
  await acquire(app, 'begun', { once: run })
  await standby(run)
  await standby('2020-01-01T01:00:01Z', { stopping: true })
  t.match((await get(app, '/v1/jobs/begun')).body, { schedule: { dueAt: '2020-01-01T02:00:00.000Z' } })
})

t.test('a scheduler that stops after its run, without a call in between, announces the next', async (t) => {
  const at = schedulerOf('brief', { cron: '0 * * * *' })
  const run = '2020-01-01T01:00:00Z'
  await at('2020-01-01T00:59:00Z')
  await at(run)
  await release(app, 'brief', { token: tokenOf(await acquire(app, 'brief', { once: run })), outcome: 'done' })
  await at('2020-01-01T01:00:01Z', { stopping: true })
  t.match((await get(app, '/v1/jobs/brief')).body, { schedule: { dueAt: '2020-01-01T02:00:00.000Z' } })
})

t.test('a stopping scheduler does not announce past a grant that it may be withdrawing', async (t) => {
  const at = schedulerOf('withdrawing', { cron: '0 * * * *' })
  const run = '2020-01-01T01:00:00Z'
  await at('2020-01-01T00:59:00Z')
  await at(run)
  await acquire(app, 'withdrawing', { once: run })
  await at('2020-01-01T01:00:01Z', { stopping: true })
  t.match((await get(app, '/v1/jobs/withdrawing')).body, { schedule: { dueAt: '2020-01-01T01:00:00.000Z' } })
})

t.test('a scheduler that starts during an outage is responsible for the runs since its start', async (t) => {
  const at = schedulerOf('booted', { cron: '0 * * * *' })
  const missed = [{ reason: 'late', runs: ['2020-01-01T01:00:00Z'] }]
  t.match(await at('2020-01-01T02:10:00Z', { uptimeMs: 75 * 60_000 }), { run: '2020-01-01T02:00:00Z', missed })
  t.match(await at('2020-01-01T02:10:01Z', { uptimeMs: 9e9 }), { missed: { length: 0 } }, 'the cursor prevails')

  const later = schedulerOf('booted-later', { cron: '0 * * * *' })
  t.match(await later('2020-01-01T02:10:00Z', { uptimeMs: 9 * 60_000 }), { run: null, missed: { length: 0 } })
  const before1970 = schedulerOf('booted-never', { cron: '@yearly' })
  await before1970('1970-01-01T00:00:01Z', { uptimeMs: 9e9 })
  t.match(await before1970('1970-01-01T00:00:02Z'), { cursor: String })
})

t.test('a stopping scheduler reports the run that it leaves behind, and requests nothing', async (t) => {
  const at = schedulerOf('left', { cron: '0 * * * *' })
  await at('2020-01-01T00:59:00Z')
  const missed = [{ reason: 'stopped', runs: ['2020-01-01T01:00:00Z'] }]
  t.match(await at('2020-01-01T01:01:00Z', { stopping: true }), { run: null, missed })
})

t.test('a run that was given up is reported once, with its cause', async (t) => {
  const at = schedulerOf('flaky', { cron: '0 * * * *', catchUpMs: 60_000 })
  const { run } = await at('2020-01-01T01:00:01Z')
  const token = tokenOf(await acquire(app, 'flaky', { once: run, maxAttempts: 1 }))
  await release(app, 'flaky', { token, outcome: 'failed', cause: 'disk full' })
  const missed = [{ reason: 'given_up', runs: [run], message: /no attempts remain; .* "disk full"$/ }]
  t.match(await at('2020-01-01T01:00:02Z'), { run: null, missed })
  for (const time of ['01:00:03', '02:00:00']) t.match(await at(`2020-01-01T${time}Z`), { missed: [] })
})

t.test('an extra run that has used its attempts is reported as given up, not as late', async (t) => {
  const at = schedulerOf('extra', { cron: '0 * * * *' })
  await at('2020-01-01T01:10:00Z')
  const { run } = (await post(app, '/v1/jobs/extra/run-now', {})).body
  t.match(await at('2020-01-01T01:10:01Z'), { run })
  const token = tokenOf(await acquire(app, 'extra', { once: run, maxAttempts: 1 }))
  await release(app, 'extra', { token, outcome: 'failed', cause: 'disk full' })
  const missed = [{ reason: 'given_up', runs: [run], message: /no attempts remain; .* "disk full"$/ }]
  t.match(await at('2020-01-01T01:10:02Z'), { run: null, missed })
  t.match(await at('2020-01-01T01:10:03Z'), { missed: [] })
})

t.test("a run is not reported as early because the scheduler's clock is ahead of the node's", async (t) => {
  const at = schedulerOf('ahead', { cron: '0 * * * *', catchUpMs: 60_000 })
  const { run } = await at('2100-01-01T01:00:01Z')
  await release(app, 'ahead', { token: tokenOf(await acquire(app, 'ahead', { once: run })), outcome: 'done' })
  t.match(await at('2100-01-01T01:00:02Z'), { run: null, missed: [] })
})

t.test('runs have the names that the Node.js client gives them, across daylight saving changes', async (t) => {
  const names: Readonly<Record<string, readonly [from: string, ...runs: string[]]>> = {
    '30 2 * * *': ['2021-03-27T00:00:00Z', '2021-03-27T01:30:00Z', '2021-03-28T01:00:00Z', '2021-03-29T00:30:00Z'],
    '15 2 * * *': ['2021-10-30T12:00:00Z', '2021-10-31T00:15:00Z', '2021-11-01T01:15:00Z'],
    '0 12 L * *': ['2020-02-01T00:00:00Z', '2020-02-29T11:00:00Z', '2020-03-31T10:00:00Z'],
    '0 12 15W * *': ['2020-02-01T00:00:00Z', '2020-02-14T11:00:00Z', '2020-03-16T11:00:00Z'],
    '0 12 * * FRI#2': ['2020-03-01T00:00:00Z', '2020-03-13T11:00:00Z', '2020-04-10T10:00:00Z'],
  }
  for (const [index, [cron, [from, ...runs]]] of Object.entries(names).entries()) {
    const when = { cron, timeZone: 'Europe/Berlin' }
    const at = schedulerOf(`named-${index}`, when)
    const timetable = timetableOf(when, Date.parse(from))
    let before = from
    await at(from)
    for (const run of runs) {
      t.same([(await at(run))['run'], runNameOf(timetable(Date.parse(before)) ?? 0)], [run, run], cron)
      before = run
    }
  }
})

t.test('only the first response warns of two day fields', async (t) => {
  const at = schedulerOf('ambiguous', { cron: '0 0 1 * MON' })
  t.match(await at('2020-01-01T01:00:00Z'), { warnings: [/match either day field/] })
  t.match(await at('2020-01-01T01:00:01Z'), { warnings: [] })
})

t.test('an ambiguous schedule that the cluster has already stored keeps working, with a warning', async (t) => {
  await using current = await startOneMember()
  const expression = { cron: '30 2 * * *', timeZone: 'IST' }
  await post(current.app, '/v1/jobs/stored/schedule', { dueAt: '2020-01-01T21:00:00Z', expression })
  const ask = (body: object) => post(current.app, '/v1/jobs/stored/next', { now: Date.parse('2020-01-01'), ...body })
  t.match(await ask(expression), { status: 200, body: { warnings: [/^the abbreviation IST is ambiguous/] } })
  isProblem(t, await ask({ ...expression, cron: '30 3 * * *' }), 'invalid_request', { field: 'timeZone' })
})

t.test('a bad expression, time zone or cursor gets a 400 that names the cause', async (t) => {
  const cron = '0 0 * * *'
  const { cursor } = (await next('checked', { cron })).body
  const cases = [
    [{ cron: '61 * * * *' }, 'cron', /is not a valid cron expression.*61/],
    [{ cron: '' }, 'cron', /is not a valid cron expression/],
    [{ cron: '0 0 30 2 *' }, 'cron', /never fires/],
    [{ cron: '* * * * * *' }, 'cron', /fires constantly/],
    [{ cron: '0 12 * * ? *' }, 'cron', /looks like an AWS schedule/],
    [{ cron, timeZone: 'Mars/Olympus' }, 'timeZone', /must be the name of a time zone.*not "Mars\/Olympus"/],
    [{ cron, timeZone: 'BST' }, 'timeZone', /is ambiguous/],
    [{ cron, timeZone: 'IST' }, 'timeZone', /is ambiguous/],
    [{ cron: '0 15 10 ? * 2-6' }, 'cron', /Sunday in Quartz/],
    [{ cron, cursor: '' }, 'cursor', /is malformed/],
    [{ cron, cursor: `${cursor}!` }, 'cursor', /is malformed/],
    [{ cron: '0 1 * * *', cursor }, 'cursor', /belongs to another job, cron expression or time zone.*gateway/],
    [{ cron, now: Date.now() * 1000 }, 'now', /must be <=/],
  ] as const
  for (const [body, field, detail] of cases)
    isProblem(t, await next('checked', body), 'invalid_request', { field, detail })
})

t.test('a bad list or session gets an error that names the cause', async (t) => {
  const session = await openSession(app, { ttlMs: 600_000 })
  const beat = (body: object, group = 'orders') => post(app, `/v1/partitions/${group}/heartbeat`, { session, ...body })
  const cases = [
    [{}, 'count', /either `count` or `names`/],
    [{ count: 1, names: ['a'] }, 'count', /either `count` or `names`/],
    [{ count: 1001 }, 'count', /must be <= 1000/],
    [{ names: [] }, 'names', /fewer than 1 items/],
    [{ names: ['a', 'a'] }, 'names', /"a" is named twice/],
    [{ names: [''] }, 'names', /non-empty/],
    [{ names: ['a\nb'] }, 'names', /"orders\/partitions\/a\\nb" must be .* without control characters/],
    [{ names: ['x'.repeat(500)] }, 'names', /1 to 512 bytes/],
    [{ names: Array.from({ length: 200 }, (_, n) => String(n).padEnd(400, 'x')) }, 'names', /65536 bytes in all/],
  ] as const
  for (const [body, field, detail] of cases) isProblem(t, await beat(body), 'invalid_request', { field, detail })
  isProblem(t, await beat({ count: 1 }, 'g'.repeat(257)), 'invalid_request', { field: 'group' })
  isProblem(t, await beat({ count: 1, session: 's-999999' }), 'session_unknown')
  t.match((await get(app, `/v1/sessions/${session}`)).body, { holds: [] })
})

for (const [revoked, lockOf] of Object.entries({
  partition: () => 'partition/partitions/0',
  member: (session: string) => memberLockOf('member', session),
}))
  t.test(`a heartbeat has the reason for the revocation of a ${revoked} lock`, async (t) => {
    const session = await openSession(app, { ttlMs: 600_000, supportsRevoke: true })
    const beat = async () => (await post(app, `/v1/partitions/${revoked}/heartbeat`, { session, count: 1 })).body
    await eventually(async () => Object((await beat())['partitions'])[0] ?? null)
    await post(app, `/v1/locks/${encodeURIComponent(lockOf(session))}/revoke`, { reason: 'bad host' })
    t.match(await beat(), { partitions: [{ action: 'stop', reason: 'revoked', revocationReason: 'bad host' }] })
  })

t.test("the largest report fits into a member's record", async (t) => {
  const session = await openSession(app, { ttlMs: 600_000 })
  const names = Array.from({ length: 1000 }, (_, n) => `${n}`.padEnd(11, '-'))
  const failure = (partition: string) => ({ partition, cause: partition.repeat(20), count: 9, lastedMs: 1e9, agoMs: 0 })
  const body = { session, names, maxPartitions: 1e15, hung: names, failures: names.slice(0, 100).map(failure) }
  for (let beat = 0; beat < 3; beat++)
    t.match(await post(app, '/v1/partitions/full/heartbeat', body), { status: 200, body: { warnings: [] } })
  t.match((await get(app, '/v1/partitions/full')).body, {
    workers: [{ state: 'standby', failing: { length: 85 }, hung: { length: 64 } }],
  })
})

t.test('both calls are available on a multiplexed connection, and have metrics', async (t) => {
  for (const path of ['/v1/jobs/a/next', '/v1/partitions/a/heartbeat']) t.ok(findRoute('POST', path), path)
  const { text } = await get(app, '/metrics')
  for (const call of ['next_run', 'heartbeat'])
    for (const result of ['ok', 'invalid_request']) t.match(text, new RegExp(`call="${call}",said="${result}"} [1-9]`))
})

t.test('both calls need the permission to hold, and act as the caller within its quota', async (t) => {
  const { as, using, node } = await startGuarded(t, {
    ann: { hold: ['orders/', 'report'], limit: 3 },
    bob: { hold: ['orders/'] },
    narrow: { hold: ['orders/partitions/'], read: ['*'] },
  })
  await eventually(() => node.replica?.table.version === node.setup.releaseInfo.maxVersion || null)
  const ann = as('ann')
  const path = '/v1/partitions/orders/heartbeat'
  const schedule = { cron: '@daily' }
  const session = (await ann.call('POST', '/v1/sessions', { ttlMs: 600_000 })).body.session
  const body = { session, count: 2 }
  isProblem(t, await using(null).call('POST', path, body), 'unauthenticated')
  isProblem(t, await as('narrow').call('POST', path, body), 'forbidden')
  isProblem(t, await as('bob').call('POST', path, body), 'not_owner')
  isProblem(t, await as('narrow').call('POST', '/v1/jobs/report/next', schedule), 'forbidden')
  t.match(await ann.call('POST', '/v1/jobs/report/next', schedule), { status: 200, body: { warnings: [] } })

  const beat = async () => (await ann.call('POST', path, body)).body
  const limited = await eventually(() => beat().then((each) => (Object(each['errors']).length > 0 ? each : null)))
  const errors = [{ partition: '1', code: 'quota_exceeded', detail: /^ann has reached its limit/ }]
  t.match(limited, { partitions: [{ partition: '0', action: 'run' }], errors, askInMs: 1000 })
  t.match(await beat(), { partitions: [{ partition: '0' }], errors }, 'a lost response is repeated')
  t.match((await ann.get('/v1/partitions/orders')).body, { workers: [{ identity: 'ann', held: 1 }] })
})
