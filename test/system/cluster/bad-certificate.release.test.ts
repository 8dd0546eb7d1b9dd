// Tests that a rolling restart with a bad certificate for the client port stops at the first node.
import t from 'tap'
import { holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { authority, certificate, writeCredentials } from '../../support/tls/test-certificates.ts'

t.setTimeout(300_000)
t.testdir()

const cluster = await ProcessCluster.prepare(t, 3)
const ours = await authority()
const other = await authority('other')
const good = writeCredentials(t, 'good', await certificate(ours, ['127.0.0.1']), ours.certificate)
const urlOf = (node: ClusterNode): string => node.url.replace('http:', 'https:')
const env = { HOLDFAST_ENDPOINTS: cluster.nodes.map(urlOf).join(), HOLDFAST_CA_FILE: good.authorities ?? '' }
const canStop = (id: string, wait = '0s') => holdfast(t, ['can-stop', id, '--wait', wait], env)
const start = (node: ClusterNode, files: typeof good): void =>
  node.start({ 'http-cert': files.certificate, 'http-key': files.key })
const readiness = (url: string, ca: string) => call(`${url}/readyz`, { method: 'GET', ca })
const n1 = cluster.node('n1')

for (const node of cluster.nodes) start(node, good)
for (const node of cluster.nodes)
  await until('it is ready', async () => (await readiness(urlOf(node), ours.certificate)).status === 200)

t.test('can-stop does not count a ready node with an untrusted certificate, and allows its repair', async (t) => {
  await n1.stop()
  t.testdir()
  start(n1, writeCredentials(t, 'untrusted', await certificate(other, ['127.0.0.1'])))
  await until('it is ready', async () => (await readiness(urlOf(n1), other.certificate)).status === 200)
  await until('n2 must stay', async () => /n1 at https.*untrusted CA/.test((await canStop('n2')).err))
  t.match(await canStop('n1', '1m'), { code: 0 })
  await n1.stop()
  start(n1, good)
  t.match(await canStop('n2', '1m'), { code: 0 })
})
