// Tests clients that violate the multiplexing protocol, and upgrade offers for other protocols.
import { once } from 'node:events'
import t from 'tap'
import { get, lockPath, post } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'
import { connectTo, exchange, listen, open } from '../../../support/http/raw-connection.ts'
import { acquire, LineClient, offer } from './line-client.ts'

const { app, node, ...member } = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

t.test('a line that is not a call closes the connection with a reason', async (t) => {
  const cases: Readonly<Record<string, RegExp>> = {
    'GET / HTTP/1.1': /not JSON/,
    '[1]': /not a JSON object/,
    null: /not a JSON object/,
    '{}': /no valid id/,
    '{"id":-1,"method":"GET","path":"/v1/locks/x"}': /no valid id/,
    '{"id":1.5,"method":"GET","path":"/v1/locks/x"}': /no valid id/,
    '{"id":"1","method":"GET","path":"/v1/locks/x"}': /no valid id/,
    '{"cancel":"1"}': /no valid id/,
    '{"id":1,"path":"/v1/locks/x"}': /call 1 has no method or path/,
    [`{"id":1,"method":"GET","path":"${'x'.repeat(300_000)}"}`]: /a line of more than \d+ bytes/,
  }
  for (const [line, why] of Object.entries(cases)) {
    const client = await LineClient.to(t, app)
    client.send(line)
    t.match((await client.find(({ closed }) => closed !== undefined)).closed, why)
    await client.isClosed
  }
  const client = await LineClient.to(t, app)
  client.socket.write(Buffer.from([0x22, 0xff, 0x22, 0x0a]))
  t.match(await client.find(({ closed }) => closed !== undefined), { closed: 'not valid UTF-8' })
})

t.test('reusing the id of a call in progress closes the connection', async (t) => {
  const client = await LineClient.to(t, app)
  const since = node.replica?.appliedIndex ?? 0
  client.send(acquire(1, 'twice'))
  await client.answer(1)
  client.send(acquire(1, 'twice', { waitMs: 60_000 }), acquire(1, 'other'))
  t.match(await client.find(({ closed }) => closed !== undefined), { closed: /id 1 was reused/ })
  await client.isClosed
  while ((await get(app, '/v1/locks/twice')).body['queueLength'] !== 0);
  t.match((await get(app, '/v1/locks/other')).body, { holders: { length: 0 } })
  t.ok((node.replica?.appliedIndex ?? 0) > since)
})

t.test('a body that is too large or not an object fails only its own call', async (t) => {
  const client = await LineClient.to(t, app)
  client.send(
    acquire(1, 'large', { owner: 'x'.repeat(100_000) }),
    { id: 2, method: 'POST', path: lockPath('large', 'acquire'), body: [] },
    { id: 3, method: 'DELETE', path: '/v1/sessions/s-1', body: { why: 1 } },
    acquire(4, 'small'),
    '',
    '\r',
  )
  t.match(await client.answer(1), { status: 413, body: { code: 'too_large' } })
  t.match(await client.answer(2), { status: 400, body: { detail: 'body: is not a JSON object' } })
  t.match(await client.answer(3), { status: 400, body: { field: 'why' } })
  t.match(await client.answer(4), { status: 200 })
})

t.test('an incomplete line is not executed', async (t) => {
  const client = await LineClient.to(t, app)
  client.socket.end(JSON.stringify(acquire(1, 'half')))
  await client.isClosed
  t.match((await get(app, '/v1/locks/half')).body, { holders: { length: 0 }, queueLength: 0 })
})

t.test('an offer to upgrade to another protocol is ignored', async (t) => {
  const send = await connectTo(app)
  const offers = [
    'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQ',
    'Connection: upgrade\r\nUpgrade: websocket',
  ]
  for (const headers of offers) {
    const got = await send(
      `GET /v1/locks/x HTTP/1.1\r\nHost: x\r\n${headers}\r\n\r\n`
        .replace('upgrade\r', 'upgrade, close\r')
        .replace('HTTP2-Settings\r', 'HTTP2-Settings, close\r'),
    )
    t.match(got, { status: 200, body: { lock: 'x' } })
    const body = JSON.stringify({ ttlMs: 5000, owner: 'ä' })
    const head = `POST /v1/locks/offered/acquire HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`
    const taken = await exchange(await listen(app), `${head}\r\n${headers}\r\n\r\n${body}`, 300)
    t.match(taken.toString(), /^HTTP\/1.1 200 OK[^]*"lock":"offered"/)
    await post(app, lockPath('offered', 'release'), { token: Number(/"token":(\d+)/.exec(taken.toString())?.[1]) })
  }
})

t.test('an upgrade offer pipelined after a pending request closes the connection immediately', async (t) => {
  const port = await listen(app)
  const waits = 'GET /v1/locks/x HTTP/1.1\r\nHost: x\r\n\r\n'
  const other = waits.replace('Host: x', 'Host: x\r\nConnection: Upgrade\r\nUpgrade: h2c')
  for (const text of [waits + offer, waits + other, other + other]) {
    const socket = await open(port)
    t.teardown(() => socket.destroy())
    const received: Buffer[] = []
    socket.on('data', (chunk: Buffer) => received.push(chunk))
    socket.on('error', () => {})
    socket.write(text)
    await new Promise((resolve) => socket.once('close', resolve))
    t.notMatch(Buffer.concat(received).toString(), / 101 /)
  }
})

t.test('/v1/calls does not upgrade without the headers or for a cross-origin request', async (t) => {
  t.match(await get(app, '/v1/calls'), { status: 426, headers: { upgrade: 'holdfast-calls' } })
  const page = offer.replace('Host: x', 'Host: x\r\nOrigin: http://evil.example')
  t.match((await exchange(await listen(app), page, 300)).toString(), /^HTTP\/1.1 426 /)
})

t.test('a stopping node responds to the calls on its multiplexed connections and closes them', async (t) => {
  const own = await startOneMember()
  const client = await LineClient.to(t, own.app)
  client.send(acquire(1, 'stop'), acquire(2, 'stop', { waitMs: 60_000 }))
  await client.answer(1)
  const closed = once(client.socket, 'close')
  await own[Symbol.asyncDispose]()
  await closed
  t.match(await client.answer(2), { status: 503, retryAfterS: undefined })
})
