// Starts three nodes with TLS, and returns the variables with which a client reaches them.
import type { Test } from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

export async function startTlsCluster(t: Test) {
  const cluster = await ProcessCluster.prepare(t, 3)
  const file = (name: string) => join(cluster.directory, name)
  await holdfast(t, ['tls', 'ca', '--dir', cluster.directory])
  await holdfast(t, ['tls', 'cert', 'node', '--host', '127.0.0.1', '--dir', cluster.directory])
  for (const node of cluster.nodes) node.start({ 'http-cert': file('node.pem'), 'http-key': file('node.key') })
  const urls = cluster.nodes.map(({ url }) => url.replace('http:', 'https:'))
  const ca = readFileSync(file('ca.pem'), 'utf8')
  const read = async (path: string, node = cluster.node('n1')) =>
    (await call(`${node.url.replace('http:', 'https:')}/v1/${path}`, { method: 'GET', ca })).body
  const leader = () =>
    until('a leader is known', async () => {
      const body = await read('cluster')
      return cluster.nodes.find(({ id }) => id === body['leader']) ?? null
    })
  await leader()
  return { cluster, leader, read, env: { HOLDFAST_ENDPOINTS: urls.join(), HOLDFAST_CA_FILE: file('ca.pem') } }
}
