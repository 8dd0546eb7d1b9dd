// Tests the nginx configuration in docs/operations/proxies.md. documented.release.test.ts adds HAProxy and long waits.
import { join } from 'node:path'
import t from 'tap'
import { start } from '../support/processes/command-line.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { sendRequest, startProxy } from './proxy.ts'

t.test('nginx passes on an upgrade, an encoded lock name, and each event as it happens', async (t) => {
  const proxy = await startProxy(t, 'nginx', await ProcessCluster.start(t, 1))
  const upgrade = { connection: 'Upgrade', upgrade: 'holdfast-calls' }
  t.equal((await sendRequest(proxy, { path: '/v1/calls', headers: upgrade })).status, 101)

  const lock = 'a b/%2F'
  const watch = start(t, ['watch', '--events', lock], {
    HOLDFAST_ENDPOINTS: `https://127.0.0.1:${proxy.port}`,
    HOLDFAST_CA_FILE: join(proxy.directory, 'locks.pem'),
  })
  await watch.waitForOutput('synced')
  const path = `/v1/locks/${encodeURIComponent(lock)}/acquire`
  const { status, text } = await sendRequest(proxy, { path, body: { ttlMs: 600_000 } })
  t.same([status, JSON.parse(text).lock], [200, lock])
  await t.resolves(watch.waitForOutput('granted'))
})
