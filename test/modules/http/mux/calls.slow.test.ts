// Tests multiplexed connections: their responses, the order of the responses, and canceled calls.
import t from 'tap'
import { costs } from '../../../../src/lockfsm/collections/memory-costs.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { get, lockPath, post } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'
import { acquire, LineClient, release } from './line-client.ts'

const { app, ...member } = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

const queueOf = async (lock: string) => (await get(app, `/v1/locks/${encodeURIComponent(lock)}`)).body['queueLength']

t.test('each response is sent as soon as it is ready, regardless of request order', async (t) => {
  const client = await LineClient.to(t, app)
  client.send(acquire(1, 'order/1'), acquire(2, 'order/1', { waitMs: 60_000 }), acquire(3, 'order/2'))
  const first = await client.answer(1)
  t.match(first, { status: 200, index: Number, body: { lock: 'order/1', token: Number, mode: 'exclusive' } })
  t.match(await client.answer(3), { status: 200, body: { lock: 'order/2' } })
  t.notOk(client.lines.some(({ id }) => id === 2))
  client.send(release(4, 'order/1', first.body?.token))
  t.match(await client.answer(4), { status: 200, body: { released: true } })
  t.match(await client.answer(2), { status: 200, body: { lock: 'order/1' } })
})

t.test('a client can check the readiness of the node behind its connection', async (t) => {
  const client = await LineClient.to(t, app)
  client.send({ id: 1, method: 'GET', path: '/readyz' })
  t.match(await client.answer(1), { status: 200, body: { ready: true } })
})

t.test('session calls, reads and withdrawals can be multiplexed', async (t) => {
  const client = await LineClient.to(t, app)
  client.send({ id: 0, method: 'POST', path: '/v1/sessions', body: { ttlMs: 5000 } })
  const { status, body: { session = '' } = {} } = await client.answer(0)
  t.equal(status, 201)
  client.send(
    { id: 1, method: 'POST', path: `/v1/sessions/${session}/renew` },
    acquire(2, 'carried', { session, requestId: 'r1' }),
    { id: 3, method: 'POST', path: '/v1/sessions/renew', body: { sessions: [session, 's-999999'] } },
  )
  t.match(await client.answer(1), { status: 200, body: { session } })
  t.match(await client.answer(2), { status: 200, body: { session } })
  t.match(await client.answer(3), { status: 200, body: { renewed: [{ session }], gone: ['s-999999'] } })
  client.send(
    { id: 4, method: 'GET', path: '/v1/locks/carried?consistency=stale' },
    { id: 6, method: 'GET', path: `/v1/locks/carried/requests/r1?session=${session}` },
    { id: 7, method: 'DELETE', path: `/v1/locks/carried/requests/r1?session=${session}` },
  )
  t.match(await client.answer(4), { status: 200, body: { holders: [{ session }], appliedIndex: Number } })
  t.match(await client.answer(6), { status: 200, body: { state: 'granted' } })
  t.match(await client.answer(7), { status: 200 })
  client.send({ id: 8, method: 'DELETE', path: `/v1/sessions/${session}` })
  t.same(Object.keys(await client.answer(8)), ['id', 'status', 'index'], 'a 204 has no body')
})

t.test('an error has the same status and body as over plain HTTP', async (t) => {
  const client = await LineClient.to(t, app)
  const cases: readonly (readonly [call: object, path: string, body?: object])[] = [
    [acquire(1, 'x', { ttlMs: 5 }), lockPath('x', 'acquire'), { ttlMs: 5 }],
    [acquire(2, 'x', { what: 1 }), lockPath('x', 'acquire'), { what: 1 }],
    [acquire(3, 'x'.repeat(600)), lockPath('x'.repeat(600), 'acquire'), {}],
    [release(4, 'x', undefined), lockPath('x', 'release'), {}],
    [release(5, 'x', 77), lockPath('x', 'release'), { token: 77 }],
    [acquire(6, 'x', { session: 's-999999' }), lockPath('x', 'acquire'), { session: 's-999999' }],
  ]
  for (const [call, path, body] of cases) {
    const { status, body: problem } = await post(app, path, body)
    client.send(call)
    const { id = 0 }: { id?: number } = call
    const answer = await client.answer(id)
    const { requestId: _own, ...rest } = answer.body ?? {}
    t.match(problem, rest)
    t.equal(answer.status, status, problem.code ?? '')
  }
})

t.test('a call that cannot be multiplexed gets not_found', async (t) => {
  const client = await LineClient.to(t, app)
  const others = [
    '/v1/locks',
    '/v1/sessions',
    '/v1/sessions/s-1',
    '/v1/cluster',
    '/metrics',
    '/nothing',
    '/v1/locks/%FF',
    'x',
    '',
  ]
  others.forEach((path, id) => client.send({ id, method: 'GET', path }))
  client.send({ id: 100, method: 'PATCH', path: '/v1/locks/x' })
  for (const id of [...others.keys(), 100])
    t.match(await client.answer(id), { status: 404, body: { code: 'not_found' } })
})

t.test('the error for a path that cannot be decoded names percent-encoding', async (t) => {
  const client = await LineClient.to(t, app)
  client.send({ id: 1, method: 'POST', path: '/v1/locks/100%/acquire' })
  t.match(await client.answer(1), { status: 404, body: { code: 'not_found', detail: /not percent-encoded/ } })
})

t.test('H14 a canceled call leaves neither a queued request nor a lock', async (t) => {
  const holder = await LineClient.to(t, app)
  const client = await LineClient.to(t, app)
  holder.send(acquire(1, 'given up'))
  const { body: { token } = {} } = await holder.answer(1)
  client.send(acquire(1, 'given up', { waitMs: 60_000 }), acquire(2, 'given up', { waitMs: 60_000 }))
  while ((await queueOf('given up')) !== 2);
  client.send({ cancel: 1 }, { cancel: 1 }, { cancel: 99 })
  while ((await queueOf('given up')) !== 1);
  client.socket.destroy()
  while ((await queueOf('given up')) !== 0);
  holder.send(release(2, 'given up', token))
  await holder.answer(2)
  t.match((await get(app, '/v1/locks/given%20up')).body, { holders: { length: 0 }, queueLength: 0 })
  t.notOk(client.lines.some(({ id }) => id !== undefined))
})

t.test('a multiplexed waiter counts less toward the memory limit than one over plain HTTP', async (t) => {
  await using own = await startOneMember()
  const usedBytes = async () => Object((await get(own.app, '/v1/cluster')).body['memory']).usedBytes
  const bytesOfWaiter = async (queueLength: number, send: () => unknown) => {
    const before = await usedBytes()
    send()
    await until('the request waits', async () => own.node.replica?.table.waiting === queueLength)
    return (await usedBytes()) - before
  }
  const client = await LineClient.to(t, own.app)
  client.send(acquire(1, 'counted'))
  await client.answer(1)
  const body = { waitMs: 60_000 }
  const multiplexed = await bytesOfWaiter(1, () => client.send(acquire(2, 'counted', body)))
  const plain = await bytesOfWaiter(2, () => post(own.app, lockPath('counted', 'acquire'), body))
  t.equal(plain - multiplexed, costs.call - costs.multiplexedCall)
})

t.test('calls beyond the concurrency limit are delayed, not rejected', async (t) => {
  const client = await LineClient.to(t, app)
  const count = 10_000
  client.send(...Array.from({ length: count }, (_, id) => acquire(id, `many/${id}`)))
  while (client.lines.length < count + 1) await client.find(({ id }) => id === count - 1)
  t.ok(client.lines.slice(1).every(({ status }) => status === 200))
})

t.test('ten thousand calls that wait for locks do not block other calls', async (t) => {
  const client = await LineClient.to(t, app)
  client.send(acquire(0, 'long line'))
  await client.answer(0)
  client.send(...Array.from({ length: 10_000 }, (_, id) => acquire(id + 1, 'long line', { waitMs: 60_000 })))
  client.send(acquire(20_000, 'elsewhere'))
  t.match(await client.answer(20_000), { status: 200 })
  t.equal(await queueOf('long line'), 10_000)
})
