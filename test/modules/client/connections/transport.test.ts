// Tests the multiplexed connection, and the fallback to plain HTTP when a node or proxy does not support it. The
// sockets are real, and the timers are virtual.
import t from 'tap'
import type { Test } from 'tap'
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { promisify } from 'node:util'
import { startTransports } from '../../../support/client/virtual-transports.ts'
import { fromRoot } from '../../../support/checkout.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import type { ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { http, startHostileServer } from '../../../support/client/hostile-server.ts'
import type { Responder } from '../../../support/client/hostile-server.ts'

const name = 'ExchangeError'
const switched = 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: holdfast-calls\r\n\r\n'
const hello = '{"cluster":"0af3","leader":"http://a:7101"}\n'
const openSession = { method: 'POST', path: '/v1/sessions', body: { ttlMs: 1000 }, timeoutMs: 20_000 } as const

/** How long calls wait for a multiplexed connection to open. */
const openMs = 1500

/** Returns a function that makes a call. It has the clock and the transports as properties. */
function start(t: Test) {
  const { transports, time } = startTransports(t)
  const exchange = (endpoint: string, more: Partial<ExchangeRequest> = {}) =>
    transports.exchange({ ...openSession, endpoint, ...more })
  return Object.assign(exchange, { transports, time })
}

/** Accepts the upgrade, and then passes each request line to `onCall`. */
function node(onCall: (socket: Socket, id: number, line: string) => void): Responder {
  return (socket, _count) => {
    socket.removeAllListeners('data')
    socket.write(switched + hello)
    let text = ''
    socket.on('data', (chunk: Buffer) => {
      const lines = (text + chunk.toString()).split('\n')
      text = lines.pop() ?? ''
      for (const line of lines) onCall(socket, Number(/^\{"id":(\d+)/.exec(line)?.[1] ?? -1), line)
    })
  }
}

const say = (socket: Socket, id: number, rest = '"status":200,"body":{}'): void =>
  void socket.write(`{"id":${id},${rest}}\n`)

/** Lets the first upgrade time out, and then the second one, which follows the response to the probe. */
async function giveUpUpgrades({ time }: ReturnType<typeof start>, upgrades: () => number): Promise<void> {
  await time.pass(openMs)
  await until('the second upgrade has arrived', async () => upgrades() > 1)
  await time.pass(50)
}

t.test('calls share one connection, and their responses may arrive in any order', async (t) => {
  const waiting: number[] = []
  const server = await startHostileServer(
    t,
    node((socket, id) => {
      waiting.push(id)
      if (waiting.length === 3)
        for (const one of waiting.reverse()) say(socket, one, `"status":200,"index":9,"body":{"n":${one}}`)
    }),
  )
  const exchange = start(t)
  const answers = await Promise.all([exchange(server.url), exchange(server.url), exchange(server.url)])
  t.same(
    answers.map(({ body }) => body),
    [{ n: 1 }, { n: 2 }, { n: 3 }],
  )
  t.match(answers[0], { status: 200, cluster: '0af3', leader: 'http://a:7101', retryAfterMs: null })
  t.equal(server.connections(), 1)
})

t.test('an empty response and a retry delay are reported as they are over plain HTTP', async (t) => {
  const server = await startHostileServer(
    t,
    node((socket, id) => say(socket, id, id === 1 ? '"status":204' : '"status":503,"retryAfterS":30,"body":{}')),
  )
  const exchange = start(t)
  t.match(await exchange(server.url, { method: 'DELETE' }), { status: 204, body: null })
  t.match(await exchange(server.url), { status: 503, retryAfterMs: 30_000 })
})

t.test('a read is not multiplexed, because its response may be large', async (t) => {
  const server = await startHostileServer(t, (socket) => void socket.write(http({ body: '{"n":1}' })))
  t.match(await start(t)(server.url, { method: 'GET', body: undefined }), { body: { n: 1 } })
  t.match(server.requests, [/^GET \/v1\/sessions/])
})

t.test('an operator call is not multiplexed', async (t) => {
  const server = await startHostileServer(t, (socket) => void socket.write(http({ body: '{"n":1}' })))
  t.match(await start(t)(server.url, { path: '/v1/cluster/transfer' }), { body: { n: 1 } })
  t.match(server.requests, [/^POST \/v1\/cluster\/transfer/])
})

t.test('a path that would need escaping in JSON is not multiplexed', async (t) => {
  const server = await startHostileServer(t, (socket) => void socket.write(http({ body: '{"n":1}' })))
  t.match(await start(t)(server.url, { path: '/v1/locks/a","id":"/release' }), { body: { n: 1 } })
  t.match(server.requests, [/^POST \/v1\/locks\/a",/])
})

t.test('if the upgrade fails, calls fall back to plain HTTP', async (t) => {
  const ways: Readonly<Record<string, (socket: Socket) => void>> = {
    'a node that knows no such path': (socket) => void socket.write(http({ status: '404 Not Found' })),
    'a proxy that removes the offer': (socket) => void socket.write(http({ status: '426 Upgrade Required' })),
    'a proxy that closes the connection': (socket) => void socket.destroy(),
    'a proxy that switches, and closes': (socket) => void socket.end(switched),
    'a switch to something else': (socket) => void socket.write(`${switched}<html>\n`),
  }
  const silentWays: typeof ways = {
    'a proxy that never answers': () => {},
    'a proxy that switches, and keeps back what follows': (socket) => void socket.write(switched),
  }
  for (const [what, refuse] of Object.entries({ ...ways, ...silentWays })) {
    const server = await startHostileServer(t, (socket) => {
      if (server.requests.at(-1)?.startsWith('GET /v1/calls') === true) refuse(socket)
      else socket.write(http({ body: '{"n":1}' }))
    })
    const exchange = start(t)
    const calls = [exchange(server.url), exchange(server.url)]
    await until('the upgrade has arrived', async () => server.requests.length > 0)
    const upgrades = (): number => server.requests.filter((text) => text.startsWith('GET /v1/calls')).length
    if (what in silentWays) await giveUpUpgrades(exchange, upgrades)
    for (const call of calls) t.match(await call, { body: { n: 1 } }, what)
    await exchange(server.url)
    t.equal(upgrades(), what in silentWays ? 2 : 1, 'it is not tried for every call')
    t.equal(server.requests.filter((text) => text.startsWith('POST /v1/sessions')).length, 3)
  }
})

t.test('calls return to the multiplexed connection as soon as a slow node has opened it', async (t) => {
  const upgrades: Socket[] = []
  const server = await startHostileServer(t, (socket) => {
    if (server.requests.at(-1)?.startsWith('GET /v1/calls') === true) upgrades.push(socket)
    else socket.write(http({ body: '{"via":"http"}' }))
  })
  const exchange = start(t)
  const first = exchange(server.url)
  await until('the upgrade has arrived', async () => upgrades.length > 0)
  await giveUpUpgrades(exchange, () => upgrades.length)
  t.match(await first, { body: { via: 'http' } }, 'the call does not wait for the upgrade')

  const socket = upgrades[0] ?? assert.fail()
  node((socket, id) => say(socket, id, '"status":200,"body":{"via":"mux"}'))(socket, 0)
  // The hint shows that the client has read everything before it.
  socket.write('{"renew":{"tokens":[],"sessions":[]}}\n')
  await Promise.race([
    new Promise((resolve) => (exchange.transports.onHint = resolve)),
    socket.closed || once(socket, 'close'),
  ])
  t.match(await exchange(server.url), { body: { via: 'mux' } })
})

t.test('an upgrade without a response is replaced by a new one after ten seconds', async (t) => {
  const upgrades: Socket[] = []
  const server = await startHostileServer(t, (socket) => {
    if (server.requests.at(-1)?.startsWith('GET /v1/calls') === true) upgrades.push(socket)
    else socket.write(http())
  })
  const exchange = start(t)
  const first = exchange(server.url)
  await until('the upgrade has arrived', async () => upgrades.length > 0)
  await giveUpUpgrades(exchange, () => upgrades.length)
  await first
  await exchange.time.pass(10_000)
  await Promise.all([exchange(server.url), exchange(server.url)])
  await until('the first upgrade is closed', async () => upgrades[0]?.closed === true && upgrades.length > 2)
  t.equal(upgrades.length, 3)
})

t.test('closing the transports after a probe closes both upgrades, and leaves no timer', async (t) => {
  const upgrades: Socket[] = []
  const server = await startHostileServer(t, (socket) => {
    const isUpgrade = server.requests.at(-1)?.startsWith('GET /v1/calls') === true
    if (isUpgrade) upgrades.push(socket)
    socket.write(isUpgrade ? switched : http())
  })
  const exchange = start(t)
  const closing = new AbortController()
  const call = exchange(server.url, { signal: closing.signal })
  await until('the upgrade has arrived', async () => upgrades.length > 0)
  await exchange.time.pass(openMs)
  await until('the second upgrade has arrived', async () => upgrades.length > 1)
  closing.abort()
  await t.rejects(call, { name, message: 'aborted' })
  exchange.transports.close()
  await until('both upgrades are closed', async () => upgrades.every(({ closed }) => closed))
  await until('no timer is left', async () => exchange.time.pendingTimers === 0)
})

t.test('an upgrade without a response does not keep the process alive', async (t) => {
  const server = await startHostileServer(t, (socket) => {
    if (server.requests.at(-1)?.startsWith('GET /v1/calls') !== true) socket.write(http())
  })
  const program = `
    const { systemTransportDeps, Transports } = await import(${JSON.stringify(fromRoot('src/client/connections/transport.ts'))})
    const { Endpoints } = await import(${JSON.stringify(fromRoot('src/client/connections/endpoint.ts'))})
    const withoutConnectTimeout = new Endpoints({ ...systemTransportDeps(), setTimer: () => ({ cancel() {} }) })
    const transports = new Transports({ ...systemTransportDeps(), endpoints: withoutConnectTimeout })
    const { status } = await transports.exchange(${JSON.stringify({ ...openSession, endpoint: server.url })})
    console.log(status)`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])
  t.equal(stdout, '200\n')
})

t.test('a call with a short timeout falls back in time if the connection does not open', async (t) => {
  const server = await startHostileServer(t, (socket) => {
    if (server.requests.at(-1)?.startsWith('GET /v1/calls') !== true) socket.write(http({ body: '{"n":1}' }))
  })
  const exchange = start(t)
  const call = exchange(server.url, { timeoutMs: 1000 })
  await until('the upgrade has arrived', async () => server.requests.length > 0)
  await exchange.time.pass(500)
  await until('the second upgrade has arrived', async () => server.requests.length > 2)
  await exchange.time.pass(50)
  t.match(await call, { body: { n: 1 } })
})

t.test('when the connection breaks, its calls have an unknown outcome, and the next call reconnects', async (t) => {
  let calls = 0
  const server = await startHostileServer(
    t,
    node((socket, id) => {
      calls++
      if (calls === 3) socket.destroy()
      if (calls > 3) say(socket, id)
    }),
  )
  const exchange = start(t)
  const broken = [exchange(server.url), exchange(server.url), exchange(server.url)]
  for (const call of broken) await t.rejects(call, { name, kind: 'lost', mayBeDone: true, wasStale: false })
  t.match(await exchange(server.url), { status: 200 })
  t.equal(server.connections(), 2)
})

t.test('a connection that was closed while idle is reported as stale', async (t) => {
  let calls = 0
  const server = await startHostileServer(
    t,
    node((socket, id) => {
      if (++calls === 2) socket.destroy()
      else say(socket, id)
    }),
  )
  const exchange = start(t)
  await exchange(server.url)
  await t.rejects(exchange(server.url), { name, kind: 'lost', mayBeDone: true, wasStale: true })
})

t.test('a call that times out is canceled, and a completely silent connection is retired', async (t) => {
  const lines: string[] = []
  const server = await startHostileServer(
    t,
    node((socket, id, line) => {
      lines.push(line)
      if (server.connections() === 2) say(socket, id)
    }),
  )
  const exchange = start(t)
  const patient = exchange(server.url, { timeoutMs: 4000 })
  await until('the connection is open', async () => lines.length > 0)
  await t.rejects(exchange.time.run(exchange(server.url, { timeoutMs: 100 })), {
    name,
    kind: 'silent',
    mayBeDone: true,
  })
  t.match(await exchange(server.url), { status: 200 }, 'on another connection')
  t.equal(server.open(), 2, 'the first call still waits on the old one')
  await until('the call is canceled', async () => lines.includes('{"cancel":2}'))
  await t.rejects(exchange.time.run(patient), { name, kind: 'silent' })
})

t.test('a no_leader response retires the connection, so that a proxy can pick another node', async (t) => {
  const server = await startHostileServer(
    t,
    node((socket, id) => {
      if (server.connections() === 1) say(socket, id, '"status":503,"body":{"code":"no_leader"}')
      else say(socket, id)
    }),
  )
  const exchange = start(t)
  t.match(await exchange(server.url), { status: 503 })
  t.match(await exchange(server.url), { status: 200 })
})

t.test('a malformed response closes the connection', async (t) => {
  for (const says of ['{"id":1\n', '\u0000\n', 'x'.repeat(2_000_000)]) {
    const server = await startHostileServer(
      t,
      node((socket) => void socket.write(says)),
    )
    await t.rejects(start(t)(server.url), { name, kind: 'lost', mayBeDone: true })
  }
})
