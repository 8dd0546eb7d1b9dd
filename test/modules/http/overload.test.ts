// Tests HTTP requests and multiplexed calls that arrive when the time slice is used up. The sockets are real, and the
// test moves the clock of the slice and ends its iterations.
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import { routes } from '../../../src/http/routes.ts'
import { treatmentOf } from '../../../src/service/core/roles.ts'
import { processLoop } from '../../../src/service/core/time-slice.ts'
import { serve, startOneMember } from '../../support/http/one-member.ts'
import { connectTo, listen, open } from '../../support/http/raw-connection.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { acquire, LineClient } from './mux/line-client.ts'

/** Each reading of the clock uses up a slice, so an iteration starts one call. */
async function startBusyNode(t: Test) {
  const member = await startOneMember()
  let stopped: PromiseLike<void> | undefined
  const stop = async (): Promise<void> => (stopped ??= member[Symbol.asyncDispose]())
  t.teardown(stop)
  const deferred: (() => void)[] = []
  const renew = (): void => {
    for (const run of deferred.splice(0)) run()
  }
  const loop = { time: 0, readings: 0, renew }
  const now = (): number => (loop.readings++, (loop.time += 10))
  const app = await serve(member.node, undefined, undefined, {
    loop: { ...processLoop, now, defer: (run) => void deferred.push(run) },
    // A timer would read the clock.
    after: () => {},
  })
  t.teardown(() => app.close())
  const send = await connectTo(app)
  await send('GET /healthz HTTP/1.1')
  /** Resolves once the node has read what `write` sends. */
  const arrive = async <Result>(write: () => Result): Promise<{ readonly sent: Result }> => {
    const before = loop.readings
    const sent = write()
    await until('the call has arrived', async () => loop.readings > before, 1)
    return { sent }
  }
  const iterate = async (): Promise<void> => {
    loop.renew()
    await new Promise(setImmediate)
  }
  const holders = (): string[] => [...(member.node.replica?.table.locks.keys() ?? [])]
  return { app, stop, loop, send, arrive, iterate, holders }
}

const post = (path: string, body = '{}'): string =>
  `POST ${path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`

t.test('L5 renewals and probes are the urgent operations', async (t) => {
  t.same(
    routes.filter(({ operation }) => treatmentOf(operation).isUrgent).map(({ path }) => path),
    routes.map(({ path }) => path).filter((path) => /\/(?:renew|heartbeat|healthz|readyz)$/.test(path)),
  )
})

t.test('L5 a renewal overtakes waiting requests, and a lock that is named like one does not', async (t) => {
  const { send, arrive, iterate, holders } = await startBusyNode(t)
  const first = await arrive(() => send(post('/v1/locks/first/acquire')))
  const read = await arrive(() => send('GET /v1/locks/renew HTTP/1.1'))
  const renewal = await arrive(() => send(post('/v1/locks/x/renew', '{"token":1}')))
  await iterate()
  t.same([(await renewal.sent).body.code, holders()], ['token_stale', []])
  await iterate()
  t.match(await first.sent, { status: 200 })
  await iterate()
  t.match(await read.sent, { status: 200 })
})

t.test('L5 a multiplexed renewal overtakes other connections, but not the earlier calls of its own', async (t) => {
  const { app, arrive, iterate } = await startBusyNode(t)
  const busy = await LineClient.to(t, app)
  const holder = await LineClient.to(t, app)
  const renew = { id: 2, method: 'POST', path: '/v1/locks/x/renew', body: { token: 1 } }
  await arrive(() => busy.send(acquire(1, 'x'), renew))
  await arrive(() => holder.send(renew))
  await iterate()
  t.match(await holder.answer(2), { body: { code: 'token_stale' } })
  await iterate()
  await iterate()
  t.match(await busy.answer(2), { status: 200 })
})

t.test('L5 a request whose connection has closed is not started', async (t) => {
  const { app, send, arrive, iterate } = await startBusyNode(t)
  let handled = 0
  // A request is started by listening for its body.
  app.server.on('request', (request) => request.on('newListener', (event) => event === 'data' && handled++))
  const socket = await open(await listen(app))
  await arrive(() => socket.write(post('/v1/locks/x/acquire')))
  await once(socket.end().resume(), 'close')
  await iterate()
  t.equal(handled, 0)
  const next = await arrive(() => send(post('/v1/locks/x/acquire')))
  await iterate()
  t.match(await next.sent, { body: { token: 1 } })
  t.equal(handled, 1)
})

t.test('a release takes effect in its turn, although its sender did not wait for the response', async (t) => {
  const { app, send, arrive, iterate, holders } = await startBusyNode(t)
  const grant = await arrive(() => send(post('/v1/locks/x/acquire', '{"ttlMs":3600000}')))
  await iterate()
  t.match(await grant.sent, { body: { token: 1 } })
  const earlier = await arrive(() => send('GET /v1/locks/x HTTP/1.1'))
  const socket = await open(await listen(app))
  await once(socket.end(post('/v1/locks/x/release', '{"token":1}')).resume(), 'close')
  await iterate()
  t.match(await earlier.sent, { body: { holders: [{ token: 1 }] } })
  await iterate()
  await until('the lock is free', async () => holders().length === 0)
})

t.test('an overdue release takes effect if its sender has disconnected, and is rejected otherwise', async (t) => {
  const { app, loop, send, arrive, iterate, holders } = await startBusyNode(t)
  const grant = await arrive(() => send(post('/v1/locks/x/acquire', '{"ttlMs":3600000}')))
  await iterate()
  t.match(await grant.sent, { body: { token: 1 } })
  const release = post('/v1/locks/x/release', '{"token":1}')
  const connected = await arrive(() => send(release))
  await once((await open(await listen(app))).end(release).resume(), 'close')
  loop.time += 3000
  await iterate()
  t.match(await connected.sent, { body: { code: 'overloaded' } })
  await iterate()
  await until('the lock is free', async () => holders().length === 0)
})

for (const waitMs of [0, 3000])
  t.test(`of the calls of a closed multiplexed connection, only the releases start after ${waitMs} ms`, async (t) => {
    const { app, loop, send, arrive, iterate, holders } = await startBusyNode(t)
    const take = async (lock: string): Promise<unknown> => {
      const grant = await arrive(() => send(post(`/v1/locks/${lock}/acquire`, '{"ttlMs":3600000}')))
      await iterate()
      return (await grant.sent).body.token
    }
    const release = async (id: number, lock: string) => {
      return { id, method: 'POST', path: `/v1/locks/${lock}/release`, body: { token: await take(lock) } }
    }
    const calls = [acquire(1, 'skipped'), await release(2, 'x'), acquire(3, 'skipped'), await release(4, 'y')]
    const client = await LineClient.to(t, app)
    await arrive(() => client.send(...calls))
    client.socket.end()
    await client.isClosed
    loop.time += waitMs
    await iterate()
    await iterate()
    await until('both locks are free', async () => holders().length === 0)
    t.equal(await take('skipped'), 3)
  })

t.test(
  'L5 calls that have waited too long get 503 overloaded with Retry-After, and the metric counts them',
  async (t) => {
    const { app, loop, send, arrive, iterate, holders } = await startBusyNode(t)
    const client = await LineClient.to(t, app)
    const request = await arrive(() => send(post('/v1/locks/x/acquire')))
    await arrive(() => client.send(acquire(1, 'y')))
    loop.time += 3000
    await iterate()
    await iterate()
    const rejection = { status: 503, body: { code: 'overloaded' } }
    t.match(await request.sent, { ...rejection, headers: { 'retry-after': '1' } })
    t.match(await client.answer(1), { ...rejection, retryAfterS: 1 })
    t.same(holders(), [])
    await arrive(() => client.send(acquire(2, 'y')))
    await iterate()
    t.match(await client.answer(2), { status: 200 })
    const metrics = await arrive(() => send('GET /metrics HTTP/1.1'))
    await iterate()
    t.match((await metrics.sent).text, /^holdfast_overload_wait_seconds_count\{queue="cpu"\} 4$/m)
  },
)

/** A busy node on which the lock `x` is held. */
async function startWithHolder(t: Test) {
  const node = await startBusyNode(t)
  const { send, arrive, iterate } = node
  const grant = await arrive(() => send(post('/v1/locks/x/acquire', '{"ttlMs":3600000}')))
  await iterate()
  t.match(await grant.sent, { status: 200 })
  const queueAcquires = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) await arrive(() => send(post(`/v1/locks/later-${n}/acquire`, '{"ttlMs":3600000}')))
  }
  return { ...node, queueAcquires }
}

const breakLine = { id: 1, method: 'POST', path: '/v1/locks/x/break' }

for (const transport of ['HTTP', 'a multiplexed connection'])
  t.test(`over ${transport}, the command of an operator waits for only one turn`, async (t) => {
    const { app, send, arrive, iterate, queueAcquires, holders } = await startWithHolder(t)
    const client = await LineClient.to(t, app)
    const command = await arrive(() => {
      if (transport === 'HTTP') return send(post('/v1/locks/x/break'))
      client.send(breakLine)
      return client.answer(1)
    })
    await queueAcquires(10)
    // The command gets its turn, waits three iterations for a disconnection, and then needs a slice again.
    for (let count = 0; count < 6; count++) await iterate()
    t.match(await command.sent, { status: 200, body: { ended: 1 } })
    t.notOk(holders().includes('later-9'))
    for (let count = 0; count < 10; count++) await iterate()
  })

t.test(
  'a canceled command of an operator is dropped, although its cancellation waits behind other calls',
  async (t) => {
    const { app, arrive, iterate, holders } = await startWithHolder(t)
    const client = await LineClient.to(t, app)
    const later = Array.from({ length: 10 }, (_, n) => acquire(2 + n, `later-${n}`))
    await arrive(() => client.send(breakLine, ...later, { cancel: 1 }))
    for (let count = 0; count < 12; count++) await iterate()
    t.match(await client.answer(11), { status: 200 })
    t.ok(holders().includes('x'))
  },
)

t.test('a stopping node tells the calls that still wait for a time slice that nothing was done', async (t) => {
  const { app, stop, loop, send, arrive } = await startBusyNode(t)
  const client = await LineClient.to(t, app)
  const request = await arrive(() => send(post('/v1/locks/x/acquire')))
  await arrive(() => client.send(acquire(1, 'y'), acquire(2, 'z')))
  await stop()
  const closed = app.close()
  // No timer runs between ticks, so a stall cannot use up the time that a closing connection has.
  const tick = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve))
  while (app.server.listening) await tick()
  for (let calls = 0; calls < 3; calls++) {
    loop.renew()
    await tick()
  }
  const rejection = { status: 503, body: { code: 'no_leader' } }
  t.match(await Promise.all([request.sent, client.answer(1), client.answer(2)]), [rejection, rejection, rejection])
  await Promise.all([client.isClosed, closed])
})
