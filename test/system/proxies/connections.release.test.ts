// Tests how the documented proxies map the connections of clients to connections with the nodes.
import { writeFileSync } from 'node:fs'
import type { RequestListener, ServerResponse } from 'node:http'
import { Agent } from 'node:https'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { authority, certificate } from '../../support/tls/test-certificates.ts'
import { startMockNode } from './mock-node.ts'
import { readStatistic, sendRequest, startProxy } from '../../support/proxies/proxy.ts'
import type { ProxyName } from '../../support/proxies/proxy.ts'
import { hosts } from '../../support/tls/tls-cluster.ts'

const ca = await authority()
const issued = await certificate(ca, hosts)
const caFile = join(temporaryDirectory(t), 'ca.pem')
writeFileSync(caFile, ca.certificate)

const renewal = { path: '/v1/locks/a/renew', body: {} }
const respondWithPort: RequestListener = (request, response) => response.end(String(request.socket.localPort))

async function start(t: Test, name: ProxyName, respond = respondWithPort) {
  const nodes = await Promise.all([1, 2, 3].map(() => startMockNode(t, issued, respond)))
  const proxy = await startProxy(t, name, { caFile, ports: nodes.map(({ port }) => port) })
  const agent = new Agent({ keepAlive: true })
  t.teardown(() => agent.destroy())
  return { nodes, proxy, agent }
}

const untilAllAreExcluded = (proxy: Parameters<typeof readStatistic>[0]): Promise<unknown> =>
  until('all nodes are excluded', async () => (await readStatistic(proxy, 'BACKEND', 'act')) === '0', 200)

for (const name of ['haproxy', 'nginx'] as const)
  t.test(`behind ${name}, a connection stays with its node, and a client leaves it by reconnecting`, async (t) => {
    const { proxy, agent } = await start(t, name)
    const reached = new Set<string>()
    for (let sent = 0; sent < 9; sent++) reached.add((await sendRequest(proxy, { agent, ...renewal })).text)
    t.equal(reached.size, 1)
    await until('new connections have reached all nodes', async () => {
      reached.add((await sendRequest(proxy, renewal)).text)
      return reached.size === 3
    })
  })

t.test(
  'L5: behind HAProxy, a renewal on an open connection needs neither a handshake nor a health check',
  async (t) => {
    const { nodes, proxy, agent } = await start(t, 'haproxy')
    const renew = async (): Promise<number> => (await sendRequest(proxy, { agent, ...renewal })).status
    t.equal(await renew(), 200)
    for (const node of nodes) node.stallHandshakes()
    t.equal(await renew(), 200, 'while the nodes complete no handshake')
    await untilAllAreExcluded(proxy)
    t.equal(await renew(), 200, 'after their health checks have timed out')
  },
)

t.test('L5: HAProxy forwards new connections while all health checks fail', async (t) => {
  const { proxy } = await start(t, 'haproxy', ({ url }, response) => {
    if (url !== '/readyz') response.end()
  })
  await untilAllAreExcluded(proxy)
  t.equal((await sendRequest(proxy, renewal)).status, 200)
})

t.test('nginx keeps the connections of a burst for the next one', async (t) => {
  const callers = 100
  const sockets = new Set<Socket>()
  const waiting: ServerResponse[] = []
  const { proxy, agent } = await start(t, 'nginx', (request, response) => {
    sockets.add(request.socket)
    waiting.push(response)
    if (waiting.length === callers) for (const each of waiting.splice(0)) each.end()
  })
  for (let burst = 0; burst < 3; burst++)
    await Promise.all(Array.from({ length: callers }, () => sendRequest(proxy, { agent, ...renewal })))
  t.equal(sockets.size, callers)
})

t.test(
  "behind nginx, the console's view of the cluster stays with its node, and `holdfast status` reaches all",
  async (t) => {
    const { proxy, agent } = await start(t, 'nginx')
    const countNodes = async (headers: Record<string, string>): Promise<number> => {
      const reached = new Set<string>()
      for (let sent = 0; sent < 6; sent++)
        reached.add((await sendRequest(proxy, { agent, headers, path: '/v1/cluster' })).text)
      return reached.size
    }
    t.equal(await countNodes({ 'sec-fetch-site': 'same-origin' }), 1)
    t.equal(await countNodes({}), 3)
  },
)

t.test('nginx passes on the query of a backup, and its client notices an interruption', async (t) => {
  const { proxy } = await start(t, 'nginx', ({ url }, response) => {
    if (url === '/v1/backup?consistency=stale') response.end('complete')
    else response.write(Buffer.alloc(100_000), () => response.destroy())
  })
  t.match(await sendRequest(proxy, { path: '/v1/backup?consistency=stale' }), { text: 'complete' })
  await t.rejects(sendRequest(proxy, { path: '/v1/backup' }), { code: 'ECONNRESET' })
})
