// Tests how a session finds the locks that were taken from it, if its renewal does not list them.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { ExchangeError } from '../../../../src/client/connections/exchange.ts'
import type { ExchangeResponse } from '../../../../src/client/connections/exchange.ts'
import type { OnLost } from '../../../../src/client/index.ts'
import { lost, startWorld } from '../../../support/client/client-world.ts'
import { eventually } from '../../../support/http/calling.ts'

const notFound: ExchangeResponse = {
  status: 404,
  body: { code: 'not_found', detail: 'there is no such route' },
  cluster: null,
  leader: null,
  retryAfterMs: null,
}

function oversized(): Promise<never> {
  return Promise.reject(new ExchangeError('bad_answer', 'too many bytes', { mayBeDone: true, isOversized: true }))
}

/** Breaks one of a session's two locks. `renew` reports that without naming the lock. */
async function breakOne(t: Test, onLost: OnLost = 'abort') {
  const world = await startWorld(t)
  const session = await world.client.session({ onLost })
  const lease = world.leases.last
  const broken = await session.acquire('broken')
  const kept = await session.acquire('kept')
  await world.other().break('broken')
  const path = `/v1/sessions/${session.id}`
  return { ...world, session, lease, broken, kept, path, renew: () => lease.renew(1, 1) }
}

t.test('a session that is too large to read finds its lost lock by the list of its tokens', async (t) => {
  const { broken, kept, path, intercept, renew } = await breakOne(t)
  intercept((request, go) => (request.method === 'GET' && request.path === path ? oversized() : go()))
  renew()
  await once(broken.signal, 'abort')
  t.match(broken.signal.reason, { code: 'lock_lost', details: { endedBy: 'broken' } })
  t.equal(kept.signal.aborted, false)
})

t.test('at a node without the list of tokens, the client reads the whole session', async (t) => {
  const { broken, kept, path, intercept, renew } = await breakOne(t)
  intercept(async (request, go) => (request.path === `${path}/tokens` ? notFound : go()))
  renew()
  await once(broken.signal, 'abort')
  t.equal(kept.signal.aborted, false)
})

t.test('a failed read costs no lock, and is repeated after a later renewal', async (t) => {
  const { broken, kept, path, intercept, renew } = await breakOne(t)
  const failures = [lost, async () => ({ ...notFound, status: 400, body: { code: 'invalid_request', detail: 'no' } })]
  intercept((request, go) => (request.path === `${path}/tokens` ? failures.shift()?.(request, go) : undefined) ?? go())
  await eventually(async () => {
    renew()
    return broken.signal.aborted || null
  })
  t.same([failures, kept.signal.aborted], [[], false])
})

for (const onLost of ['abort', 'exit'] as const)
  t.test(`a response that is too large loses the session, and applies onLost '${onLost}'`, async (t) => {
    const { session, lease, leases, broken, kept, path, sent, intercept, renew } = await breakOne(t, onLost)
    intercept(async (request, go) => {
      if (request.path === `${path}/tokens`) return notFound
      return request.method === 'GET' && request.path === path ? oversized() : go()
    })
    const before = leases.all.length
    renew()
    await once(session.signal, 'abort')
    t.match(session.signal.reason, { code: 'lock_lost', message: /the response that says which is too large/ })
    t.same([broken.signal.aborted, kept.signal.aborted, lease.isRunningOut], [true, true, true])
    t.equal(sent.filter((request) => request === `GET ${path}`).length, 1)
    t.match(leases.all.slice(before), onLost === 'abort' ? [] : [{ onLost, isFixed: true }])
  })
