// Ruby, PowerShell, wget and `curl -d ''` label an empty body as a form.
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { openSession } from '../../support/http/calling.ts'
import { serve, startOneMember } from '../../support/http/one-member.ts'

const member = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())
const app = await serve(member.node)
t.teardown(() => app.close())
const { port } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
const renew = `POST /v1/sessions/${await openSession(app)}/renew`
const form = 'Content-Type: application/x-www-form-urlencoded'
const chunked = 'Transfer-Encoding: chunked'

async function statusOf(route: string, headers: readonly string[], body = ''): Promise<number> {
  const socket = connect(Number(port), '127.0.0.1')
  socket.write([`${route} HTTP/1.1`, 'Host: node', ...headers, '', body].join('\r\n'))
  const [response] = await once(socket, 'data')
  socket.destroy()
  return Number(String(response).split(' ')[1])
}

t.test('an empty body may have any content type', async (t) => {
  for (const type of [[form], ['Content-Type: text/plain'], ['Content-Type: invalid'], ['Content-Type:'], []]) {
    t.equal(await statusOf(renew, type), 200)
    t.equal(await statusOf(renew, [...type, 'Content-Length: 0']), 200)
    t.equal(await statusOf(renew, [...type, chunked], '0\r\n\r\n'), 200)
  }
  t.equal(await statusOf('DELETE /v1/pauses?scope=a', [form]), 200)
})

t.test('content must still be JSON, a required body must exist, and foreign pages are rejected', async (t) => {
  t.equal(await statusOf(renew, [form, 'Content-Length: 2'], '{}'), 415)
  t.equal(await statusOf(renew, [form, chunked], '2\r\n{}\r\n0\r\n\r\n'), 415)
  const json = 'Content-Type: Application/JSON; charset=utf-8'
  t.equal(await statusOf('POST /v1/locks/a/check', [json, chunked], 'b\r\n{"token":1}\r\n0\r\n\r\n'), 200)
  t.equal(await statusOf('POST /v1/locks/a/check', [form, 'Content-Length: 0']), 400)
  t.equal(await statusOf(renew, [form, 'Content-Length: 0', 'Origin: https://other.example']), 403)
})

for (const [route, status] of [
  [renew, 415],
  ['POST /v1/unknown', 404],
] as const)
  t.test(`a connection serves the next request after a ${status} for a large chunked body`, async (t) => {
    const socket = connect(Number(port), '127.0.0.1')
    t.teardown(() => socket.destroy())
    socket.write([`${route} HTTP/1.1`, 'Host: node', form, chunked, '', ''].join('\r\n'))
    // The node must begin to wait for the body.
    await once(app.server, 'request')
    const size = 1_000_000
    socket.write(`${size.toString(16)}\r\n${'x'.repeat(size)}\r\n0\r\n\r\n`)
    socket.write('GET /healthz HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n')
    t.same((await text(socket)).match(/(?<=HTTP\/1.1 )\d+/g), [String(status), '200'])
  })
