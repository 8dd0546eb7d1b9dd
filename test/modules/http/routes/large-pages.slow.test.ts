// Tests that a page of large rows ends early, and that its cursor leads to every other row exactly once.
import t from 'tap'
import { LockClient } from '../../../../src/client/index.ts'
import {
  acquire,
  ask,
  get,
  isProblem,
  lockPath,
  openSession,
  post,
  release,
  tokenOf,
} from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())
const url = await app.listen({ host: '127.0.0.1', port: 0 })

const ttlMs = 3_600_000
const metadata = { text: 'é'.repeat(2000) }
const namesOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}${1000 + index}`)

/** Returns the `key` of all rows in the fields of all pages. */
async function readAll(path: string, keys: Readonly<Record<string, string>>) {
  const rows: unknown[] = []
  const sizes: number[] = []
  let cursor: string | null = null
  do {
    const { body, text } = await get(app, `${path}limit=1000${cursor === null ? '' : `&cursor=${cursor}`}`)
    for (const [field, key] of Object.entries(keys)) for (const row of Object(body[field])) rows.push(row[key])
    sizes.push(Buffer.byteLength(text))
    cursor = body.cursor ?? null
  } while (cursor !== null)
  return { rows, isPaged: sizes.length > 1 && Math.max(...sizes) < 1_200_000 }
}

t.test('locks, also in folders and through the client', async (t) => {
  const names = namesOf('big/', 60)
  for (const name of names)
    await Promise.all(Array.from({ length: 10 }, () => acquire(app, name, { mode: 'shared', ttlMs, metadata })))
  t.same(await readAll('/v1/locks?prefix=big/&', { locks: 'lock' }), { rows: names, isPaged: true })

  await using client = new LockClient({ endpoints: [url], followLeader: false })
  const listed: string[] = []
  for await (const { lock } of client.listLocks('big/')) listed.push(lock)
  t.same(listed, names)

  const folders = ['big/1010-/', 'big/1050-/']
  for (const name of folders.flatMap((folder) => namesOf(folder, 2))) await acquire(app, name, { ttlMs })
  const grouped = await readAll('/v1/locks?prefix=big/&folders=true&', { locks: 'lock', folders: 'prefix' })
  t.same([grouped.rows.map(String).sort(), grouped.isPaged], [[...names, ...folders].sort(), true])
})

t.test('locks with all their holders, with and without metadata', async (t) => {
  const session = await openSession(app, { ttlMs })
  for (const [prefix, count, fields] of [
    ['heavy/', 2, { metadata }],
    ['light/', 22, {}],
  ] as const) {
    const names = namesOf(prefix, count)
    for (const name of names)
      await Promise.all(Array.from({ length: 200 }, () => acquire(app, name, { mode: 'shared', session, ...fields })))
    const { rows, isPaged } = await readAll(`/v1/locks?prefix=${prefix}&allHolders=true&`, { locks: 'holders' })
    t.same([rows.map((holders) => Object(holders).length), isPaged], [names.map(() => 200), true])
  }
  await ask(app, { method: 'DELETE', url: `/v1/sessions/${session}` })
})

t.test('a page of a thousand ordinary locks is complete', async (t) => {
  await Promise.all(namesOf('small/', 1000).map((name) => acquire(app, name, { ttlMs, owner: 'web-1:4711' })))
  t.match((await get(app, '/v1/locks?prefix=small/&limit=1000')).body, { locks: { length: 1000 }, cursor: null })
})

t.test('sessions', async (t) => {
  const opened = await Promise.all(Array.from({ length: 300 }, () => openSession(app, { ttlMs, metadata })))
  const { rows, isPaged } = await readAll('/v1/sessions?', { sessions: 'session' })
  t.same([rows.map(String).sort(), isPaged], [opened.sort(), true])
})

t.test('the events of a lock', async (t) => {
  for (let round = 0; round < 300; round++)
    await release(app, 'busy', { token: tokenOf(await acquire(app, 'busy', { ttlMs, metadata })) })
  const { rows, isPaged } = await readAll('/v1/locks/busy/events?', { events: 'id' })
  t.same([rows.length, new Set(rows).size, isPaged], [600, 600, true])
  isProblem(t, await get(app, '/v1/locks/busy/events?cursor=bDph'), 'invalid_request', { field: 'cursor' })
})

t.test('jobs, and the runs of a job', async (t) => {
  const label = '€'.repeat(256)
  const fail = async (job: string, once: string): Promise<void> => {
    const token = tokenOf(await acquire(app, job, { once, ttlMs, owner: label, maxAttempts: 1, keep: true }))
    await post(app, lockPath(job, 'release'), { token, outcome: 'failed', cause: label })
  }
  const jobs = namesOf('job/', 800)
  await Promise.all(jobs.map((job) => fail(job, 'today')))
  t.same(await readAll('/v1/jobs?prefix=job/&', { jobs: 'job' }), { rows: jobs, isPaged: true })

  const runs = namesOf('run-', 800)
  for (const run of runs) await fail('nightly', run)
  t.same(await readAll('/v1/jobs/nightly?', { runs: 'name' }), { rows: runs.toReversed(), isPaged: true })
})

t.test('the client lists the 100 most recent runs, even if their failures fill more than a page', async (t) => {
  const label = '€'.repeat(256)
  const runs = namesOf('run-', 110)
  for (const once of runs)
    for (let attempt = 0; attempt < 7; attempt++) {
      const token = tokenOf(await acquire(app, 'flaky', { once, ttlMs, owner: label, maxAttempts: 7, keep: true }))
      await post(app, lockPath('flaky', 'release'), { token, outcome: 'failed', cause: label })
    }
  t.ok(Object((await get(app, '/v1/jobs/flaky')).body)['runs'].length < 100, 'the first page ends early')

  await using client = new LockClient({ endpoints: [url], followLeader: false })
  const listed = await client.runs('flaky')
  t.same(
    listed.map(({ name }) => name),
    runs.toReversed().slice(0, 100),
  )
})
