// Tests bursts of plain HTTP requests, with connections in memory and handshakes that take virtual time.
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { Endpoints } from '../../../../src/client/connections/endpoint.ts'
import { exchangeOverHttp } from '../../../../src/client/connections/exchange.ts'
import type { ExchangeError, ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { createTicket, Pool } from '../../../../src/client/connections/pool.ts'
import { PipeEnd } from '../../../../src/testing/in-process-http.ts'
import { VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import { eventually } from '../../../support/http/calling.ts'

const endpoint = 'http://node:1'
const hung = 60_000

/** `handshakeMs` receives the number of earlier handshakes. The node responds only when the test does. */
function start(t: Test, handshakeMs: (index: number) => number) {
  const time = new VirtualEnvironment(() => 'silence')
  const responses: ServerResponse[] = []
  const server = createServer((_, response) => responses.push(response))
  server.keepAliveTimeout = 0
  const sockets: PipeEnd[] = []
  const endpoints = new Endpoints(time, undefined, () => ({
    connected: 'connect',
    prepare: (proceed) => proceed(),
    avoid: () => {},
    connect: () => {
      const [near, far] = PipeEnd.pair(() => {})
      time.setTimer(handshakeMs(sockets.length), () => near.emit('connect'))
      server.emit('connection', far)
      sockets.push(near)
      return near
    },
  }))
  t.teardown(() => endpoints.close())
  const parsed = endpoints.of(endpoint)
  const failures: ExchangeError[] = []
  const send = (more: Partial<ExchangeRequest> = {}) =>
    exchangeOverHttp(
      { endpoint, method: 'POST', path: '/v1/locks/a/acquire', timeoutMs: 8000, ...more },
      parsed,
      time,
    ).then(
      ({ status }) => status,
      (error: ExchangeError) => void failures.push(error),
    )
  const burst = (length: number, more?: Partial<ExchangeRequest>) =>
    Promise.all(Array.from({ length }, () => send(more)))
  const respond = async (index: number, status = 204): Promise<void> => {
    const response = await eventually(() => responses[index] ?? null)
    response.writeHead(status).end()
  }
  return { time, pool: parsed.pool, sockets, failures, send, burst, respond }
}

t.test('L5 a burst shares the one connection that opens, and starts few handshakes', async (t) => {
  const { time, sockets, burst, respond } = start(t, (index) => (index === 0 ? 10 : hung))
  const statuses = burst(20)
  await time.pass(10)
  for (let index = 0; index < 20; index++) await respond(index)
  t.same([new Set(await statuses), sockets.length], [new Set([204]), 6])
})

for (const path of ['/v1/locks/a/renew', '/readyz'])
  t.test(`L5 ${path} does not wait behind the handshakes of a burst`, async (t) => {
    const { time, sockets, send, burst, respond } = start(t, (index) => (index === 4 ? 10 : hung))
    void burst(20)
    const status = send({ path })
    t.equal(sockets.length, 5)
    await time.pass(10)
    await respond(0)
    t.equal(await status, 204)
  })

t.test('a thousand waiters connect to a distant node in nine rounds of handshakes', async (t) => {
  const { time, pool } = start(t, () => 200)
  let connected = 0
  for (let n = 0; n < 1000; n++) pool.take(createTicket('ordinary'), (result) => result instanceof Error || connected++)
  await time.pass(9 * 200)
  t.equal(connected, 1000)
})

t.test('a whole burst leaves a frozen node at the first connect timeout', async (t) => {
  const { time, sockets, failures, burst } = start(t, () => hung)
  const ended = burst(50)
  await time.pass(2000)
  await ended
  t.same(new Set(failures.map(({ kind, mayBeDone }) => `${kind} ${mayBeDone}`)), new Set(['refused false']))
  t.equal(sockets.length, 8)
})

t.test('a timeout and an abort end the wait for a connection, whose handshake serves the next request', async (t) => {
  const { time, sockets, failures, send, burst, respond } = start(t, () => 900)
  const caller = new AbortController()
  const timedOut = burst(5, { timeoutMs: 100 })
  const aborted = send({ signal: caller.signal })
  caller.abort()
  await aborted
  await time.pass(100)
  await timedOut
  t.same([failures.length, failures.some(({ mayBeDone }) => mayBeDone)], [6, false])
  await time.pass(800)
  const status = send()
  await respond(0)
  t.same([await status, sockets.length], [204, 4])
})

t.test("the wait in a moving queue does not count toward a request's timeout, but ends with its call", async (t) => {
  const { time, failures, burst } = start(t, () => 600)
  void burst(4)
  void burst(60, { timeoutMs: 1000, callLimit: { from: time.clock.now(), ms: 2100 } })
  await time.pass(2099)
  t.equal(failures.length, 0)
  await time.pass(1)
  t.equal(failures.length, 60)
})

t.test(
  'a request that timed out keeps its connection for a while, unless its late execution could do harm',
  async (t) => {
    const { time, sockets, failures, send, respond } = start(t, () => 10)
    for (const verb of ['release', 'renew', 'acquire', 'break']) void send({ path: `/v1/locks/a/${verb}` })
    const areOpen = () => sockets.map(({ destroyed }) => !destroyed)
    await time.pass(8000)
    t.same(areOpen(), [true, true, true, false])
    for (const { cancel } of failures) cancel?.()
    t.same(areOpen(), [true, true, false, false])
    await respond(0)
    await eventually(() => time.pendingTimers === 1 || null)
    await time.pass(10_000)
    t.same(areOpen(), [true, false, false, false])
  },
)

t.test('a slow handshake fails its request after two seconds, and then serves the retry', async (t) => {
  const { time, sockets, failures, send, respond } = start(t, () => 2500)
  await time.run(send(), 2000)
  t.match(failures, [{ kind: 'refused', mayBeDone: false }])
  const status = send()
  await time.pass(500)
  t.equal(sockets[0]?.destroyed, false)
  await respond(0)
  t.equal(await status, 204)
})

t.test('a hung handshake is closed after 20 seconds, which fails no later request', async (t) => {
  const { time, sockets, failures, send } = start(t, () => hung)
  await time.run(send(), 2000)
  await time.pass(17_999)
  void send()
  t.equal(sockets[0]?.destroyed, false)
  await time.pass(1)
  t.same([sockets[0]?.destroyed, failures.length], [true, 1])
})

t.test('a burst of retries with a short timeout gets one more handshake while the others hang', async (t) => {
  const { time, sockets, burst } = start(t, () => hung)
  await time.run(burst(20, { timeoutMs: 300 }), 300)
  t.equal(sockets.length, 4)
  void burst(20, { timeoutMs: 300 })
  t.equal(sockets.length, 5)
})

t.test(
  'a socket without a TCP connection is closed after two seconds, or it would keep the process alive',
  async (t) => {
    const time = new VirtualEnvironment(() => 'silence')
    const socket = connect({ host: 'node', port: 1, lookup: () => {} })
    const pool = new Pool(time, {
      connected: 'connect',
      prepare: (proceed) => proceed(),
      avoid: () => {},
      connect: () => socket,
    })
    t.teardown(() => pool.close())
    pool.take(createTicket('ordinary'), () => {})
    await time.pass(2000)
    t.ok(socket.destroyed)
  },
)
