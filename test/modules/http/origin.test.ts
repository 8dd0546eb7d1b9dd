// Tests the origin check on real connections: only pages from the node's own or allowed origins may change state.
import t from 'tap'
import type { Test } from 'tap'
import { get, isProblem } from '../../support/http/calling.ts'
import type { Answer } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'
import { connectTo, listen } from '../../support/http/raw-connection.ts'

async function start(t: Test) {
  const { app, [Symbol.asyncDispose]: stop } = await startOneMember()
  t.teardown(stop)
  const port = await listen(app)
  const send = await connectTo(app)
  const from = (origin: string | null, request: string, host = `127.0.0.1:${port}`): Promise<Answer> => {
    const headers = [`host: ${host}`, 'connection: close', ...(origin === null ? [] : [`origin: ${origin}`])]
    return send(`${request} HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n`)
  }
  return { app, port, from }
}

t.test('every mutating call is rejected if it is cross-origin', async (t) => {
  const { app, from } = await start(t)
  const { paths } = (await get(app, '/openapi.json')).body
  const calls = Object.entries(paths as Record<string, object>).flatMap(([path, methods]) =>
    Object.keys(methods)
      .filter((method) => method !== 'get')
      .map((method) => `${method.toUpperCase()} ${path.replace(/\{\w+\}/g, 's-1')}`),
  )
  t.ok(calls.length > 10)
  for (const call of calls)
    isProblem(t, await from('http://evil.example', call), 'foreign_origin', { detail: /nothing/ })
  const { body } = await get(app, '/v1/locks')
  t.same(body['locks'], [])
})

t.test('DNS rebinding, a null origin, and another port or scheme count as cross-origin', async (t) => {
  const { port, from } = await start(t)
  const call = 'POST /v1/locks/x/acquire'
  isProblem(t, await from(`http://evil.example:${port}`, call, `evil.example:${port}`), 'foreign_origin')
  isProblem(t, await from('null', call), 'foreign_origin')
  isProblem(t, await from(`http://127.0.0.1:${port + 1}`, call), 'foreign_origin')
  isProblem(t, await from(`https://127.0.0.1:${port}`, call), 'foreign_origin')
})

t.test('requests from the origins of the node and from allowed origins are accepted', async (t) => {
  const { port, from } = await start(t)
  const own = [`http://127.0.0.1:${port}`, `http://localhost:${port}`, 'http://127.0.0.1:1', 'https://locks.example']
  for (const [i, origin] of own.entries())
    t.equal((await from(origin, `POST /v1/locks/${i}/acquire`)).status, 200, origin)
})

t.test('requests without an Origin are served regardless of Host, and so are cross-origin reads', async (t) => {
  const { from } = await start(t)
  t.equal((await from(null, 'POST /v1/locks/x/acquire', 'up')).status, 200)
  t.equal((await from('http://evil.example', 'GET /v1/locks/x')).status, 200)
})

t.test('a cross-origin request to a link-local IPv6 address, whose zone no URL can express, is rejected', async (t) => {
  const { app, from } = await start(t)
  app.server.on('connection', (socket) => Object.defineProperty(socket, 'localAddress', { value: 'fe80::1%eth0' }))
  isProblem(t, await from('http://evil.example', 'POST /v1/locks/x/acquire'), 'foreign_origin')
  const send = await connectTo(app)
  const upgrade = 'connection: upgrade, close\r\nupgrade: holdfast-calls\r\norigin: http://evil.example'
  isProblem(t, await send(`GET /v1/calls HTTP/1.1\r\n${upgrade}\r\n\r\n`), 'protocol_not_switched')
})
