// Tests lock lists that are filtered with `only`.
import assert from 'node:assert/strict'
import t from 'tap'
import { locksScannedMax } from '../../../../src/lockfsm/views/queries.ts'
import { acquire, ask, get, isProblem, lockPath, openSession, post, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

/** Returns the lock names on each page. */
async function pages(query: string, after = ''): Promise<readonly (readonly string[])[]> {
  const { locks, cursor } = JSON.parse((await get(app, `/v1/locks?${query}${after}`)).text)
  const names = locks.map(({ lock }: { lock: string }) => lock)
  return cursor === null ? [names] : [names, ...(await pages(query, `&cursor=${cursor}`))]
}

/** Acquires many locks, one call at a time, because a node on a busy machine would shed part of a burst. */
async function fill(prefix: string, count: number, options: object): Promise<void> {
  for (let group = 0; group < count / 50; group++) {
    const locks = Array.from({ length: 50 }, (_, n) => `${prefix}/${group}/${n}`)
    const { status, text } = await post(app, '/v1/locks/acquire', { locks, ...options })
    assert.equal(status, 200, text)
  }
}

const ttlMs = 600_000
const waiting = { session: await openSession(app, { ttlMs }), waitMs: ttlMs, pollMs: 0 }

t.test('contended locks are those with waiters, including multi-lock waiters', async (t) => {
  for (const lock of ['a', 'b', 'c']) await acquire(app, lock, { ttlMs })
  await acquire(app, 'a', waiting)
  await post(app, '/v1/locks/acquire', { locks: ['c', 'd'], ...waiting })
  t.same(await pages('only=contended&limit=2'), [['a', 'c'], ['d']])
  t.same(await pages('only=contended&limit=3'), [['a', 'c', 'd']])
  t.same(await pages('only=contended&prefix=c'), [['c']])
  const { locks } = JSON.parse((await get(app, '/v1/locks')).text)
  t.same(
    locks.map((lock: object) => 'waitedMs' in lock),
    [true, false, true, true],
  )
  isProblem(t, await get(app, '/v1/locks?only=mine'), 'invalid_request', { field: 'only' })
})

t.test('elections are locks whose holders proclaim a value', async (t) => {
  await acquire(app, 'z/leads', { ttlMs, metadata: { value: null } })
  await acquire(app, 'z/other', { ttlMs, metadata: { values: { value: 1 } } })
  const token = tokenOf(await acquire(app, 'z/rests', { ttlMs, minHoldMs: 60_000, metadata: { value: 1 } }))
  await post(app, lockPath('z/rests', 'release'), { token })
  t.same(await pages('only=elections'), [['z/leads']])
})

t.test('campaigns also include the elections that have a candidate but no leader', async (t) => {
  await post(app, '/v1/pauses', { scope: 'y/' })
  await acquire(app, 'y/candidate', { ...waiting, metadata: { value: 1 } })
  await acquire(app, 'y/waiter', { ...waiting, metadata: { values: { value: 1 } } })
  await acquire(app, 'z/rests', { ...waiting, metadata: { value: 1 } })
  t.same(await pages('only=campaigns'), [['y/candidate', 'z/leads', 'z/rests']])
  t.same(await pages('only=elections'), [['z/leads']])
})

t.test('a page scans a limited number of locks, and the next page continues from there', async (t) => {
  await fill('m', locksScannedMax, { ttlMs })
  t.same(await pages('only=elections'), [[], ['z/leads']])
})

t.test(
  'a session with more requests than one slice is shown in full, and disappears as soon as it is closed',
  async (t) => {
    const session = await openSession(app, { ttlMs })
    await fill('s', 12_000, { session })
    const { holds } = JSON.parse((await get(app, `/v1/sessions/${session}`)).text)
    t.same([holds.length, holds.at(-1).token - holds[0].token], [12_000, 11_999])
    await ask(app, { method: 'DELETE', url: `/v1/sessions/${session}` })
    const [taken, listed] = await Promise.all([acquire(app, holds.at(-1).lock), pages('prefix=s/0/')])
    t.same([taken.status, listed], [200, [[]]])
  },
)
