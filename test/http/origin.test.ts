// Web pages that act on a node, on real connections: only those that the node itself has served may.
import t from 'tap'
import type { Test } from 'tap'
import { get, isProblem } from './calling.ts'
import type { Answer } from './calling.ts'
import { startOneMember } from './one-member.ts'
import { connectTo, listen } from './raw-connection.ts'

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

t.test('no call that changes something can be made by a page from elsewhere', async (t) => {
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

t.test('a page whose own name leads to the node, or whose address is hidden, is from elsewhere', async (t) => {
  const { port, from } = await start(t)
  const call = 'POST /v1/locks/x/acquire'
  isProblem(t, await from(`http://evil.example:${port}`, call, `evil.example:${port}`), 'foreign_origin')
  isProblem(t, await from('null', call), 'foreign_origin')
  isProblem(t, await from(`http://127.0.0.1:${port + 1}`, call), 'foreign_origin')
  isProblem(t, await from(`https://127.0.0.1:${port}`, call), 'foreign_origin')
})

t.test('pages of the node act on it, by its address, its name and the names it was given', async (t) => {
  const { port, from } = await start(t)
  const own = [`http://127.0.0.1:${port}`, `http://localhost:${port}`, 'http://127.0.0.1:7101', 'https://locks.example']
  for (const [i, origin] of own.entries())
    t.equal((await from(origin, `POST /v1/locks/${i}/acquire`)).status, 200, origin)
})

t.test('whoever sends no Origin is served, whatever its Host is, and so are readers from elsewhere', async (t) => {
  const { from } = await start(t)
  t.equal((await from(null, 'POST /v1/locks/x/acquire', 'up')).status, 200)
  t.equal((await from('http://evil.example', 'GET /v1/locks/x')).status, 200)
})

t.test('an Origin at a link-local IPv6 address, whose zone no URL can name, is foreign', async (t) => {
  const { app, from } = await start(t)
  app.server.on('connection', (socket) => Object.defineProperty(socket, 'localAddress', { value: 'fe80::1%eth0' }))
  isProblem(t, await from('http://evil.example', 'POST /v1/locks/x/acquire'), 'foreign_origin')
  const send = await connectTo(app)
  const upgrade = 'connection: upgrade, close\r\nupgrade: holdfast-calls\r\norigin: http://evil.example'
  isProblem(t, await send(`GET /v1/calls HTTP/1.1\r\n${upgrade}\r\n\r\n`), 'protocol_not_switched')
})
