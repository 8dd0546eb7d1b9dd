import { createServer } from 'node:http'
import t from 'tap'
import type { Test } from 'tap'
import { exchangeOverHttp } from '../../../../src/client/connections/exchange.ts'
import type { ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { freePort, until } from '../../../support/processes/process-cluster.ts'
import { http, startHostileServer } from '../../../support/client/hostile-server.ts'
import { startTransports } from '../../../support/client/virtual-transports.ts'
import type { Responder } from '../../../support/client/hostile-server.ts'

const name = 'ExchangeError'
const html = '<html><body>502 Bad Gateway</body></html>'

/** Returns a function that makes an exchange. Its timeouts fire only when the test advances its property `time`. */
function start(t: Test) {
  const { endpoints, time } = startTransports(t)
  const exchange = (endpoint: string, more: Partial<ExchangeRequest> = {}) =>
    exchangeOverHttp(
      { endpoint, method: 'POST', path: '/v1/sessions', body: { ttlMs: 1000 }, timeoutMs: 20_000, ...more },
      endpoints.of(endpoint),
      time,
    )
  return Object.assign(exchange, { time })
}

t.test('a response has a status, a JSON body, the cluster, the leader and the Retry-After time', async (t) => {
  const exchange = start(t)
  const headers = ['Holdfast-Cluster: 0af3', 'Holdfast-Leader: http://c:7101', 'Retry-After: 30', 'x-other: 1']
  const body = '{"code":"overloaded","detail":"\u00fc"}'
  const server = await startHostileServer(t, (socket, count) => {
    if (count === 0)
      socket.write(http({ status: '503 No', type: 'application/problem+json; charset=utf-8', body, headers }))
    else socket.write('HTTP/1.1 204 No Content\r\n\r\n')
  })
  t.same(await exchange(server.url), {
    status: 503,
    body: { code: 'overloaded', detail: '\u00fc' },
    cluster: '0af3',
    leader: 'http://c:7101',
    retryAfterMs: 30_000,
  })
  t.same(await exchange(server.url), { status: 204, body: null, cluster: null, leader: null, retryAfterMs: null })
  t.equal(server.connections(), 1, 'one connection for both')
  t.match(server.requests[0], /^POST \/v1\/sessions HTTP\/1.1\r\nhost: 127.0.0.1:\d+\r\n/i)
  t.match(server.requests[0], /\r\n\r\n\{"ttlMs":1000\}$/)
})

t.test('a request names its cluster in a header, unless that is unknown', async (t) => {
  const exchange = start(t)
  const server = await startHostileServer(t, (socket) => void socket.write('HTTP/1.1 204 No Content\r\n\r\n'))
  for (const cluster of ['0af3', null]) await exchange(server.url, { cluster })
  t.match(server.requests[0], /\r\nholdfast-cluster: 0af3\r\n/)
  t.notMatch(server.requests[1], /holdfast-cluster/)
})

t.test('a response that no node would send fails as bad_answer, with the right mayBeDone', async (t) => {
  const large = JSON.stringify({ text: 'x'.repeat(2 * 1024 * 1024) })
  const cases: Readonly<Record<string, { readonly says: string; readonly mayBeDone: boolean; readonly isCut?: true }>> =
    {
      garbage: { says: '\u0000\u0001\u0002 SSH-2.0-OpenSSH_9.2\r\n\r\n', mayBeDone: true, isCut: true },
      'the HTML page of a proxy': {
        says: http({ status: '502 Bad Gateway', type: 'text/html', body: html }),
        mayBeDone: true,
      },
      'HTML with status 200': { says: http({ type: 'text/html', body: html }), mayBeDone: true },
      'HTML with the type of JSON': { says: http({ body: html }), mayBeDone: true },
      'an empty body with the type of JSON': { says: http({ body: '' }), mayBeDone: true },
      'another server': { says: http({ status: '404 Not Found', type: 'text/html', body: html }), mayBeDone: false },
      'a gateway that did not wait': {
        says: http({ status: '408 Request Timeout', type: 'text/html', body: html }),
        mayBeDone: true,
      },
      'a redirect': { says: http({ status: '307 Here', headers: ['location: /elsewhere'] }), mayBeDone: false },
      'JSON with the type of text': { says: http({ type: 'text/plain' }), mayBeDone: true },
      'a type that only starts like that of JSON': { says: http({ type: 'application/jsonp' }), mayBeDone: true },
      'a body that is too large': { says: http({ body: large }), mayBeDone: true, isCut: true },
      'another protocol': {
        says: 'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n',
        mayBeDone: true,
        isCut: true,
      },
      'headers without an end': {
        says: `HTTP/1.1 200 OK\r\n${'x: y\r\n'.repeat(10_000)}`,
        mayBeDone: true,
        isCut: true,
      },
    }
  for (const [what, { says, mayBeDone, isCut = false }] of Object.entries(cases)) {
    const server = await startHostileServer(t, (socket) => void socket.write(says))
    await t.rejects(start(t)(server.url), { name, kind: 'bad_answer', mayBeDone }, what)
    t.equal(server.requests.length, 1, 'nothing is repeated or followed')
    if (isCut) await until('the connection is cut', async () => server.open() === 0)
  }
})

t.test('a partial response counts as lost if the connection ends, and as silent if it stays open', async (t) => {
  const half = http({ body: '{"token": 1', length: 100 })
  const ends: Readonly<Record<string, Responder>> = {
    'it ends in the body': (socket) => void socket.end(half),
    'it ends in the head': (socket) => void socket.end('HTTP/1.1 200 OK\r\ncontent-'),
    'it ends before the first byte': (socket) => void socket.end(),
    'it is reset': (socket) => void socket.resetAndDestroy(),
  }
  for (const [what, manners] of Object.entries(ends)) {
    const server = await startHostileServer(t, manners)
    await t.rejects(start(t)(server.url), { name, kind: 'lost', mayBeDone: true, wasStale: false }, what)
  }
  const silences: Readonly<Record<string, Responder>> = {
    'nothing comes': () => {},
    'the rest does not come': (socket) => void socket.write(half),
    'only 100 Continue comes': (socket) => void socket.write('HTTP/1.1 100 Continue\r\n\r\n'),
  }
  for (const [what, manners] of Object.entries(silences)) {
    const server = await startHostileServer(t, manners)
    const exchange = start(t)
    const call = exchange(server.url, { timeoutMs: 200 })
    await until('the request has arrived', async () => server.requests.length > 0)
    await t.rejects(exchange.time.run(call, 200), { name, kind: 'silent', mayBeDone: true }, what)
    await until('the connection is gone', async () => server.open() === 0)
  }
})

t.test('a response that trickles in is cut off at the timeout', async (t) => {
  let drops = 0
  const server = await startHostileServer(t, (socket) => {
    socket.write(http({ body: '{', length: 1_000_000 }))
    const drip = setInterval(() => {
      drops++
      socket.write(' ')
    }, 10)
    socket.once('close', () => clearInterval(drip))
  })
  const exchange = start(t)
  const call = exchange(server.url, { timeoutMs: 500 })
  await until('the response has begun', async () => drops > 1)
  await exchange.time.pass(400)
  const dropsBefore = drops
  await until('more of it has arrived', async () => drops > dropsBefore + 1)
  await t.rejects(exchange.time.run(call, 100), { name, kind: 'silent', mayBeDone: true })
  await until('the connection is gone', async () => server.open() === 0)
})

t.test('if no connection can be made, the request has not taken effect', async (t) => {
  const exchange = start(t)
  const free = await freePort()
  const address = `127.0.0.1:${free}`
  const message = `connect ECONNREFUSED ${address}`
  await t.rejects(exchange(`http://${address}`), { name, kind: 'refused', mayBeDone: false, message })
  await t.rejects(exchange(`http://localhost:${free}`), { message: /ECONNREFUSED/ })
  await t.rejects(exchange('http://nobody.invalid:7101'), { name, kind: 'refused', mayBeDone: false })
  const plain = await startHostileServer(t, (socket) => void socket.write(http()))
  await t.rejects(exchange.time.run(exchange(`https://127.0.0.1:${plain.port}`, { timeoutMs: 1000 })), {
    name,
    kind: 'refused',
    mayBeDone: false,
  })
  const node = createServer((_, answer) => answer.end())
  t.teardown(() => node.close())
  await new Promise<void>((resolve) => node.listen(0, '127.0.0.1', resolve))
  for (const method of ['GET', 'POST'] as const)
    await t.rejects(exchange(`https://127.0.0.1:${Object(node.address()).port}`, { method }), {
      kind: 'refused',
      message: /TLS failed; does this node speak http:\/\/\? \(\w+\)$/,
    })
  const deaf = await startHostileServer(t, () => {})
  await t.rejects(exchange.time.run(exchange(`https://127.0.0.1:${deaf.port}`)), {
    kind: 'refused',
    message: /no connection within 2000 ms/,
  })
})

t.test('an idle connection that the server had closed is distinguished from one that broke', async (t) => {
  const exchange = start(t)
  const server = await startHostileServer(t, (socket, count) => {
    if (count === 1) socket.destroy()
    else if (count === 3) socket.end(http({ length: 100 }))
    else socket.write(http())
  })
  await exchange(server.url)
  await t.rejects(exchange(server.url), { name, kind: 'lost', wasStale: true, mayBeDone: true })
  t.match(await exchange(server.url), { status: 200 })
  t.equal(server.connections(), 2)
  await t.rejects(
    exchange(server.url),
    { name, kind: 'lost', wasStale: false, mayBeDone: true },
    'it had begun to answer',
  )
})

t.test("a server's timeout of an idle connection is not taken for a response", async (t) => {
  const problem = (detail: string, ...headers: string[]) =>
    http({ status: '400 No', body: JSON.stringify({ type: 'urn:holdfast:error:invalid_request', detail }), headers })
  /** Returns the outcome of a request that gets the response, after this many others on its connection. */
  const outcomeOf = async (response: string, earlier: number) => {
    const server = await startHostileServer(
      t,
      (socket, count) => void socket.write(count < earlier ? http() : response),
    )
    const exchange = start(t)
    if (earlier > 0) await exchange(server.url)
    return exchange(server.url).catch((error: unknown) => error)
  }
  const stale = { kind: 'lost', wasStale: true }
  t.match(await outcomeOf(http({ status: '408 Timeout' }), 1), { ...stale, mayBeDone: true })
  const proxyRejection = http({ status: '400 No', headers: ['Connection: Close'] })
  t.match(await outcomeOf(proxyRejection, 1), { ...stale, mayBeDone: false })
  t.match(await outcomeOf(problem('any', 'Connection: Close'), 1), { status: 400 })
  t.match(await outcomeOf(problem('the request took too long to arrive'), 0), { ...stale, mayBeDone: false })
  t.match(await outcomeOf(problem('any'), 1), { status: 400 })
  t.match(await outcomeOf(problem('any', 'connection: close'), 0), { status: 400 })
})

t.test('a signal aborts an exchange before it is sent, and while it waits for the response', async (t) => {
  const exchange = start(t)
  const server = await startHostileServer(t, () => {})
  await t.rejects(exchange(server.url, { signal: AbortSignal.abort() }), { name, kind: 'aborted', mayBeDone: false })
  t.equal(server.requests.length, 0)
  const giveUp = new AbortController()
  const waiting = exchange(server.url, { signal: giveUp.signal })
  void until('the request is there', async () => server.requests.length === 1).then(() => giveUp.abort())
  await t.rejects(waiting, { name, kind: 'aborted', mayBeDone: true })
  await until('the connection is gone, so that the node knows', async () => server.open() === 0)
})

t.test('a signal that aborts after the response has no effect, and keeps no listener', async (t) => {
  const exchange = start(t)
  const server = await startHostileServer(t, (socket) => void socket.write(http()))
  const later = new AbortController()
  let listeners = 0
  const { signal } = later
  const counted = {
    get aborted() {
      return signal.aborted
    },
    addEventListener: (event: 'abort', listener: () => void) => {
      listeners++
      signal.addEventListener(event, listener)
    },
    removeEventListener: (event: 'abort', listener: () => void) => {
      listeners--
      signal.removeEventListener(event, listener)
    },
  }
  t.match(await exchange(server.url, { signal: counted }), { status: 200 })
  t.equal(listeners, 0)
  later.abort()
  t.match(await exchange(server.url), { status: 200 })
  t.equal(server.connections(), 1)
})

t.test('the response to a GET may be large, but the response to a POST may not', async (t) => {
  const exchange = start(t)
  const body = JSON.stringify({ text: 'x'.repeat(3 * 1024 * 1024) })
  const server = await startHostileServer(t, (socket) => void socket.write(http({ body })))
  t.match(await exchange(server.url, { method: 'GET', path: '/v1/locks', body: undefined }), { status: 200 })
  await t.rejects(exchange(server.url), {
    name,
    kind: 'bad_answer',
    isOversized: true,
    message: /more than 1048576 bytes/,
  })
})
