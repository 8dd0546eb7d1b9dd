import t from 'tap'
import { acquire, ask, get, isProblem, lockPath, openSession, post, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

const breakLock = (lock: string, body: object = {}) => post(app, lockPath(lock, 'break'), body)

t.test('the holder of a broken lock receives the reason', async (t) => {
  const requestId = 'one-of-sixteen-or-more'
  const token = tokenOf(await acquire(app, 'x', { requestId, owner: 'billing-7' }))
  const broken = await breakLock('x', { reason: 'billing-7 hangs' })
  t.match(broken, { status: 200, body: { lock: 'x', ended: 1, holders: [{ owner: 'billing-7', token }] } })
  const renewed = await post(app, lockPath('x', 'renew'), { token })
  isProblem(t, renewed, 'token_stale', { endedBy: 'broken', reason: 'billing-7 hangs' })
  const checked = await post(app, lockPath('x', 'check'), { token })
  t.match(checked.body, { valid: false, endedBy: 'broken', reason: 'billing-7 hangs' })
  isProblem(t, await breakLock('x', { token }), 'token_stale')
  t.match((await breakLock('x')).body, { ended: 0, holders: { length: 0 } })
  t.match((await get(app, `/v1/locks/x/requests/${requestId}`)).body, { endedBy: 'broken' })
})

t.test('a session learns with its next renewal that a lock was taken from it', async (t) => {
  const session = await openSession(app)
  for (const lock of ['a', 'b']) await acquire(app, lock, { session })
  const renew = () => post(app, `/v1/sessions/${session}/renew`, {})
  t.equal((await renew()).body['lost'], undefined)
  await breakLock('a')
  t.match((await renew()).body, { requests: 1, lost: 1 })
  t.match((await post(app, '/v1/sessions/renew', { sessions: [session] })).body, { renewed: [{ lost: 1 }] })
})

t.test('a lock can have a maximum hold time and a lock delay, both validated', async (t) => {
  const held = await acquire(app, 'short', { maxHoldMs: 5_000, lockDelayMs: 3_600_000 })
  t.match(held.body, { ttlMs: 30_000 })
  t.ok(Number(held.body['validForMs']) < 5_000)
  await breakLock('short')
  t.match((await get(app, '/v1/locks/short')).body, { holders: [{ mode: 'resting' }] })
  t.equal((await acquire(app, 'exact', { maxHoldMs: 5_000, minHoldMs: 5_000 })).status, 200)
  const wrong = { maxHoldMs: 5_000, minHoldMs: 6_000 }
  isProblem(t, await acquire(app, 'other', wrong), 'invalid_request', { field: 'maxHoldMs' })
  isProblem(t, await acquire(app, 'other', { lockDelayMs: 3_600_001 }), 'invalid_request', { field: 'lockDelayMs' })
  isProblem(t, await breakLock('other', { reason: 'x'.repeat(257) }), 'invalid_request', { field: 'reason' })
})

t.test('a forced session close applies the lock delays', async (t) => {
  await using own = await startOneMember()
  const restsAfter = async (lock: string, query: string): Promise<boolean> => {
    const session = await openSession(own.app)
    tokenOf(await acquire(own.app, lock, { session, lockDelayMs: 600_000 }))
    t.match(await ask(own.app, { method: 'DELETE', url: `/v1/sessions/${session}${query}` }), { status: 204 })
    return (await get(own.app, `/v1/locks/${lock}`)).text.includes('resting')
  }
  t.ok(await restsAfter('a', '?force=true'))
  t.notOk(await restsAfter('b', '?force=false'))
  t.notOk(await restsAfter('c', ''))
  isProblem(t, await ask(app, { method: 'DELETE', url: '/v1/sessions/s-1?force=yes' }), 'invalid_request', {
    field: 'force',
  })
})
