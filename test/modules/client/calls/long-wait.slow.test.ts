// Tests waits that are longer than one request allows, for which the client opens a dedicated session.
import t from 'tap'
import { setTimeout as wait } from 'node:timers/promises'
import { ExchangeError } from '../../../../src/client/connections/exchange.ts'
import { eventually } from '../../../support/http/calling.ts'
import { gate, startWorld } from '../../../support/client/client-world.ts'

const waitMs = Infinity

t.test('a long wait queues in a session of its own, which ends with the lock', async (t) => {
  const { client, other, leases, queued, sent, member, free } = await startWorld(t)
  const holder = await other().acquire('long')
  const waiting = client.acquire('long', { waitMs, onLost: 'kill' })
  await queued('long', 1)
  t.match(leases.held, [{ what: { kind: 'session' }, onLost: 'abort' }], 'nothing is held while it waits')
  await holder.release()
  const lock = await waiting
  lock.assertHeld()
  t.match(leases.held, [
    { what: { kind: 'session' }, onLost: 'kill' },
    { what: { kind: 'lock' }, onLost: 'kill' },
  ])
  await lock.release()
  t.equal(leases.held.length, 0)
  await free('long')
  await client.close()
  t.ok(sent.some((call) => call.startsWith('DELETE /v1/sessions/')))
  const { sessions } = (await member.app.inject('/v1/sessions')).json()
  t.same(sessions, [])
})

t.test('if a long wait loses its session, it queues again in a new one', async (t) => {
  const { client, other, leases, queued, member } = await startWorld(t)
  const holder = await other().acquire('again')
  const waiting = client.acquire('again', { waitMs })
  await queued('again', 1)
  const { what } = leases.last
  if (what.kind === 'session') await member.app.inject({ method: 'DELETE', url: `/v1/sessions/${what.session}` })
  await eventually(async () => (leases.all.length > 1 ? true : null))
  await queued('again', 1)
  await holder.release()
  const lock = await waiting
  lock.assertHeld()
})

t.test('a grant after an outage counts only if the session can be renewed', async (t) => {
  for (const canBeRenewed of [true, false]) {
    const { client, leases, queued, other, sent, intercept: meddle } = await startWorld(t)
    const name = `after an outage ${canBeRenewed}`
    const holder = await other().acquire(name)
    let isOld = true
    meddle(async ({ path }, go) => {
      if (path.endsWith('/renew') && !canBeRenewed) throw new ExchangeError('refused', 'no node', { mayBeDone: false })
      const response = await go()
      if (!path.endsWith('/acquire') || !isOld) return response
      isOld = false
      return { ...response, body: { ...Object(response.body), validForMs: 0 } }
    })
    const waiting = client.acquire(name, { waitMs, timeoutMs: 50 })
    await queued(name, 1)
    // Neither the last renewal nor the grant shows that the session is still there.
    leases.last.runOut()
    await holder.release()
    const lock = await waiting
    lock.assertHeld()
    t.equal(sent.filter((call) => call === 'POST /v1/sessions').length, canBeRenewed ? 1 : 2)
  }
})

t.test('if the session of a long wait is lost, so is the lock', async (t) => {
  const { client, leases } = await startWorld(t)
  const lock = await client.acquire('with session', { waitMs })
  const { signal } = lock
  leases.last.lose()
  t.equal(signal.aborted, true)
  t.match(signal.reason, { code: 'lock_lost', details: { lock: 'with session', token: lock.token } })
  await t.rejects(lock.release(), { code: 'lock_lost' })
  await lock.release()
})

t.test('an aborted long wait leaves no queued request and no session', async (t) => {
  const { client, other, queued, member, leases, intercept: meddle } = await startWorld(t)
  await other().acquire('left')
  const abort = new AbortController()
  const waiting = client.acquire('left', { waitMs, signal: abort.signal })
  await queued('left', 1)
  meddle(async ({ method }, go) => {
    if (method === 'DELETE') await wait(20)
    return go()
  })
  abort.abort()
  await t.rejects(waiting, { code: 'aborted' })
  t.same((await client.close()).unconfirmed, [])
  t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
  await queued('left', 0)
  t.equal(leases.held.length, 0)
})

t.test('an abort while the session is being opened leaves no session', async (t) => {
  const { client, intercept: meddle, member } = await startWorld(t)
  const abort = new AbortController()
  const opened = gate()
  meddle(async ({ path }, go) => {
    const response = await go()
    if (path === '/v1/sessions') {
      abort.abort()
      opened.open()
    }
    return response
  })
  await t.rejects(client.acquire('opening', { waitMs, signal: abort.signal }), { code: 'aborted' })
  await opened.opened
  meddle(null)
  t.same((await client.close()).unconfirmed, [])
  t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
})

t.test('an unconfirmed release may be retried', async (t) => {
  const { client, intercept: meddle, free, leases } = await startWorld(t)
  const lock = await client.acquire('unconfirmed', { waitMs })
  meddle(() => new Promise(() => {}))
  for (let time = 0; time < 2; time++) await t.rejects(lock.release({ timeoutMs: 20 }), { code: 'outcome_unknown' })
  t.equal(leases.held.length, 0)
  meddle(null)
  await lock.release()
  await free('unconfirmed')
})

t.test('if another client releases a lock that has a dedicated session, the client closes that session', async (t) => {
  const { client, member, leases } = await startWorld(t)
  const sessions = async (): Promise<string[]> =>
    (await member.app.inject('/v1/sessions')).json().sessions.map(({ session }: { session: string }) => session)
  const locks = [await client.acquire('taken away', { waitMs }), await client.elect('deposed').elected()]
  for (const lease of leases.all) lease.renew(1, 0)
  const before = await sessions()
  t.equal(before.length, 2, 'a session whose lock is held stays')
  for (const { name, token } of locks)
    await member.app.inject({ method: 'POST', url: `/v1/locks/${name}/release`, payload: { token } })
  for (const lease of leases.all) lease.renew(0, 0)
  // The candidate campaigns again, in a new session.
  await eventually(async () => ((await sessions()).some((id) => before.includes(id)) ? null : true))
})
