// Three real nodes with TLS and access keys on their Redis and Sentinel ports. n3 lacks its access file.
import { join } from 'node:path'
import type { Test } from 'tap'
import { createKey } from '../../../src/access/access-keys.ts'
import { call } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { authority, certificate, writeCredentials } from '../../support/tls/test-certificates.ts'
import { prepareRedisCluster } from './real-cluster.ts'

export const admin = createKey()
export const billing = createKey()
export const reports = createKey()
const keysOf = ({ id, sha256 }: typeof admin) => [{ id, sha256 }]
const identities = {
  admin: { administer: true, keys: keysOf(admin) },
  billing: { hold: ['billing:*'], keys: keysOf(billing) },
  reports: { hold: ['reports:*'], keys: keysOf(reports) },
}

export async function startSecureCluster(t: Test) {
  const accessFile = join(t.testdir({ 'access.json': JSON.stringify({ identities }) }), 'access.json')
  const ca = await authority()
  const own = writeCredentials(t, 'all', await certificate(ca, ['127.0.0.1', 'n1', 'n2', 'n3']), ca.certificate)
  const caFile = join(t.testdirName, 'all.ca')
  const tls = {
    'http-cert': own.certificate,
    'http-key': own.key,
    'peer-cert': own.certificate,
    'peer-key': own.key,
    'peer-ca': caFile,
  }

  const { cluster, start, ...rest } = await prepareRedisCluster(t)
  const n1 = cluster.node('n1')
  const n2 = cluster.node('n2')
  const n3 = cluster.node('n3')
  for (const node of [n1, n2]) start(node, { ...tls, 'access-file': accessFile })
  start(n3, tls)

  const asAdmin = (node: ClusterNode, path: string, body?: object) =>
    call(node.url.replace('http', 'https') + path, {
      method: body === undefined ? 'GET' : 'POST',
      body,
      ca: ca.certificate,
      headers: { authorization: `Bearer ${admin.key}` },
    })

  const moveLeaderTo = ({ id }: ClusterNode) =>
    until(`${id} leads`, async () => {
      await asAdmin(n1, '/v1/cluster/transfer', { to: id })
      return (await asAdmin(n1, '/v1/cluster')).body['leader'] === id
    })

  await until('n3 is closed', async () => (await asAdmin(n3, '/readyz')).text.includes('has no access file'))
  for (const node of cluster.othersThan(n3))
    await until(`${node.id} is ready`, async () => (await asAdmin(node, '/readyz')).status === 200)

  return { n1, n2, n3, ca: ca.certificate, caFile, asAdmin, moveLeaderTo, ...rest }
}
