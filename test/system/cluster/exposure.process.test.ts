// Tests that a real node applies the rules of server/exposure.ts.
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { get } from 'node:http'
import t from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'

async function statusUnder(host: string, url: string): Promise<unknown> {
  const [response] = await once(get(`${url}/v1/locks`, { headers: { host }, agent: false }), 'response')
  return response.resume().statusCode
}

t.test('a node does not open a port beyond loopback by omission, and writes nothing', async (t) => {
  const node = (await ProcessCluster.prepare(t, 1)).node('n1')
  // No machine has this address, so even a faulty node opens no port.
  node.start({ http: '192.0.2.1:7100' })
  t.equal(await node.exited(), 2)
  t.match(node.log, /^holdfast: config: .*HOLDFAST_TRUSTED_NETWORK=true/)
  t.notOk(existsSync(node.directory))
})

t.test('a node on loopback serves only local and configured host names, even on a trusted network', async (t) => {
  const flags = { 'trusted-network': 'true', 'http-url': 'http://n1.example', 'allow-origins': 'https://proxy.example' }
  const { url } = (await ProcessCluster.start(t, 1, flags)).node('n1')
  t.equal(await statusUnder('page.example', url), 403)
  for (const host of ['localhost', 'n1.example', 'proxy.example']) t.equal(await statusUnder(host, url), 200, host)
})
