// A script that checks little must not mistake another response for a grant.
import t from 'tap'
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

const hour = 3_600_000
const hold = async (lock: string, options = {}) => tokenOf(await acquire(app, lock, { ttlMs: hour, ...options }))

t.test('a wait in a session lasts for its waitMs, unless it asks for polling', async (t) => {
  await hold('waits')
  const session = await openSession(app, { ttlMs: hour })
  const waiting = acquire(app, 'waits', { session, requestId: 'long', waitMs: 200_000 })
  while ((await get(app, '/v1/locks/waits')).body['queueLength'] === 0);
  const request = member.node.replica?.table.sessions.values().next().value?.requests.values().next().value
  t.equal(request?.attempts[0]?.pollUntil, request?.deadline)
  await ask(app, { method: 'DELETE', url: `/v1/sessions/${session}` })
  isProblem(t, await waiting, 'session_ended')
})

t.test('a wait that one call cannot cover is rejected without pollMs, also in a session', async (t) => {
  const body = { session: await openSession(app, { ttlMs: hour }), requestId: 'r', waitMs: hour }
  await hold('too-long')
  const rejection = await acquire(app, 'too-long', body)
  isProblem(t, rejection, 'invalid_request', { field: 'waitMs' })
  t.match(rejection.body.detail, /send pollMs/)
  t.equal((await acquire(app, 'too-long', { ...body, pollMs: 0 })).status, 202)
})

t.test('a call without pollMs gets no 202 if another call has extended the wait, and claims no grant', async (t) => {
  const token = await hold('extended')
  const session = await openSession(app, { ttlMs: hour })
  const abort = new AbortController()
  const origin = await app.listen({ host: '127.0.0.1', port: 0 })
  const body = { session, requestId: 'r', waitMs: 200_000 }
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const longer = fetch(origin + lockPath('extended', 'acquire'), { ...init, signal: abort.signal }).catch(() => {})
  const queue = async () => Object((await get(app, '/v1/locks/extended')).body['queue'])
  while ((await queue()).length === 0);
  isProblem(t, await acquire(app, 'extended', { ...body, waitMs: 1 }), 'outcome_unknown')
  abort.abort()
  await longer
  while ((await queue())[0].attended === true);
  await release(app, 'extended', { token })
  t.match((await get(app, '/v1/locks/extended')).body, { holders: [], unclaimedCount: 1 })
})

t.test('a rejected acquire has no token, unless its caller sends Holdfast-Api', async (t) => {
  await hold('exclusive')
  await hold('shared', { mode: 'shared' })
  const ended = { requestId: 'ended-0123456789' }
  await release(app, 'ended', { token: await hold('ended', ended) })
  await release(app, 'done', { token: await hold('done', { once: 'run' }), outcome: 'done' })
  await release(app, 'failed', { token: await hold('failed', { once: 'run', maxAttempts: 1 }), outcome: 'failed' })
  const cases = [
    ['lock_held', lockPath('exclusive', 'acquire'), {}],
    ['wait_timeout', lockPath('shared', 'acquire'), { waitMs: 1 }],
    ['lock_held', '/v1/locks/acquire', { locks: ['free', 'exclusive'] }],
    ['already_released', lockPath('ended', 'acquire'), { ...ended, ttlMs: hour }],
    ['already_done', lockPath('done', 'acquire'), { once: 'run' }],
    ['attempts_exhausted', lockPath('failed', 'acquire'), { once: 'run' }],
  ] as const
  for (const [code, url, body] of cases) {
    const plain = await post(app, url, body)
    t.equal(plain.body.code, code)
    t.notMatch(plain.text, /"(token|fence)"/, code)
    t.match((await ask(app, { method: 'POST', url, body, headers: { 'holdfast-api': '5' } })).text, /"token":\d/, code)
  }
})

t.test('a session that asks for its own lock is told so, and gets its grant with the same request ID', async (t) => {
  const session = await openSession(app, { ttlMs: hour })
  const token = tokenOf(await acquire(app, 'own', { session, requestId: 'leader' }))
  for (const waitMs of [0, 1])
    t.match(
      (await acquire(app, 'own', { session, waitMs })).body.detail,
      /this session already holds the lock.*requestId/,
    )
  t.equal(tokenOf(await acquire(app, 'own', { session, requestId: 'leader' })), token)
  t.match((await acquire(app, 'own', { session: await openSession(app) })).body.detail, /another client holds/)
})
