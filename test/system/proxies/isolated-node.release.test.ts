// Tests that plain HTTP callers with persistent connections leave a node that is cut off from its peers, behind both
// documented proxies. The node has lost the other two members of its cluster, and mocks stand in for the healthy nodes.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { authority, certificate } from '../../support/tls/test-certificates.ts'
import { startMockNode } from './mock-node.ts'
import { sendRequest, startProxy } from '../../support/proxies/proxy.ts'
import type { Proxy } from '../../support/proxies/proxy.ts'
import { hosts, startTlsCluster } from '../../support/tls/tls-cluster.ts'

const healthy = 'a healthy node'
const browser = { 'sec-fetch-site': 'same-origin' }

const { cluster, upstream } = await startTlsCluster(t, 3)
const ca = await authority()
const issued = await certificate(ca, hosts)
const mock = await startMockNode(t, issued, (_request, response) => response.end(healthy))
const caFile = join(temporaryDirectory(t), 'ca.pem')
writeFileSync(caFile, `${readFileSync(upstream.caFile, 'utf8')}\n${ca.certificate}`)
const [isolated = assert.fail(), ...peers] = cluster.nodes
const ports = [isolated.place.httpPort, mock.port, mock.port]

/** Returns a caller whose only connection leads to the node that will be isolated. */
async function connectToNode(proxy: Proxy): Promise<Agent> {
  return until('a connection leads to the real node', async () => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    t.teardown(() => agent.destroy())
    return (await sendRequest(proxy, { agent, path: '/healthz' })).text !== healthy && agent
  })
}

const requests = {
  'a holder that retries its renewal': { path: '/v1/locks/a/renew', body: { token: 1 } },
  'the console': { path: '/v1/cluster', headers: { 'holdfast-api': '6', ...browser } },
  'an EventSource': { path: '/v1/events', headers: { accept: 'text/event-stream', ...browser } },
}

const callers = []
for (const name of ['haproxy', 'nginx'] as const) {
  const proxy = await startProxy(t, name, { caFile, ports })
  for (const [caller, request] of Object.entries(requests))
    callers.push({
      title: `behind ${name}, ${caller}`,
      proxy,
      request: { ...request, agent: await connectToNode(proxy) },
    })
}
await Promise.all(peers.map((peer) => peer.kill()))

for (const { title, proxy, request } of callers)
  t.test(`${title} leaves an isolated node`, async (t) => {
    await t.resolves(until('a healthy node responds', async () => (await sendRequest(proxy, request)).text === healthy))
  })
