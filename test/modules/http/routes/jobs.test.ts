import t from 'tap'
import { acquire, ask, get, isProblem, post, release, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

const once = '2026-12-24'
const moment = /^2\d{3}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/
const forget = (path: string) => ask(app, { method: 'DELETE', url: `/v1/jobs/${path}` })

t.test('a run fails, completes at the second attempt, and is then rejected with its time and owner', async (t) => {
  await release(app, 'backup', { token: tokenOf(await acquire(app, 'backup', { once })), outcome: 'failed' })
  const second = await acquire(app, 'backup', { once, owner: 'two\nlines' })
  t.match(second.body, { run: once, attempt: 2 })
  t.match((await get(app, '/v1/jobs/backup')).body, { runs: [{ state: 'running', requestId: undefined }] })
  await release(app, 'backup', { token: tokenOf(second), outcome: 'done' })
  const refused = await acquire(app, 'backup', { once })
  isProblem(t, refused, 'already_done')
  t.match(refused.body, {
    detail: 'run "2026-12-24" was done by "two\\nlines" at 2',
    run: { state: 'done', attempt: 2, maxAttempts: 3, requestId: second.body['requestId'], endedAt: moment },
  })
})

t.test('`confirm: false` needs no `once`, but `confirm: true` does', async (t) => {
  t.match(await acquire(app, 'plain', { confirm: false }), { status: 200, body: { mustConfirm: undefined } })
  t.match(await acquire(app, 'plain', { confirm: true }), { status: 400, body: { field: 'confirm' } })
})

t.test('a run that was given up can be forgotten, whatever its name', async (t) => {
  for (const run of ['a b+c&d=/%', '..', '__proto__', '\ufffd', '🎄'.repeat(32)]) {
    const asked = { once: run, maxAttempts: 1 }
    await release(app, 'odd', { token: tokenOf(await acquire(app, 'odd', asked)), outcome: 'failed' })
    isProblem(t, await acquire(app, 'odd', asked), 'attempts_exhausted')
    t.same((await forget(`odd?run=${encodeURIComponent(run)}`)).body, { job: 'odd', forgotten: 1 })
  }
  t.same((await get(app, '/v1/jobs/odd')).body, {
    job: 'odd',
    waiting: 0,
    runs: [],
    reopened: [],
    schedule: null,
    cursor: null,
  })
})

t.test('jobs are listed by prefix, page by page', async (t) => {
  for (const job of ['list/b', 'list/a', 'other']) await acquire(app, job, { once })
  await acquire(app, 'list/c')
  await acquire(app, 'list/c', { once, waitMs: 60_000, pollMs: 0 })
  const first = (await get(app, '/v1/jobs?prefix=list/&limit=2')).body
  t.match(first, { jobs: [{ job: 'list/a', runCount: 1, last: { name: once, startedAt: moment } }, { job: 'list/b' }] })
  const second = await get(app, `/v1/jobs?prefix=list/&cursor=${String(first['cursor'])}`)
  t.same(second.body, { jobs: [{ job: 'list/c', waiting: 1, runCount: 0, last: null, schedule: null }], cursor: null })
})

t.test('invalid run options are rejected, and the error names the field', async (t) => {
  const names = ['', ' ', 'monday ', 'monday\r', 'a\0b', '\ufeffa', '\ud800', 'é'.repeat(65), 20261224, true]
  const wrong = {
    once: [...names.map((name) => ({ once: name })), { once, mode: 'shared' }, { once, limit: 1 }],
    maxAttempts: [{ maxAttempts: 2 }, ...[0, 1.5, 1001].map((maxAttempts) => ({ once, maxAttempts }))],
  }
  for (const [field, bodies] of Object.entries(wrong))
    for (const body of bodies) isProblem(t, await acquire(app, 'wrong', body), 'invalid_request', { field })
  isProblem(t, await release(app, 'wrong', { token: 1, outcome: 'ok' }), 'invalid_request', { field: 'outcome' })
  for (const query of ['run=', 'run=%ff', 'name=a']) isProblem(t, await forget(`backup?${query}`), 'invalid_request')
  t.same((await get(app, '/v1/jobs?prefix=wrong')).body, { jobs: [], cursor: null })
})

t.test(
  'a confirmed attempt fails with a cause, backs off, and shows in the pages of runs and the metrics',
  async (t) => {
    const path = (verb: string) => `/v1/locks/nightly/${verb}`
    const first = await post(app, path('acquire'), { once: 'first' })
    await post(app, path('release'), { token: first.body.token, outcome: 'done' })
    const { token, mustConfirm } = (
      await post(app, path('acquire'), { once: 'second', confirm: true, retryMs: 60_000 })
    ).body
    t.equal(mustConfirm, true)
    t.match(await post(app, path('confirm'), { token }), { status: 200, body: { lock: 'nightly', token } })
    t.match((await post(app, path('release'), { token, cause: 'why' })).body, {
      code: 'invalid_request',
      field: 'cause',
    })
    await post(app, path('release'), { token, outcome: 'failed', cause: 'why' })
    t.match((await post(app, path('acquire'), { once: 'second' })).body, { code: 'lock_held', detail: /backoff/ })
    t.match((await post(app, path('acquire'), { keep: true })).body, { code: 'invalid_request', field: 'keep' })
    const { runs, cursor } = (await get(app, '/v1/jobs/nightly?limit=1')).body
    t.match(runs, { length: 1, 0: { retryInMs: Number, failures: [{ attempt: 1, cause: 'why', counted: true }] } })
    t.match((await get(app, `/v1/jobs/nightly?cursor=${String(cursor)}`)).body, {
      runs: [{ name: 'first' }],
      cursor: null,
    })
    const { text } = await get(app, '/metrics')
    for (const series of [
      'failing{lock="nightly"} 1',
      'failures_total{lock="nightly"} 1',
      'last_success_timestamp_seconds{lock="nightly"}',
    ])
      t.ok(text.includes(`holdfast_job_${series}`), series)
  },
)

t.test('a schedule takes a time with an offset, and only a scheduled job gets an extra run', async (t) => {
  const announce = (dueAt: unknown) => post(app, '/v1/jobs/sync/schedule', { dueAt })
  for (const dueAt of ['', '2030-01-01', '2030-01-01T00:00:00', '2030-13-01T00:00:00Z', '1969-01-01T00:00:00Z', 5])
    isProblem(t, await announce(dueAt), 'invalid_request', { field: 'dueAt' })
  isProblem(t, await post(app, '/v1/jobs/sync/run-now', {}), 'not_runnable')
  await announce('2020-01-01T02:00:00+01:00')
  const { run } = (await post(app, '/v1/jobs/sync/run-now', {})).body
  const schedule = {
    dueAt: '2020-01-01T01:00:00.000Z',
    overdue: true,
    requested: [run],
    expression: null,
    previousExpression: null,
  }
  t.same((await get(app, '/v1/jobs?prefix=sync')).body['jobs'], [
    { job: 'sync', waiting: 0, runCount: 0, last: null, schedule },
  ])
})

t.test('an expression is stored as text, up to its size limit', async (t) => {
  const announce = (expression: object | null) =>
    post(app, '/v1/jobs/text/schedule', { dueAt: '2030-01-01T00:00:00Z', expression })
  const largest = { cron: '🕑'.repeat(1024), timeZone: '🌍'.repeat(256) }
  const markup = { cron: '<b>\n\u001b[2J', timeZone: '' }
  t.equal((await announce(null)).status, 204)
  await announce(largest)
  await announce(markup)
  for (const [field, text] of Object.entries(largest))
    for (const invalid of [`${text}x`, '\ufeff', '\ud800', undefined])
      isProblem(t, await announce({ ...largest, [field]: invalid }), 'invalid_request', { field: new RegExp(field) })
  t.has((await get(app, '/v1/jobs/text')).body, { schedule: { expression: markup, previousExpression: largest } })
})

t.test(
  'a node announces the expression of a scheduler, and warns it of a substitution and a disagreement',
  async (t) => {
    const cursors = new Map<string, unknown>()
    const warningsAt = async (cron: string, minute: number) => {
      const now = Date.UTC(2020, 0, 1, 2, minute)
      const { body } = await post(app, '/v1/jobs/moved/next', { cron, now, cursor: cursors.get(cron) })
      cursors.set(cron, body.cursor)
      return body['warnings']
    }
    const old = '0 2 * * *'
    const changed = '30 2 * * *'
    await release(app, 'moved', { token: tokenOf(await acquire(app, 'moved', { once: '2020-01-01T02:00:00Z' })) })
    const substitution = /^job moved skips run 2020-01-01T02:30:00Z, because run 2020-01-01T02:00:00Z /
    for (let minute = 1; minute < 16; minute += 2)
      t.match([await warningsAt(old, minute), await warningsAt(changed, minute)], [[], [substitution]])
    await warningsAt(old, 16)
    t.match(await warningsAt(changed, 16), [substitution, /different schedules .* "30 2 \* \* \*" in UTC/])
    const schedule = { expression: { cron: changed, timeZone: 'UTC' }, previousExpression: { cron: old } }
    t.has((await get(app, '/v1/jobs/moved')).body, { schedule })
  },
)

t.test('a run that is released without an outcome is given up, until an operator retries it', async (t) => {
  const releases = {
    alone: (token: number) => release(app, 'alone', { token }),
    together: (token: number) => post(app, '/v1/locks/release', { locks: [{ lock: 'together', token }] }),
  }
  for (const [job, send] of Object.entries(releases)) {
    const { text } = await send(tokenOf(await acquire(app, job, { once: 'run' })))
    t.match(text, /"givenUp":true/, job)
    const run = { state: 'given_up', failures: [{ cause: 'the lock was released without an outcome' }] }
    t.match((await get(app, `/v1/jobs/${job}`)).body, { runs: [run] }, job)
    t.match((await acquire(app, job, { once: 'run' })).body, { code: 'attempts_exhausted' }, job)
    await post(app, `/v1/jobs/${job}/retry`, {})
    const token = tokenOf(await acquire(app, job, { once: 'run' }))
    t.same((await release(app, job, { token, outcome: 'done' })).body, { lock: job, token, released: true })
    t.match((await acquire(app, job, { once: 'run' })).body, { code: 'already_done' }, job)
  }
})

t.test('a repeated release reports that the run was given up, and the outcome done still completes it', async (t) => {
  const lock = 'forgetful'
  const token = tokenOf(await acquire(app, lock, { once: 'run' }))
  t.same((await release(app, lock, { token })).body, { lock, token, released: true, givenUp: true })
  t.same((await release(app, lock, { token })).body, { lock, token, released: true, repeated: true, givenUp: true })
  const together = await post(app, '/v1/locks/release', { locks: [{ lock, token }] })
  t.same(together.body, { released: [{ lock, token, repeated: true, givenUp: true }], stale: [] })
  t.same((await release(app, lock, { token, outcome: 'done' })).body, { lock, token, released: true, late: true })
  t.match((await acquire(app, lock, { once: 'run' })).body, { code: 'already_done' })
})

t.test('a release without an outcome does not complete a run whose lock was lost', async (t) => {
  const token = tokenOf(await acquire(app, 'broken', { once: 'run' }))
  await post(app, '/v1/locks/broken/break', {})
  t.match((await release(app, 'broken', { token })).body, { code: 'token_stale' })
  t.match((await release(app, 'broken', { token, outcome: 'done' })).body, { late: true })
})
