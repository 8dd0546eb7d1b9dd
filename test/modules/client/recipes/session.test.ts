import { once } from 'node:events'
import t from 'tap'
import type { ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { gate, lost, startWorld } from '../../../support/client/client-world.ts'

t.test('one lease keeps a session with many locks', async (t) => {
  const { client, leases, holders } = await startWorld(t)
  const session = await client.session({ ttlMs: 20_000, name: 'worker', metadata: { zone: 1 } })
  const locks = await Promise.all(['a', 'b', 'c'].map((name) => session.acquire(name)))
  t.equal(leases.all.length, 1)
  t.match(leases.last, { what: { kind: 'session', session: session.id }, ttlMs: 20_000 })
  for (const lock of locks) {
    lock.assertHeld()
    t.ok(lock.remainingMs() > 15_000)
  }
  await locks[0]?.release()
  t.same(await holders('a'), [])
  t.same(await holders('b'), ['tester'])
  t.equal(leases.held.length, 1, 'the session lives on')
  session.assertHeld()
})

t.test('two acquires of one lock in the same session exclude each other', async (t) => {
  const { client } = await startWorld(t)
  const session = await client.session()
  const first = await session.acquire('own')
  t.equal(await session.tryAcquire('own'), null)
  await first.release()
  t.ok(await session.tryAcquire('own', { retry: { attempts: 2, minMs: 1, maxMs: 1 } }))
})

t.test('close() first aborts the signals of the session’s locks, then ends its locks and waits', async (t) => {
  const { client, other, leases, queued, free, intercept: meddle } = await startWorld(t)
  const session = await client.session()
  const lock = await session.acquire('ends')
  await other().acquire('awaited')
  const waiting = session.acquire('awaited')
  await queued('awaited', 1)
  let wasAborted: boolean | null = null
  meddle(({ method, path }, go) => {
    if (method === 'DELETE' && path === `/v1/sessions/${session.id}`) {
      wasAborted = lock.signal.aborted && session.signal.aborted && leases.held.length === 0
    }
    return go()
  })
  const closing = session.close()
  await t.rejects(waiting, { code: 'closed' })
  await closing
  await session.close()
  t.equal(wasAborted, true)
  t.match(lock.signal.reason, { code: 'closed' })
  await free('ends')
  await queued('awaited', 0)
  await lock.release()
  await t.rejects(session.acquire('x'), { code: 'closed' })
  t.throws(() => session.assertHeld(), { code: 'closed' })
})

t.test('when a session is lost, so are its locks and waits', async (t) => {
  const { client, other, leases, queued } = await startWorld(t)
  const session = await client.session()
  const a = await session.acquire('a')
  const b = await session.acquire('b')
  await other().acquire('c')
  const waiting = session.acquire('c')
  await queued('c', 1)
  // At the first abort, all losses are already visible.
  const atFirstNews: boolean[] = []
  a.signal.addEventListener('abort', () => atFirstNews.push(b.remainingMs() === 0, session.remainingMs() === 0))
  leases.last.lose()
  t.same(atFirstNews, [true, true])
  for (const lock of [a, b]) t.match(lock.signal.reason, { code: 'lock_lost', details: { lock: lock.name } })
  await t.rejects(waiting, { code: 'session_ended', cause: { code: 'lock_lost' } })
  await t.rejects(session.acquire('d'), { code: 'session_ended' })
  await t.rejects(a.release(), { code: 'lock_lost' })
  await session.close()
})

t.test('if another client releases a lock of a session, only that lock is lost', async (t) => {
  const { client, leases, member } = await startWorld(t)
  const session = await client.session()
  const kept = await session.acquire('kept')
  const taken = await session.acquire('taken')
  const payload = { token: taken.token }
  await member.app.inject({ method: 'POST', url: '/v1/locks/taken/release', payload })
  const aborted = once(taken.signal, 'abort')
  leases.last.renew(1, 0)
  await aborted
  t.match(taken.signal.reason, { code: 'lock_lost', details: { endedBy: 'released', session: session.id } })
  kept.assertHeld()
  session.assertHeld()
})

t.test('closing a session aborts its pending query for its locks', async (t) => {
  const { client, leases, intercept: meddle } = await startWorld(t)
  const session = await client.session()
  await session.acquire('asked about')
  const asked = new Promise<ExchangeRequest>((resolve) => {
    meddle((request, go) => {
      if (request.method !== 'GET') return go()
      resolve(request)
      return new Promise(() => {})
    })
  })
  leases.last.renew(0, 0)
  const { signal } = await asked
  await session.close()
  t.equal(signal?.aborted, true)
})

t.test('a lock that the client itself releases does not count as lost, however late the response is', async (t) => {
  const { client, leases, intercept: meddle, sent, free } = await startWorld(t)
  const session = await client.session({ onLost: 'exit' })
  const lock = await session.acquire('given back')
  const answered = gate()
  const compared = gate()
  meddle(async ({ method, path }, go) => {
    const response = await go()
    if (path.endsWith('/release')) await answered.opened
    if (method === 'GET') compared.open()
    return response
  })
  const release = lock.release()
  await free('given back')
  leases.last.renew(0, 0)
  await compared.opened
  await new Promise((resolve) => setImmediate(resolve))
  answered.open()
  await release
  session.assertHeld()
  t.notOk(
    sent.some((call) => call.startsWith('DELETE')),
    'its session lives on',
  )
})

t.test('when the deadline of a session passes, its locks are lost', async (t) => {
  const { client, leases } = await startWorld(t)
  const session = await client.session()
  const lock = await session.acquire('slept')
  leases.last.runOut()
  t.throws(() => lock.assertHeld(), { code: 'lock_lost' })
  t.equal(session.signal.aborted, true)
  await t.rejects(session.tryAcquire('x'), { code: 'session_ended' })
})

t.test('a grant that arrives while its session closes is released', async (t) => {
  const { client, intercept: meddle, free } = await startWorld(t)
  const session = await client.session()
  const asked = gate()
  const go = gate()
  meddle(async ({ path }, pass) => {
    const response = await pass()
    if (!path.endsWith('/acquire')) return response
    asked.open()
    await go.opened
    return response
  })
  const acquiring = session.acquire('crossed')
  await asked.opened
  const closing = session.close()
  go.open()
  await t.rejects(acquiring, { code: 'closed' })
  await closing
  await free('crossed')
  t.same((await client.close()).unconfirmed, [])
})

t.test('a grant that arrives after the deadline of its session is released', async (t) => {
  const { client, intercept: meddle, leases, sent } = await startWorld(t)
  const session = await client.session()
  meddle(async ({ path }, go) => {
    const response = await go()
    if (path.endsWith('/acquire')) leases.last.runOut()
    return response
  })
  await t.rejects(session.acquire('late'), { code: 'session_ended' })
  t.ok(sent.some((call) => call.endsWith('/release')))
})

t.test('a release that arrives after the end of its session succeeds', async (t) => {
  const { client, intercept: meddle, free } = await startWorld(t)
  const session = await client.session()
  const lock = await session.acquire('crossing')
  const closed = gate()
  meddle(async ({ path }, go) => {
    if (path.endsWith('/release')) await closed.opened
    return go()
  })
  const released = lock.release()
  await session.close()
  closed.open()
  await released
  await free('crossing')
})

t.test('an unconfirmed release is retried for as long as the session lives', async (t) => {
  const { client, intercept: meddle, free } = await startWorld(t)
  const session = await client.session()
  const lock = await session.acquire('given up')
  meddle(lost)
  await t.rejects(lock.release({ timeoutMs: 40 }), { code: 'outcome_unknown' })
  meddle(null)
  await free('given up')
  session.assertHeld()
})

t.test('a session is not used if the response that opened it arrived too late', async (t) => {
  const { client, intercept: meddle, member } = await startWorld(t)
  let openings = 0
  meddle(async ({ path }, go) => {
    const response = await go()
    if (path !== '/v1/sessions') return response
    return openings++ > 0 ? response : { ...response, body: { ...Object(response.body), validForMs: 3 } }
  })
  const session = await client.session()
  t.equal(openings, 2)
  session.assertHeld()
  await session.close()
  await client.close()
  t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
})

t.test('if a session ended before the response that opened it arrived, the client opens another', async (t) => {
  const { client, intercept: meddle, member } = await startWorld(t)
  let ended: string | null = null
  meddle(async (request, go) => {
    const response = await go()
    if (request.path !== '/v1/sessions' || ended !== null) return response
    ended = Object(response.body).session
    await member.app.inject({ method: 'DELETE', url: `/v1/sessions/${ended}` })
    return lost(request, go)
  })
  const session = await client.session()
  t.not(session.id, ended)
  session.assertHeld()
  await client.close()
})

t.test('await using closes a session at the end of the block', async (t) => {
  const { client, member, free } = await startWorld(t)
  {
    await using session = await client.session()
    await session.acquire('in block')
  }
  await free('in block')
  t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
})
