// Tests locks that are broken or revoked while a response is lost or delayed.
import { once } from 'node:events'
import t from 'tap'
import { gate, startWorld } from '../../../support/client/client-world.ts'

const unknown = { status: 503, body: { code: 'outcome_unknown', detail: 'it may or may not have been done' } }

t.test('H56 after a lost response and a broken lock, a multi-lock releases the rest and retries', async (t) => {
  const { client, intercept: meddle } = await startWorld(t)
  const session = await client.session()
  meddle(async (_, go) => {
    meddle(null)
    const response = await go()
    await client.break('b')
    return { ...response, ...unknown }
  })
  const { locks } = await session.acquireAll(['a', 'b'], { waitMs: 20_000 })
  for (const { name, token } of locks) t.match((await client.inspect(name)).holders, [{ token }])
})

t.test('H57 a break whose response is lost is not retried', async (t) => {
  const { client, intercept: meddle, sent } = await startWorld(t)
  meddle(async (_, go) => ({ ...(await go()), ...unknown }))
  await t.rejects(client.break('x'), { code: 'outcome_unknown' })
  t.equal(sent.filter((call) => call.endsWith('/break')).length, 1)
})

t.test('H57 a revocation is retried only if it names its token', async (t) => {
  const { client, intercept: meddle, sent } = await startWorld(t)
  const { token } = await client.acquire('x')
  const loseOneAnswer = () => meddle(async (_, go) => (meddle(null), { ...(await go()), ...unknown }))
  loseOneAnswer()
  await t.rejects(client.revoke('x'), { code: 'outcome_unknown' })
  loseOneAnswer()
  t.match(await client.revoke('x', { token }), { revoked: 1, holders: [{ token }] })
  t.equal(sent.filter((call) => call.endsWith('/revoke')).length, 3)
})

t.test('H73 a grant that arrives after the renewal that listed it as revoked is released', async (t) => {
  const { client, intercept: meddle, leases, free } = await startWorld(t)
  const session = await client.session()
  meddle(async (_, go) => {
    meddle(null)
    const response = await go()
    const { holders } = await client.revoke('early')
    const { renewed, sentAt, validForMs } = leases.last
    const taken = holders.map(({ token }) => ({ token, endedBy: 'revoked' as const }))
    renewed?.({ id: 0, validForMs, requests: 1, lost: 1, taken }, { from: sentAt, ms: validForMs })
    return response
  })
  await t.rejects(session.acquire('early'), { code: 'lock_lost', details: { endedBy: 'revoked' } })
  await t.resolves(free('early'))
})

t.test('H73 a long wait does not use a grant that was revoked while its session was not being renewed', async (t) => {
  const { client, intercept: meddle, leases, other } = await startWorld(t)
  const operator = other()
  let first = 0
  meddle(async ({ path }, go) => {
    const response = await go()
    if (!path.endsWith('/acquire')) return response
    meddle(null)
    first = (await operator.revoke('late')).holders[0]?.token ?? NaN
    leases.last.runOut()
    // The response is so late that only a renewal can show that the session still exists.
    return { ...response, body: { ...Object(response.body), validForMs: 0 } }
  })
  t.ok((await client.acquire('late', { waitMs: Infinity })).token > first)
})

t.test('H49 a break is detected even if the grant arrives after the renewal that reported the loss', async (t) => {
  const { client, intercept: meddle, leases } = await startWorld(t)
  const session = await client.session()
  const compared = gate()
  meddle(async ({ method, path }, go) => {
    const response = await go()
    if (method === 'GET') setImmediate(() => compared.open())
    if (!path.endsWith('/acquire')) return response
    await client.break('early')
    leases.last.renew(1, 1)
    await compared.opened
    return response
  })
  const { signal } = await session.acquire('early')
  leases.last.renew(1, 1)
  await once(signal, 'abort')
  t.match(signal.reason, { details: { endedBy: 'broken' } })
})
