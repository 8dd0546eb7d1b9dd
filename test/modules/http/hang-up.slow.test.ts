// Tests client disconnects on real connections. If the node missed one, it would grant locks to clients that are gone.
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import { asIndex, asLockName, asRequestId, asSequence, asToken } from '../../../src/base/ids.ts'
import type { CallRequest } from '../../../src/node/calls/calls.ts'
import type { CommandResult } from '../../../src/node/commands/submission.ts'
import { acquire, eventually, get, isProblem, release } from '../../support/http/calling.ts'
import { serveReplica, startOneMember } from '../../support/http/one-member.ts'
import { exchange, listen, open, parseAnswer } from '../../support/http/raw-connection.ts'

interface Begun {
  readonly request: CallRequest
  abandoned: number
}

/** Starts a server whose calls the test responds to. */
async function serveCalls(t: Test) {
  const begun: Begun[] = []
  const app = await serveReplica({
    call: (request) => {
      const call: Begun = { request, abandoned: 0 }
      begun.push(call)
      return () => {
        call.abandoned++
      }
    },
  })
  t.teardown(() => app.close())
  const port = await listen(app)
  return { app, port, begun, call: (index: number) => eventually(() => begun[index] ?? null) }
}

const granted: CommandResult = {
  kind: 'outcome',
  index: asIndex(7),
  result: {
    kind: 'granted',
    lock: asLockName('a'),
    token: asToken(3),
    session: null,
    requestId: asRequestId('r-0123456789abcdef'),
    mode: 'exclusive',
    sequence: asSequence(4),
    ttlMs: 30_000,
    validForMs: 29_000,
  },
}

const wait =
  'POST /v1/locks/a/acquire HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\ncontent-length: 15\r\n\r\n{"waitMs":9000}'

t.test(
  'H14 if a client closes its connection, the node is notified immediately, and a grant is not delivered',
  async (t) => {
    const { port, call } = await serveCalls(t)
    const socket = await open(port)
    socket.write(wait)
    const begun = await call(0)
    t.equal(begun.abandoned, 0)
    socket.destroy()
    await eventually(() => (begun.abandoned > 0 ? true : null))
    t.equal(begun.request.respond(granted), false)
    t.equal(begun.abandoned, 1)
  },
)

t.test('H14 a half-closed connection counts as a disconnect', async (t) => {
  const { port, call } = await serveCalls(t)
  const socket = await open(port)
  socket.write(wait)
  const begun = await call(0)
  socket.end()
  await eventually(() => (begun.abandoned > 0 ? true : null))
  t.equal(begun.request.respond(granted), false)
})

t.test('H14 if a client process is killed, the node is notified for each of its connections', async (t) => {
  const { port, call } = await serveCalls(t)
  const sockets = [await open(port), await open(port)]
  for (const socket of sockets) socket.write(wait)
  const calls = [await call(0), await call(1)]
  for (const socket of sockets) socket.resetAndDestroy()
  await eventually(() => (calls.every(({ abandoned }) => abandoned === 1) ? true : null))
  t.same(
    calls.map(({ request }) => request.respond(granted)),
    [false, false],
  )
})

t.test('H14 a response on an open connection counts as delivered, and a later close is not reported', async (t) => {
  const { port, call } = await serveCalls(t)
  const socket = await open(port)
  socket.write(wait)
  const begun = await call(0)
  t.equal(begun.request.respond(granted), true)
  const [bytes] = await once(socket, 'data')
  const { status, body, headers } = parseAnswer(Buffer.from(bytes))
  t.equal(status, 200)
  t.equal(body.token, 3)
  t.equal(headers['holdfast-index'], '7')
  socket.destroy()
  // Another call proves that the server has seen the close.
  const other = await open(port)
  other.write(wait)
  await call(1)
  t.equal(begun.abandoned, 0)
  other.destroy()
})

t.test('when a reused connection closes, only the call in progress is reported', async (t) => {
  const { app, port, call } = await serveCalls(t)
  const connected = once(app.server, 'connection')
  const socket = await open(port)
  const [served] = await connected
  for (let i = 0; i < 30; i++) {
    socket.write(wait)
    const begun = await call(i)
    begun.request.respond(granted)
    await once(socket, 'data')
  }
  t.ok(served.listenerCount('close') < 8, 'no listener is left behind by a call')
  socket.write(wait)
  const last = await call(30)
  socket.destroy()
  await eventually(() => (last.abandoned > 0 ? true : null))
  t.equal((await call(29)).abandoned, 0)
})

t.test('H14 a pipelined request does not start before the previous one has its response', async (t) => {
  const { port, begun, call } = await serveCalls(t)
  const socket = await open(port)
  socket.write(wait + wait)
  const first = await call(0)
  // A call on another connection proves that the server has read everything that was sent before.
  const other = await open(port)
  other.write(wait)
  await call(1)
  t.equal(begun.length, 2)
  first.request.respond(granted)
  const second = await call(2)
  t.equal(second.request.respond(granted), true)
  other.destroy()
  socket.destroy()
})

t.test('H14 a pipelined request never starts if the client disconnects during the previous one', async (t) => {
  const { port, begun, call } = await serveCalls(t)
  const socket = await open(port)
  socket.write(wait + wait)
  const first = await call(0)
  socket.destroy()
  await eventually(() => (first.abandoned > 0 ? true : null))
  t.equal(first.request.respond(granted), false)
  const other = await open(port)
  other.write(wait)
  await call(1)
  t.equal(begun.length, 2)
  other.destroy()
})

t.test('a request that is pipelined after the last response of its connection is not executed', async (t) => {
  let finalizations = 0
  const app = await serveReplica({ finalize: () => void finalizations++ })
  t.teardown(() => app.close())
  const port = await listen(app)
  // Fastify closes the connection after a body that it cannot parse.
  const invalid = wait.replace('{', '?')
  const received = await exchange(port, `${invalid}POST /v1/cluster/finalize-upgrade HTTP/1.1\r\nhost: x\r\n\r\n`)
  t.same(received.toString().match(/HTTP\/1.1 \d+/g), ['HTTP/1.1 400'])
  t.equal(finalizations, 0)
})

t.test('an error for invalid data after a request is never sent as the response to that request', async (t) => {
  const { app, port, call, begun } = await serveCalls(t)
  for (const next of ['this is not HTTP\r\n\r\n', `GET / HTTP/1.1\r\nx: ${'x'.repeat(100_000)}\r\n\r\n`]) {
    const socket = await open(port)
    const received: Buffer[] = []
    socket.on('data', (chunk: Buffer) => received.push(chunk))
    socket.write(wait)
    const first = await call(begun.length)
    socket.write(next)
    await once(app.server, 'clientError')
    t.equal(first.request.respond(granted), true)
    await once(socket, 'close')
    t.match(
      Buffer.concat(received)
        .toString()
        .match(/HTTP\/1.1 \d+/g),
      [/200/, /4\d\d/],
    )
  }
  t.match(parseAnswer(await exchange(port, 'this is not HTTP\r\n\r\n')), { status: 400 })
})

t.test('H14 a client that disconnects after sending invalid data abandons its earlier request', async (t) => {
  const { app, port, call, begun } = await serveCalls(t)
  for (const disconnect of ['end', 'resetAndDestroy'] as const) {
    const socket = await open(port)
    socket.write(wait)
    const first = await call(begun.length)
    socket.write('this is not HTTP')
    await once(app.server, 'clientError')
    socket[disconnect]()
    await eventually(() => (first.abandoned > 0 ? true : null))
    t.equal(first.request.respond(granted), false)
  }
})

t.test('H14 a client that disconnects in the middle of a pipelined request abandons its earlier one', async (t) => {
  const { port, call } = await serveCalls(t)
  const socket = await open(port)
  socket.write(wait)
  const first = await call(0)
  socket.end('GET /v1/lo')
  await eventually(() => (first.abandoned > 0 ? true : null))
  t.equal(first.request.respond(granted), false)
})

t.test('a Content-Length that counts characters instead of bytes gets status 400', async (t) => {
  const { port, begun } = await serveCalls(t)
  for (const owner of ['Café', '日本語の名前'])
    for (const connection of ['keep-alive', 'close']) {
      const body = JSON.stringify({ owner })
      const headers = `connection: ${connection}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}`
      const received = await exchange(port, `POST /v1/locks/a/acquire HTTP/1.1\r\n${headers}\r\n\r\n${body}`)
      isProblem(t, parseAnswer(received), 'invalid_request', { field: 'body' })
    }
  t.equal(begun.length, 0)
})

t.test('a request that arrives while the server closes gets a regular response', async (t) => {
  const { app, port, call } = await serveCalls(t)
  const socket = await open(port)
  socket.write(wait)
  const first = await call(0)
  const closing = app.close()
  const received: Buffer[] = []
  socket.on('data', (bytes: Buffer) => received.push(bytes))
  await eventually(() => (app.server.listening ? null : true))
  const arrived = once(app.server, 'request')
  socket.write('GET /v2 HTTP/1.1\r\nhost: x\r\n\r\n')
  await arrived
  first.request.respond(granted)
  await once(socket, 'close')
  await closing
  const all = Buffer.concat(received).toString()
  const [one, two] = all.split(/(?=HTTP\/1.1 404)/)
  t.equal(parseAnswer(Buffer.from(one ?? '')).status, 200)
  isProblem(t, parseAnswer(Buffer.from(two ?? '')), 'not_found')
})

t.test('a connection with hundreds of pipelined requests behind one that waits is closed', async (t) => {
  const { port, call } = await serveCalls(t)
  const socket = await open(port)
  socket.on('error', () => {})
  const closed = once(socket, 'close')
  socket.write(wait.repeat(300))
  const first = await call(0)
  socket.resume()
  await closed
  await eventually(() => (first.abandoned > 0 ? true : null))
  t.pass()
})

t.test('a grant that cannot be serialized becomes an internal error and is not delivered', async (t) => {
  const { port, call } = await serveCalls(t)
  const socket = await open(port)
  socket.write(wait)
  const { request } = await call(0)
  if (granted.kind !== 'outcome' || granted.result.kind !== 'granted') throw new Error('not a grant')
  t.equal(request.respond({ ...granted, result: { ...granted.result, token: asToken(Number.NaN) } }), false)
  const [bytes] = await once(socket, 'data')
  isProblem(t, parseAnswer(Buffer.from(bytes)), 'internal', { instance: /^urn:uuid:/ })
  socket.destroy()
})

t.test('an idle connection stays open longer than the idle timeout of load balancers', async (t) => {
  await using member = await startOneMember()
  const port = await listen(member.app)
  const { headers } = await fetch(`http://127.0.0.1:${port}/healthz`)
  const [, seconds] = /^timeout=(\d+)$/.exec(headers.get('keep-alive') ?? '') ?? []
  t.ok(Number(seconds) > 600, `${seconds} s`)
})

t.test('H14 if a waiting client disconnects, the lock goes to the next waiter', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const { app } = member
  const port = await listen(app)
  const { body } = await acquire(app, 'a', { requestId: 'first-0123456789' })
  const socket = await open(port)
  socket.write(wait)
  await eventually(async () => ((await get(app, '/v1/locks/a')).body['queueLength'] === 1 ? true : null))
  const next = acquire(app, 'a', { waitMs: 60_000 })
  await eventually(async () => ((await get(app, '/v1/locks/a')).body['queueLength'] === 2 ? true : null))
  socket.destroy()
  // The waiter is removed from the queue two seconds of cluster time after it disconnected.
  await eventually(async () => ((await get(app, '/v1/locks/a')).body['queueLength'] === 1 ? true : null))
  await release(app, 'a', { token: body.token })
  t.equal((await next).status, 200)
})

t.test('a connection that times out gets an error only if it has begun a request', async (t) => {
  const app = await serveReplica({})
  t.teardown(() => app.close())
  Object.assign(app.server, { headersTimeout: 100, requestTimeout: 100, connectionsCheckingInterval: 20 })
  const port = await listen(app)
  t.equal((await exchange(port, '')).toString(), '')
  // The timeout may come before the node has read these bytes.
  const { body } = await eventually(async () => {
    const answer = parseAnswer(await exchange(port, 'GET /readyz HTTP/1.1\r\n'))
    return answer.status === 400 ? answer : null
  })
  t.match(body, { detail: 'the request took too long to arrive' }, 'clients recognize this text')
})
