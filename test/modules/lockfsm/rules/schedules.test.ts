// Tests the schedules of jobs, and the runs that operators request.
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import { extraRunName } from '../../../../src/base/run-names.ts'
import { beginDelta, takeDelta } from '../../../../src/lockfsm/checkpoint/delta.ts'
import { jobHealth, listJobs, viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import { jobMetricsText } from '../../../../src/telemetry/job-metrics.ts'
import { Table } from '../table.ts'

const lock = asLockName('x')
const once = '2030-01-01T02:00:00Z'

const announce = (table: Table, dueAt: number | null, job = 'x') =>
  table.send({ kind: 'announceSchedule', lock: asLockName(job), dueAt }).result
const retry = (table: Table, run: string | null = null) => table.send({ kind: 'retryRun', lock, run }).result
const runNow = (table: Table, second: number) =>
  table.send({ kind: 'runNow', lock, run: extraRunName(1000 * second) }).result
const requested = (table: Table) => viewJob(table.state, lock).schedule?.requested

t.test('a schedule makes a job exist, survives a restart, and ends with its scheduler or the job', async (t) => {
  const table = new Table().as('ann')
  for (const end of [() => announce(table, null), () => table.send({ kind: 'forgetRuns', lock, run: null })]) {
    announce(table, 5)
    table.reload()
    t.match(viewJob(table.state, lock).schedule, { dueAt: 5, identity: 'ann' })
    end()
    t.same([table.state.jobs.byName.size, table.state.accounts.size, table.state.liveBytes], [0, 0, 0])
  }
})

t.test('a checkpoint replaces the stored schedule with the latest', async (t) => {
  const table = new Table()
  announce(table, 1)
  beginDelta(table.state)
  for (const dueAt of [2, 3]) announce(table, dueAt)
  const changes = takeDelta(table.state).take(100)
  t.match(
    changes.filter((change) => 'record' in change && change.record.kind === 'schedule'),
    { length: 2, 0: { kind: 'put', record: { dueAt: 3 } }, 1: { kind: 'remove', record: { dueAt: 1 } } },
  )
})

t.test('schedules count toward the job quota of an identity', async (t) => {
  const table = new Table().as('ann', { limit: 1 })
  announce(table, 1)
  t.match([announce(table, 2), announce(table, 1, 'y')], [{ kind: 'done' }, { code: 'quota_exceeded', limit: 'jobs' }])
})

const inUtc = (cron: string) => ({ cron, timeZone: 'UTC' })

/** Announces, and returns the cron expressions that the job has afterwards: the current and the previous one. */
function announceCron(table: Table, dueAt: number, cron?: string) {
  table.send({ kind: 'announceSchedule', lock, dueAt, expression: cron === undefined ? undefined : inUtc(cron) })
  table.reload()
  const { schedule } = viewJob(table.state, lock)
  return [schedule?.expression?.cron ?? null, schedule?.previousExpression?.cron ?? null]
}

t.test('a schedule has the announced expression, and the one before', async (t) => {
  const table = new Table()
  t.same(announceCron(table, 1, 'a'), ['a', null])
  t.same(announceCron(table, 1, 'b'), ['b', 'a'], 'the due time need not change')
  t.same(announceCron(table, 2, 'b'), ['b', 'a'])
  t.same(announceCron(table, 2), ['b', 'a'], 'an older scheduler that agrees changes nothing')
  t.same(announceCron(table, 3), [null, 'a'], 'an older scheduler may have another schedule')
  t.same(announceCron(table, 3, 'b'), ['b', 'a'])
  t.same(announceCron(table, 3, 'a'), ['a', 'b'], 'a rollback')
})

t.test('cluster version 8 stores no expression', async (t) => {
  t.same(announceCron(new Table({ version: 8 }), 1, 'a'), [null, null])
})

t.test('expressions count toward the memory of the identity that announced last', async (t) => {
  const table = new Table()
  const bytesOf = (identity: string) => table.state.accounts.get(identity)?.bytes ?? 0
  announceCron(table.as('ann'), 1, 'a'.repeat(1000))
  t.ok(bytesOf('ann') > 1000)
  announceCron(table.as('bob'), 1, 'b'.repeat(1000))
  t.same([bytesOf('ann'), bytesOf('bob') > 2000], [0, true])
  announce(table, null)
  t.same([table.state.accounts.size, table.state.liveBytes], [0, 0])
})

t.test('at the memory limit, a schedule gets its due time, but no new expression', async (t) => {
  const table = new Table()
  announceCron(table, 1, 'a')
  table.send({ kind: 'nodeCapacity', memoryBytes: 1, shortage: null })
  t.same(announceCron(table, 2, 'a'), ['a', null])
  t.same(announceCron(table, 3, 'b'), [null, 'a'])
  t.equal(viewJob(table.state, lock).schedule?.dueAt, 3)
})

t.test('at the memory limit, an announcement that changes only the expression is rejected', async (t) => {
  const table = new Table()
  announceCron(table, 1, 'a')
  table.send({ kind: 'nodeCapacity', memoryBytes: 1, shortage: null })
  const resultOf = (cron: string) =>
    table.send({ kind: 'announceSchedule', lock, dueAt: 1, expression: inUtc(cron) }).result
  t.match(resultOf('a'), { kind: 'done' })
  t.match(resultOf('b'), { code: 'quota_exceeded', limit: 'memory' })
})

t.test('a retry gives a run that was given up one more attempt, and keeps its failures', async (t) => {
  const table = new Table()
  announce(table, 1)
  table.fail(table.hold({ once, maxAttempts: 1 }).token, { cause: 'disk full' })
  t.match([retry(table), retry(table)], { 1: { kind: 'runRequested', run: once, scheduled: true } })
  t.same(requested(table), [once])
  t.match(table.hold({ once, maxAttempts: 1 }), { attempt: 2 })
  t.match(retry(table), { code: 'not_runnable', why: 'running' })
  table.fail()
  t.match(viewJob(table.state, lock).runs, [{ state: 'given_up', failures: [{ cause: 'disk full' }, { attempt: 2 }] }])
  t.same([requested(table), jobHealth(table.state)[0]?.failures], [[], 2])
})

t.test('a retry ends the backoff, so that a standby takes over at once', async (t) => {
  const table = new Table()
  table.fail(table.hold({ once, retryMs: 60_000 }).token)
  const standby = table.acquire({ once, waitMs: 600_000, pollMs: 600_000 })
  t.match(retry(table, once), { scheduled: false })
  table.at(1)
  t.match(table.lastResult(standby), { kind: 'granted', attempt: 2 })
})

t.test('only a failed run can be retried, and only a scheduled job gets an extra run', async (t) => {
  const table = new Table()
  t.match([retry(table), runNow(table, 1)], [{ why: 'unknown' }, { why: 'not_scheduled' }])
  table.release(table.hold({ once }).token)
  t.match([retry(table), retry(table, 'other')], [{ why: 'done' }, { why: 'unknown' }])
})

t.test('an extra run is requested once until it begins, and at most ten are pending', async (t) => {
  const table = new Table()
  announce(table, 1)
  t.match([runNow(table, 0), runNow(table, 1)], { 1: { run: '1970-01-01T00:00:00+00:00' } })
  for (let second = 1; second <= 10; second++) {
    table.fail(table.hold({ once: extraRunName(1000 * (second - 1)) }).token)
    t.match(runNow(table, second), second < 10 ? { kind: 'runRequested' } : { limit: 'requestedRuns' })
  }
  table.release(table.hold({ once: extraRunName(0) }).token)
  t.same(requested(table)?.length, 9)
  t.match(runNow(table, 0), { why: 'too_soon' })
})

t.test("neither another identity's jobs nor one-off jobs displace the metrics of a scheduled job", async (t) => {
  const table = new Table().as('ann')
  for (let count = 0; count < 201; count++) announce(table, 0, `a/${count}`)
  table.as('bob')
  for (let count = 0; count < 200; count++) table.hold({ lock: `b/${count}`, once })
  for (let count = 0; count < 200; count++) table.release(count + 1, { lock: `b/${count}` })
  announce(table, 1_000, 'b/nightly')
  const lines = (await jobMetricsText(table.state, 61_000, () => true)).split('\n')
  for (const line of [
    'job_overdue{lock="a/0"} 1',
    'jobs_overdue_unlisted 1',
    'job_overdue{lock="b/nightly"} 0',
    'job_due_timestamp_seconds{lock="b/nightly"} 1',
  ])
    t.ok(lines.includes(`holdfast_${line}`), line)
  t.equal(lines.filter((line) => line.startsWith('holdfast_job_failing{')).length, 400)
})

for (const [version, state] of [
  [6, 'given_up'],
  [7, 'failed'],
] as const)
  t.test(
    `at version ${version}, a shutdown during an attempt that an operator added leaves the run ${state}`,
    async (t) => {
      const table = new Table({ version })
      announce(table, 1)
      const attempt = () => table.hold({ once, maxAttempts: 2 }).token
      for (const _ of [1, 2]) table.fail(attempt())
      retry(table)
      table.fail(attempt(), { isInterrupted: true })
      t.match(viewJob(table.state, lock).runs, [{ state }])
      if (version === 6) return
      t.same(requested(table), [once])
      table.fail(attempt())
      t.match(viewJob(table.state, lock).runs, [{ state: 'given_up', attempt: 3 }], 'the run gains no further attempt')
    },
  )

for (const [monday, tuesday] of [
  ['2030-01-07', '2030-01-08'],
  ['monday', 'tuesday'],
] as const)
  t.test(`retrying the run ${monday} does not make it the latest, whatever its outcome`, async (t) => {
    const table = new Table()
    const attempt = (run: string) => table.hold({ once: run, maxAttempts: 1 }).token
    const shown = () => [
      listJobs(table.state, { prefix: '', after: null, limit: 1 }).jobs[0]?.last?.name,
      jobHealth(table.state)[0]?.isFailing,
    ]
    for (const run of ['sunday', monday, tuesday]) table.fail(attempt(run))
    retry(table, monday)
    table.release(attempt(monday))
    t.same(shown(), [tuesday, true])
    t.match(retry(table), { kind: 'runRequested', run: tuesday })
    table.release(attempt(tuesday))
    retry(table, 'sunday')
    table.fail(attempt('sunday'))
    t.same(shown(), [tuesday, false])
  })
