// Tests the Host check, which keeps a web page from reading a node through DNS rebinding.
import t from 'tap'
import { isProblem } from '../../support/http/calling.ts'
import type { Answer } from '../../support/http/calling.ts'
import { createNode, serve } from '../../support/http/one-member.ts'
import { connectTo } from '../../support/http/raw-connection.ts'

const app = await serve(createNode(), undefined, null, { hostCheck: { listenHost: 'Desk.lan' } })
t.teardown(() => app.close())
const send = await connectTo(app)

function request(line: string, host: string, headers = 'connection: close'): Promise<Answer> {
  return send(`${line} HTTP/1.1\r\nhost: ${host}\r\n${headers}\r\n\r\n`)
}

t.test('no path is served under a foreign name', async (t) => {
  const paths = ['/v1/locks', '/v1/backup', '/v1/events', '/v1/cluster', '/metrics', '/', '/docs', '/unknown']
  for (const line of [...paths.map((path) => `GET ${path}`), 'POST /v1/locks/x/acquire'])
    isProblem(t, await request(line, 'page.example:7100'), 'foreign_origin', { detail: /Host.*--allow-origins/ })
})

t.test('a multiplexed connection is not opened under a foreign name', async (t) => {
  const offer = 'connection: upgrade, close\r\nupgrade: holdfast-calls'
  isProblem(t, await request('GET /v1/calls', 'page.example', offer), 'foreign_origin')
})

t.test('a name that only resembles a local or configured one is foreign', async (t) => {
  const addresses = ['127.0.0.1.page.example', '[page.example]', 'page.example.', 'example.']
  const names = ['localhost.page.example', 'page.notlocalhost', 'a.host.docker.internal', 'a.locks.example']
  const others = ['page.internal', 'host.page.internal', 'host.lima.internal.example', 'page.localdomain']
  for (const host of [...addresses, ...names, ...others])
    t.equal((await request('GET /healthz', host)).status, 403, host)
})

t.test('a foreign name is rejected each time, also after a known one was served', async (t) => {
  const statuses = []
  for (const host of ['locks.example', 'page.example', 'page.example', 'locks.example'])
    statuses.push((await request('GET /healthz', host)).status)
  t.strictSame(statuses, [200, 403, 403, 200])
})

t.test('IP addresses, local names and configured names are served', async (t) => {
  const addresses = ['127.0.0.1:7100', '192.0.2.1', '[::1]:7100', '[::ffff:127.0.0.1]']
  const local = ['localhost:7100', 'localhost.', 'n1:7100', 'app.LOCALHOST', 'host.docker.internal:7101', '']
  const hosts = ['containers', 'testcontainers', 'lima'].map((tool) => `host.${tool}.internal:7101`)
  const configured = ['locks.example', 'Locks.Example.:8443', 'desk.lan:7100']
  for (const host of [...addresses, ...local, ...hosts, 'localhost.localdomain.', ...configured])
    t.equal((await request('GET /healthz', host)).status, 200, host)
  t.equal((await send('GET /healthz HTTP/1.0\r\n\r\n')).status, 200, 'without Host')
})
