// Tests which nodes the CLI contacts without `--endpoints`. The servers listen on free ports instead of the default ones.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { defaultPorts, findLocalEndpoints } from '../../../src/cli/common/local-endpoints.ts'
import { readConfig } from '../../../src/server/config.ts'

async function listen(t: Test): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

/** No server can listen on port 0. */
const closed = 0
const urls = (...ports: number[]) => ports.map((port) => `http://127.0.0.1:${port}`)

t.test('the CLI knows the default port of a node', async (t) => {
  t.equal(defaultPorts.node, readConfig(['--id', 'n1', '--members', 'n1=127.0.0.1:7200'], {}).http.port)
})

t.test('the CLI uses a single node only if no member of the local cluster is running', async (t) => {
  const node = await listen(t)
  const member = await listen(t)
  t.same(await findLocalEndpoints({ cluster: [closed, closed], node }), urls(node))
  t.same(await findLocalEndpoints({ cluster: [closed, member], node }), urls(closed, member))
  t.same(await findLocalEndpoints({ cluster: [closed, closed], node: closed }), urls(closed, closed))
})
