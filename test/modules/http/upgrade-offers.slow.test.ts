// Requests that offer to switch protocols, with and without TLS. Node.js versions differ in how they hand these over.
// An exception in the server would end a node; here it fails the test.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { connect } from 'node:tls'
import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import type { Test } from 'tap'
import { authority, certificate, tlsPort, writeCredentials } from '../../support/tls/test-certificates.ts'
import { startGuarded } from '../../support/http/guarded.ts'
import { eventually, get } from '../../support/http/calling.ts'
import { listen, open } from '../../support/http/raw-connection.ts'

t.testdir()
const ca = await authority()
const tls = await tlsPort(writeCredentials(t, 'web', await certificate(ca, ['127.0.0.1'])), null, false)
const { app, access, keys, as } = await startGuarded(t, { user: { hold: ['*'], read: ['*'] } }, { tls })
const port = await listen(app)

const h2c = 'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQ\r\n'
const calls = 'Connection: Upgrade\r\nUpgrade: holdfast-calls\r\n'
const key = `Authorization: Bearer ${keys.user}\r\n`
const json = 'Content-Type: application/json\r\n'
const sized = { headers: `${json}Content-Length: 14\r\n`, body: '{"ttlMs":5000}' }
const chunked = { headers: `${json}Transfer-Encoding: chunked\r\n`, body: 'e\r\n{"ttlMs":5000}\r\n0\r\n\r\n' }

const head = (line: string, headers = ''): string => `${line} HTTP/1.1\r\nHost: x\r\n${headers}\r\n`
let locks = 0
const acquireHead = (headers: string): string => head(`POST /v1/locks/lock-${++locks}/acquire`, headers)
const countConnections = (): Promise<number> =>
  new Promise((resolve) => app.server.getConnections((_, count) => resolve(count)))

async function dial(isSecure: boolean) {
  const tcp = await open(port)
  const socket: Socket = isSecure ? connect({ socket: tcp, host: '127.0.0.1', ca: ca.certificate }) : tcp
  if (isSecure) await once(socket, 'secureConnect')
  let received = ''
  socket.on('data', (chunk: Buffer) => (received += chunk.toString()))
  for (const one of [tcp, socket]) one.on('error', () => {})
  const statuses = (): number[] => [...received.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => Number(status))
  return {
    tcp,
    socket,
    /** Resolves when the server has read the text, which a later response on another connection proves. */
    send: async (text: string): Promise<void> => {
      socket.write(text)
      await (await fetch(`http://127.0.0.1:${port}/healthz`, { headers: { connection: 'close' } })).text()
    },
    /** The status codes so far, once there are `count` of them or the connection has closed. */
    statuses: (count: number) => eventually(() => (statuses().length >= count || socket.closed ? statuses() : null)),
    [Symbol.dispose]: () => void socket.destroy(),
  }
}

function testBoth(title: string, run: (t: Test, isSecure: boolean) => Promise<void>): void {
  t.test(title, async (t) => {
    await t.test('without TLS', (t) => run(t, false))
    await t.test('with TLS', (t) => run(t, true))
  })
}

testBoth('an h2c offer is ignored however the body arrives, and the connection stays usable', async (t, isSecure) => {
  using client = await dial(isSecure)
  const expected: number[] = []
  for (const { headers, body } of [sized, chunked]) {
    for (const sentWithHead of [0, 5, body.length]) {
      await client.send(acquireHead(h2c + key + headers) + body.slice(0, sentWithHead))
      await client.send(body.slice(sentWithHead))
      t.same(await client.statuses(expected.push(200)), expected)
    }
    await client.send(acquireHead(`${h2c}${key}${headers}Expect: 100-continue\r\n`))
    t.same(await client.statuses(expected.push(100)), expected)
    await client.send(body)
    t.same(await client.statuses(expected.push(200)), expected)
  }
  await client.send(head('GET /v1/calls', calls + key))
  t.same(await client.statuses(expected.push(101)), expected)
})

testBoth('an h2c offer with a body and without a key is rejected', async (t, isSecure) => {
  using client = await dial(isSecure)
  await client.send(acquireHead(h2c + sized.headers))
  await client.send(sized.body)
  t.same(await client.statuses(1), [401])
})

testBoth('a request for /v1/calls that has a body is not upgraded', async (t, isSecure) => {
  const afterManyHeaders = { ...sized, headers: 'a:\r\n'.repeat(2100) + sized.headers }
  for (const { headers, body } of [sized, chunked, afterManyHeaders]) {
    using client = await dial(isSecure)
    await client.send(head('GET /v1/calls', calls + key + headers))
    await client.send(body)
    await client.statuses(1)
    await client.send(head('GET /v1/calls', `${calls}${key}Content-Length: 0\r\n`))
    t.same(await client.statuses(2), [426, 101])
  }
})

testBoth('CONNECT closes the connection', async (t, isSecure) => {
  for (const headers of ['', calls, sized.headers, chunked.headers]) {
    using client = await dial(isSecure)
    await client.send(head('CONNECT x:80', headers))
    t.same(await client.statuses(1), [])
  }
})

testBoth('an upgrade behind a waiting acquire closes the connection and dequeues the acquire', async (t, isSecure) => {
  const lock = `busy-${++locks}`
  const queueLength = async () => (await as('user').get(`/v1/locks/${lock}`)).body['queueLength']
  await as('user').lock('acquire', lock, { ttlMs: 60_000 })
  using client = await dial(isSecure)
  await client.send(`${head(`POST /v1/locks/${lock}/acquire`, `${key}${json}Content-Length: 16\r\n`)}{"waitMs":60000}`)
  await eventually(async () => (await queueLength()) === 1 || null)
  await client.send(head('GET /v1/calls', calls + key))
  t.same(await client.statuses(1), [])
  await eventually(async () => (await queueLength()) === 0 || null)
})

testBoth('a client that hangs up while its token is verified leaves no connection behind', async (t, isSecure) => {
  const examine = access.parseCredential.bind(access)
  t.teardown(() => void (access.parseCredential = examine))
  for (const authorization of [`Bearer ${keys.user}`, 'Bearer wrong']) {
    for (const hangUp of ['end', 'resetAndDestroy'] as const) {
      const { promise: verified, resolve: finishVerifying } = Promise.withResolvers<void>()
      access.parseCredential = (header) =>
        header === undefined ? examine(header) : verified.then(() => examine(header))
      using client = await dial(isSecure)
      await client.send(head('GET /v1/calls', `${calls}Authorization: ${authorization}\r\n`))
      client.tcp[hangUp]()
      await client.send('')
      finishVerifying()
      t.same(await client.statuses(1), [])
      await eventually(async () => (await countConnections()) === 0 || null)
    }
  }
})

t.test('pipelined offers that are split, truncated or reset at any byte leave no connection behind', async (t) => {
  const request = fc
    .record({
      line: fc.constantFrom('GET /v1/calls', 'GET /healthz', 'GET /%', 'POST /v1/locks/a/acquire', 'CONNECT x:80'),
      offer: fc.constantFrom(h2c, calls, calls, ''),
      credential: fc.constantFrom(key, '', 'Authorization: Bearer wrong\r\n'),
      extra: fc.constantFrom('', '', 'Expect: 100-continue\r\n', 'Origin: http://x\r\n', 'Connection: close\r\n'),
      content: fc.constantFrom({ headers: '', body: '' }, sized, chunked, { ...chunked, body: 'no chunk\r\n' }),
    })
    .map(({ line, offer, credential, extra, content }) => {
      return head(line, offer + credential + extra + content.headers) + content.body
    })
  const conversation = fc.record({
    isSecure: fc.boolean(),
    text: fc.array(request, { minLength: 1, maxLength: 3 }).map((requests) => requests.join('')),
    packetSizes: fc.array(fc.integer({ min: 1, max: 400 }), { minLength: 1, maxLength: 4 }),
    hangUp: fc.constantFrom('end', 'destroy', 'resetAndDestroy'),
  })
  await fc.assert(
    fc.property(conversation, async ({ isSecure, text, packetSizes, hangUp }) => {
      using client = await dial(isSecure)
      let sent = 0
      for (const size of packetSizes) {
        await new Promise((resolve) => client.socket.write(text.slice(sent, (sent += size)), resolve))
        await new Promise((resolve) => setImmediate(resolve))
      }
      // Node.js never frees a socket that is reset while it shuts down.
      if (client.socket.writable) client.tcp[hangUp]()
      await eventually(async () => (await countConnections()) === 0 || null)
    }),
    { numRuns: 200 },
  )
  t.equal((await get(app, '/readyz')).status, 200)
})
