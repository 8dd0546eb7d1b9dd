// Tests how the client replaces connections to an address with several nodes behind it. The sockets are real, and the
// timers are virtual.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import type { Duplex } from 'node:stream'
import t from 'tap'
import type { Test } from 'tap'
import type { ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { Operations } from '../../../../src/client/calls/operations.ts'
import type { Transports } from '../../../../src/client/connections/transport.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'
import { startTransports } from '../../../support/client/virtual-transports.ts'
import { until } from '../../../support/processes/process-cluster.ts'

const renewal = { overdueMs: 1000, timeoutMs: 10_000, isRenewal: true }
const longPoll = { timeoutMs: 54_000, asShortPoll: () => ({ body: {}, timeoutMs: 8000 }) }
const read = { method: 'GET' } as const
const noLeader = { code: 'no_leader' }

/** Waits for an item to be added to the list. */
const itemOf = <Item extends object>(list: readonly Item[], index: number): Promise<Item> =>
  until(`item ${index} has arrived`, async () => list[index] ?? null, 1)

/** The node's end of a multiplexed connection. It sends nothing by itself. */
class Backend {
  readonly calls: { readonly id: number; readonly path: string; readonly body?: object }[] = []
  readonly #socket: Duplex
  readonly #client: Transports

  constructor(socket: Duplex, client: Transports) {
    this.#socket = socket
    this.#client = client
    createInterface({ input: socket })
      .on('line', (line) => this.calls.push(JSON.parse(line)))
      .on('error', () => {})
  }

  get isClosed(): boolean {
    return !this.#socket.readable
  }

  open(): Promise<unknown> {
    return this.#send('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: holdfast-calls\r\n\r\n{"leader":null}')
  }

  async respond(index: number, status = 200, body = {}): Promise<void> {
    await this.#send(JSON.stringify({ id: (await itemOf(this.calls, index)).id, status, body }))
  }

  /** The hint shows that the client has read the line. */
  #send(line: string): Promise<unknown> {
    this.#socket.write(`${line}\n{"renew":{"tokens":[],"sessions":[]}}\n`)
    return new Promise((resolve) => (this.#client.onHint = resolve))
  }
}

async function start(t: Test) {
  const { transports: client, time, dials } = startTransports(t)
  const backends: Backend[] = []
  const plain: ServerResponse[] = []
  const server = createServer((_, response) => plain.push(response.setHeader('content-type', 'application/json')))
  const sockets: Duplex[] = []
  server.on('connection', (socket) => sockets.push(socket))
  server.on('upgrade', (_, socket) => backends.push(new Backend(socket, client)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  /** The status or the failure of each call that has ended. */
  const results: unknown[] = []
  const send = (more: Partial<ExchangeRequest>): Promise<unknown> =>
    client.exchange({ endpoint, method: 'POST', path: '/v1/sessions', timeoutMs: 4000, ...more }).then(
      ({ status }) => results.push(status),
      (error: Error) => results.push(error.message),
    )
  const open = async (index: number): Promise<Backend> => {
    const backend = await itemOf(backends, index)
    await backend.open()
    return backend
  }
  return {
    time,
    client,
    endpoint,
    plain,
    results,
    send,
    open,
    upgrade: (index: number) => itemOf(backends, index),
    dials,
  }
}

t.test('a hedge gets a new connection, and the overdue call can still succeed', async (t) => {
  const { time, results, send, open, dials } = await start(t)
  const overdue = send(renewal)
  const first = await open(0)
  await time.pass(1000)
  const hedge = send(renewal)
  assert.equal(dials(), 2)
  await (await open(1)).respond(0, 201)
  await first.respond(0)
  await Promise.all([overdue, hedge])
  t.same(results, [201, 200])
  await until('the first connection is closed', async () => first.isClosed, 1)
})

t.test('a slow connection is used again if it responds before its replacement has opened', async (t) => {
  const { time, send, open, dials } = await start(t)
  void send(renewal)
  const slow = await open(0)
  await time.pass(1000)
  await slow.respond(0)
  void send(renewal)
  t.equal(dials(), 1)
})

t.test('a connection that serves other calls is kept', async (t) => {
  const { time, send, open, dials } = await start(t)
  void Promise.all([send(renewal), send(renewal)])
  await (await open(0)).respond(1)
  await time.pass(1000)
  void send(renewal)
  t.equal(dials(), 1)
})

t.test('while all nodes stall, the calls of each second share one new connection', async (t) => {
  const { time, send, open, dials } = await start(t)
  void send(renewal)
  await open(0)
  for (let step = 0; step < 100; step++) {
    for (const call of [renewal, longPoll, {}]) void send(call)
    await time.pass(100)
  }
  t.equal(dials(), 10)
})

t.test('a long poll stays while pings get a response, and leaves five seconds after the last', async (t) => {
  const { time, results, send, open, dials } = await start(t)
  void send(longPoll)
  const backend = await open(0)
  // Any status shows that the connection works.
  for (const [index, status] of [200, 404, 200].entries()) {
    await time.pass(3000)
    await backend.respond(index + 1, status)
  }
  t.equal(backend.calls[1]?.path, '/readyz')
  await time.pass(4999)
  t.same(results, [])
  await time.pass(1)
  t.same(results, ['no response to a ping'])
  void send(longPoll)
  t.equal(dials(), 2)
  await time.pass(1500)
  t.equal(results[1], 'no response on a new connection')
})

for (const ending of ['is granted', 'is overloaded', 'stalls too', 'is aborted']) {
  t.test(`a slow node keeps the first poll of an acquire until the retry ${ending}`, async (t) => {
    const { time, client, endpoint, open } = await start(t)
    time.exchange = async (request) =>
      request.method === 'POST'
        ? client.exchange(request)
        : { status: 200, body: { state: 'none' }, cluster: null, leader: null, retryAfterMs: null }
    const options = resolveOptions({ endpoints: [endpoint], onTrouble: () => {} })
    const caller = new AbortController()
    const acquired = new Operations({ environment: time, options })
      .acquire({ lock: 'x', waitMs: 60_000, signal: caller.signal })
      .catch(() => null)
    const slow = await open(0)
    await time.pass(6000)
    const next = await open(1)
    const { body } = await itemOf(next.calls, 0)
    // The client reads this response only on a connection that it has kept.
    await Promise.race([slow.respond(1), until('the connection is closed', async () => slow.isClosed, 1)])
    t.same([slow.isClosed, slow.calls.map(({ path }) => path)], [false, ['/v1/locks/x/acquire', '/readyz']])

    const grant = { ...body, lock: 'x', token: 9, session: null, mode: 'exclusive', sequence: 7, ttlMs: 30_000 }
    if (ending === 'is granted') await next.respond(0, 200, { ...grant, validForMs: 29_900 })
    if (ending === 'is overloaded') await next.respond(0, 503, { code: 'overloaded', detail: 'why' })
    if (ending === 'stalls too') await time.pass(5000)
    if (ending === 'is aborted') caller.abort()
    await until('the first poll is canceled', async () => slow.isClosed, 1)
    if (ending === 'is granted') t.same([(await acquired)?.token, time.pendingTimers], [9, 0])
  })
}

t.test('a long poll leaves a replaced connection, although the new one works', async (t) => {
  const { time, results, send, open } = await start(t)
  void Promise.all([send(longPoll), send({ timeoutMs: 1000 })])
  await open(0)
  await time.pass(1000)
  void send({})
  await (await open(1)).respond(0)
  await time.pass(4000)
  t.same(results, ['no response within 1000 ms', 200, 'no response to a ping'])
})

t.test('a ping behind a burst of calls gets more time', async (t) => {
  const { time, results, send, open } = await start(t)
  for (let n = 0; n < 500; n++) void send(longPoll)
  await open(0)
  await time.pass(5000)
  t.equal(results.length, 0)
  await time.pass(1000)
  t.equal(results.length, 500)
})

t.test('a long poll outlasts an election, but leaves a node that stays unready', async (t) => {
  const { time, results, send, open } = await start(t)
  void send(longPoll)
  const backend = await open(0)
  await time.pass(2000)
  for (let ping = 1; ping <= 5; ping++) {
    await time.pass(1000)
    t.same(results, [])
    await backend.respond(ping, 503, noLeader)
  }
  await time.pass(0)
  t.same(results, ['the node is not ready'])
})

t.test('over plain HTTP, a long poll is shortened', async (t) => {
  const { time, plain, results, send, upgrade } = await start(t)
  void send(longPoll)
  await upgrade(0)
  await time.pass(1500)
  ;(await itemOf(plain, 0)).end('{}')
  await upgrade(1)
  await time.pass(50)
  await itemOf(plain, 1)
  await time.pass(8000)
  t.same(results, ['no response within 8000 ms'])
})

t.test('L5 if a load balancer picks a hung node, calls move to the node that has responded to the probe', async (t) => {
  const { time, plain, send, upgrade, open, dials } = await start(t)
  for (let count = 0; count < 100; count++) void send(longPoll)
  await upgrade(0)
  await time.pass(1500)
  const probe = await itemOf(plain, 0)
  t.match(probe.req.url, /^\/v1\//, 'a proxy may forward only the API')
  probe.end('{}')
  const healthy = await open(1)
  await time.pass(50)
  await itemOf(healthy.calls, 99)
  t.same([dials(), plain.length], [2, 1])
})

for (const [kind, call] of Object.entries({ 'long polls': longPoll, 'short calls': {}, renewals: renewal })) {
  t.test(`L5 ${kind} wait for the upgrade of a slow node, which gets only one probe`, async (t) => {
    const { time, results, send, upgrade, open, dials } = await start(t)
    const calls = Array.from({ length: 100 }, () => send(call))
    await upgrade(0)
    await time.pass(2400)
    const backend = await open(0)
    for (const index of calls.keys()) await backend.respond(index)
    await Promise.all(calls)
    t.same([dials(), new Set(results)], [2, new Set([200])])
  })
}

t.test('L5 the upgrade gets more time if a slow node responds to the probe first', async (t) => {
  const { time, plain, send, upgrade, open } = await start(t)
  void send(longPoll)
  await upgrade(0)
  await time.pass(1500)
  const probe = await itemOf(plain, 0)
  await time.pass(1000)
  probe.end('{}')
  // This response follows that of the probe.
  const later = send(read)
  ;(await itemOf(plain, 1)).end('{}')
  await later
  t.equal((await itemOf((await open(0)).calls, 0)).path, '/v1/sessions')
})

t.test('calls use plain HTTP behind a proxy that holds back the upgrade and hangs up on the probe', async (t) => {
  const { time, plain, results, send, upgrade } = await start(t)
  void send(longPoll)
  await upgrade(0)
  await time.pass(1500)
  ;(await itemOf(plain, 0)).destroy()
  await until('the call has moved or failed', async () => plain.length + results.length > 1, 1)
  t.same([plain.length, results], [2, []])
})

t.test(
  'a renewal uses plain HTTP if its probe gets no response either, and the next one uses the late upgrade',
  async (t) => {
    const { time, plain, results, send, upgrade, open, dials } = await start(t)
    const first = send(renewal)
    await upgrade(0)
    await time.pass(1000)
    await itemOf(plain, 0)
    await time.pass(1500)
    const response = await itemOf(plain, 1)
    await time.pass(2500)
    response.end('{}')
    await first
    const backend = await open(0)
    const second = send(renewal)
    await backend.respond(0)
    await second
    t.same([dials(), results], [3, [200, 200]])
  },
)

t.test('L5 renewals take the first upgrade that opens, and do not wait for the probe', async (t) => {
  const { time, plain, send, upgrade, open, dials } = await start(t)
  for (let count = 0; count < 100; count++) void send(renewal)
  await upgrade(0)
  await time.pass(1000)
  await itemOf(plain, 0)
  void send(renewal)
  const replacement = await open(1)
  await replacement.respond(0)
  await time.pass(1500)
  assert.equal(dials(), 3)
  await itemOf(replacement.calls, 100)
  t.equal(plain.length, 1)
})

t.test('L5 long polls leave a new connection if its probe gets no response either', async (t) => {
  const { time, results, send, upgrade, dials } = await start(t)
  void Promise.all([send(longPoll), send(longPoll)])
  const backend = await upgrade(0)
  await time.pass(3000)
  t.same([dials(), results], [2, ['no response on a new connection', 'no response on a new connection']])
  await until('the upgrade is given up', async () => backend.isClosed, 1)
})

t.test(
  'calls move from a new connection that is silent to its replacement, if the probe gets a response',
  async (t) => {
    const { time, plain, send, upgrade, open } = await start(t)
    void send(longPoll)
    await upgrade(0)
    await time.pass(1500)
    void send({})
    const replacement = await open(1)
    ;(await itemOf(plain, 0)).end('{}')
    // This response follows that of the probe.
    const later = send(read)
    ;(await itemOf(plain, 1)).end('{}')
    await later
    await time.pass(50)
    await itemOf(replacement.calls, 1)
    t.equal(plain.length, 2)
  },
)

for (const failure of ['is overdue', 'times out', 'gets no_leader']) {
  t.test(`after a plain request ${failure}, no idle connection to its address is used`, async (t) => {
    const { time, plain, send, dials } = await start(t)
    const warmUp = [send(read), send(read), send(read)]
    for (const index of warmUp.keys()) (await itemOf(plain, index)).end('{}')
    await Promise.all(warmUp)
    const failing = send({ ...read, ...(failure === 'is overdue' && renewal) })
    const response = await itemOf(plain, 3)
    t.equal(dials(), 3)
    if (failure === 'gets no_leader') response.writeHead(503).end(JSON.stringify(noLeader))
    await (response.writableEnded ? failing : time.pass(4000))
    void send(read)
    t.equal(dials(), 4)
  })
}

t.test('L5 the idle connections are used again when the overdue response has arrived', async (t) => {
  const { time, plain, send, dials } = await start(t)
  const warmUp = [send(read), send(read), send(read)]
  for (const index of warmUp.keys()) (await itemOf(plain, index)).end('{}')
  await Promise.all(warmUp)
  const overdue = send({ ...read, ...renewal })
  const response = await itemOf(plain, 3)
  await time.pass(1000)
  response.end('{}')
  await overdue
  void Promise.all([send(read), send(read), send(read)])
  t.equal(dials(), 3)
})
