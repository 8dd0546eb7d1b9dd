// `renewInMs` in grants, sessions and their renewals.
import t from 'tap'
import { firstRenewalMs, nextRenewalMs } from '../../../../src/service/operations/renewal-times.ts'
import { ask, lockPath } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const { app, ...member } = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

const post = (url: string, body?: object) => ask(app, { method: 'POST', url, body })
const acquire = (name: string, body?: object) => post(lockPath(name, 'acquire'), body)

t.test('the first renewal is due when two thirds of the TTL are left', (t) => {
  t.equal(firstRenewalMs({ ttlMs: 3000, validForMs: 2991 }), 991)
  t.equal(firstRenewalMs({ ttlMs: 3000, validForMs: 11_000 }), 9000, 'after a wait in the queue')
  t.equal(firstRenewalMs({ ttlMs: 3000, validForMs: 500 }), 0, 'for a late retry')
  t.equal(firstRenewalMs({ ttlMs: 3000, validForMs: 500, maxValidForMs: 9000 }), 0, 'also with a distant hold limit')
  t.end()
})

t.test('a later renewal is never due before a third of the TTL', (t) => {
  t.equal(nextRenewalMs({ ttlMs: 3000, validForMs: 0 }), 1000)
  t.equal(nextRenewalMs({ ttlMs: 3000, validForMs: 60_000 }), 58_000, 'after the TTL was shortened')
  t.end()
})

t.test('grants and their renewals say when to renew', async (t) => {
  const { body } = await acquire('one')
  t.equal(body['renewInMs'], Number(body.validForMs) - 20_000)
  t.match((await post(lockPath('one', 'renew'), { token: body.token })).body, { renewInMs: 10_000 })
  const all = (await post('/v1/locks/acquire', { locks: ['a', 'b'] })).body
  t.equal(all['renewInMs'], Number(all.validForMs) - 20_000)
})

t.test('a maximum hold time does not make renewals more frequent', async (t) => {
  const { body } = await acquire('limited', { maxHoldMs: 15_000 })
  t.match(body, { renewInMs: 10_000 })
  t.match((await post(lockPath('limited', 'renew'), { token: body.token })).body, { renewInMs: 10_000 })
})

t.test('a session says when to renew, and its locks do not', async (t) => {
  const { body } = await post('/v1/sessions', {})
  const { session } = body
  t.equal(body['renewInMs'], Number(body.validForMs) - 20_000)
  t.match((await post(`/v1/sessions/${session}/renew`)).body, { renewInMs: 10_000 })
  t.match((await post('/v1/sessions/renew', { sessions: [session] })).body, { renewed: [{ renewInMs: 10_000 }] })
  const single = await acquire('inside', { session })
  const multiple = await post('/v1/locks/acquire', { locks: ['c', 'd'], session })
  for (const grant of [single, multiple]) t.same([grant.status, 'renewInMs' in grant.body], [200, false])
})
