import t from 'tap'
import { startGuarded } from '../../../support/http/guarded.ts'
import { acquire, ask, get, isProblem, lockPath, openSession, post, tokenOf } from '../../../support/http/calling.ts'
import { LineClient } from '../mux/line-client.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

const reason = 'it hangs'
const revoke = (lock: string) => post(app, lockPath(lock, 'revoke'), { reason })

t.test('a revoked grant still holds its lock, and its renewal fails with the reason', async (t) => {
  const token = tokenOf(await acquire(app, 'x', { owner: 'billing-7' }))
  t.match(await revoke('x'), {
    status: 200,
    body: { lock: 'x', revoked: 1, endsInMs: Number, holders: [{ token, revoked: true, reason }], sessionCount: 0 },
  })
  isProblem(t, await post(app, lockPath('x', 'renew'), { token }), 'token_stale', { endedBy: 'revoked', reason })
  t.match((await post(app, lockPath('x', 'check'), { token })).body, { valid: true, holders: [{ revoked: true }] })
  t.match((await get(app, '/v1/locks/x/events')).body, { events: [{ type: 'revoked', reason }, { type: 'granted' }] })
  t.match(await post(app, lockPath('x', 'release'), { token }), { status: 200 })
  t.match((await revoke('x')).body, { revoked: 0, endsInMs: 0, holders: { length: 0 } })
})

t.test('a holder says whether revoking it revokes its session, and a session marks its revoked locks', async (t) => {
  const isMarked = async (lock: string) =>
    Object((await get(app, `/v1/locks/${lock}`)).body['holders'])[0].revokesSession
  const revokedIn = async (session: string) =>
    Object((await get(app, `/v1/sessions/${session}`)).body['holds']).map((hold: { revoked?: true }) => hold.revoked)
  const supporting = await openSession(app, { supportsRevoke: true })
  const plain = await openSession(app)
  await acquire(app, 'lease')
  for (const lock of ['alone', 'spared']) await acquire(app, lock, { session: supporting })
  for (const lock of ['first', 'second']) await acquire(app, lock, { session: plain })
  t.strictSame(await Promise.all(['lease', 'alone', 'first'].map(isMarked)), [undefined, undefined, true])
  for (const lock of ['alone', 'first']) await revoke(lock)
  t.strictSame(await revokedIn(supporting), [true, undefined])
  t.strictSame(await revokedIn(plain), [true, true])
  t.equal(await isMarked('second'), undefined, 'a revoked session has nothing more to lose')
})

t.test('both kinds of session renewal report revoked grants and revoked sessions', async (t) => {
  const supporting = String((await post(app, '/v1/sessions', { supportsRevoke: true })).body['session'])
  const older = await openSession(app)
  const token = tokenOf(await acquire(app, 'y', { session: supporting, mode: 'shared' }))
  await acquire(app, 'y', { session: older, mode: 'shared' })
  const lines = await LineClient.to(t, app)
  lines.send({ id: 1, method: 'POST', path: lockPath('y', 'revoke'), body: { reason } })
  t.match((await lines.answer(1)).body, { revoked: 2, sessionCount: 1, sessions: [{ session: older, requests: 1 }] })

  const taken = [{ token, endedBy: 'revoked', reason }]
  t.match((await post(app, `/v1/sessions/${supporting}/renew`, {})).body, { lost: 1, taken })
  isProblem(t, await post(app, `/v1/sessions/${older}/renew`, {}), 'session_ended', { revoked: true, reason })
  t.match((await post(app, '/v1/sessions/renew', { sessions: [supporting, older] })).body, {
    renewed: [{ session: supporting, taken }],
    gone: [older],
    revoked: [{ session: older, reason }],
  })
})

t.test('a session that is closed with `revoke` keeps its locks', async (t) => {
  const session = await openSession(app)
  await acquire(app, 'z', { session })
  const close = (query: string) => ask(app, { method: 'DELETE', url: `/v1/sessions/${session}?${query}` })
  isProblem(t, await close('revoke=true&force=true'), 'invalid_request', { field: 'force' })
  t.match(await close('revoke=true&reason=gone'), { status: 204 })
  t.match((await get(app, `/v1/sessions/${session}`)).body, { revoked: true, reason: 'gone', holds: [{ lock: 'z' }] })
  isProblem(t, await acquire(app, 'other', { session }), 'session_ended', { revoked: true })
})

t.test('revoking a whole session needs the permission to operate on all locks, and is audited', async (t) => {
  const { as, acts } = await startGuarded(t, { ann: { hold: ['*'] }, bob: { operate: ['a'] }, eve: { operate: ['*'] } })
  const session = await as('ann').openSession()
  for (const lock of ['a', 'b']) await as('ann').lock('acquire', lock, { session })
  isProblem(t, await as('bob').call('POST', '/v1/locks/a/revoke', {}), 'forbidden', { session })
  isProblem(t, await as('bob').call('DELETE', `/v1/sessions/${session}?revoke=true`), 'not_owner')
  t.match(await as('eve').call('POST', '/v1/locks/a/revoke', { reason }), { status: 200 })
  t.match(acts, [
    { identity: 'bob', act: 'revokeLock', outcome: 'forbidden' },
    { identity: 'bob', act: 'closeSession', outcome: 'not_owner' },
    { identity: 'eve', act: 'revokeLock', object: { lock: 'a', reason }, owners: ['ann'], outcome: 'ok' },
  ])
})

t.test('a renewal hint goes only to connections of the holder', async (t) => {
  const { app, as, keys } = await startGuarded(t, { ann: { operate: ['*'] }, bob: { operate: ['*'] } })
  const hinted = await LineClient.to(t, app, keys.ann)
  const others = [await LineClient.to(t, app, keys.bob)]
  const token = tokenOf(await as('ann').lock('acquire', 'a', {}))
  await as('bob').call('POST', '/v1/locks/a/revoke', {})
  t.same(await hinted.find(({ renew }) => renew !== undefined), { renew: { tokens: [token], sessions: [] } })
  for (const lines of others) {
    lines.send({ id: 1, method: 'GET', path: '/v1/locks/a' })
    await lines.answer(1)
    t.notOk(lines.lines.some(({ renew }) => renew !== undefined))
  }
})
