// A cluster that requires TLS from its clients, and by default also an access key and peer TLS. It is set up with the
// CLI, as an operator would do it. For nodes behind the manual's proxies, see tls-cluster.ts.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { holdfast } from '../processes/command-line.ts'
import { call } from '../processes/http-client.ts'
import type { HttpResponse } from '../processes/http-client.ts'
import { ProcessCluster, until } from '../processes/process-cluster.ts'
import type { ClusterNode } from '../processes/process-cluster.ts'

const urlOf = (node: ClusterNode): string => node.url.replace('http:', 'https:')

/** Starts the nodes and waits until all are ready. The access key may hold the locks below `billing/`. */
export async function startSecureCluster(t: Test, size: number, { isClientTlsOnly = false } = {}) {
  const cluster = await ProcessCluster.prepare(t, size)
  const file = (name: string): string => join(cluster.directory, name)
  await holdfast(t, ['tls', 'ca', '--dir', cluster.directory])
  // The nodes share one certificate, which is named after the first of them.
  const ids = cluster.nodes.map(({ id }) => id)
  await holdfast(t, ['tls', 'cert', ...ids, '--host', '127.0.0.1', '--dir', cluster.directory])
  const ca = readFileSync(file('ca.pem'), 'utf8')
  const key = isClientTlsOnly ? null : await addKey(t, cluster.directory)
  const headers = key === null ? {} : { authorization: `Bearer ${key}` }
  const clientTls = { 'http-cert': file('n1.pem'), 'http-key': file('n1.key') }
  const peerTls = { 'peer-cert': file('n1.pem'), 'peer-key': file('n1.key'), 'peer-ca': file('ca.pem') }
  const flags = isClientTlsOnly ? clientTls : { ...clientTls, ...peerTls, 'access-file': file('access.json') }

  const get = (node: ClusterNode, path: string): Promise<HttpResponse> =>
    call(urlOf(node) + path, { method: 'GET', ca, headers })

  /** Starts a node, for example after a kill, and waits until it is ready. */
  const start = async (node: ClusterNode): Promise<void> => {
    node.start(flags)
    await until(`${node.id} is ready`, async () => (await get(node, '/readyz')).status === 200)
  }

  /** Returns the body of a GET request for a path below `/v1/`. */
  const read = async (path: string, node = cluster.node('n1')) => (await get(node, `/v1/${path}`)).body

  /** Waits until n1 knows a leader, and returns that leader. */
  const leader = (): Promise<ClusterNode> =>
    until('a leader is known', async () => {
      const response = await get(cluster.node('n1'), '/v1/locks/billing%2Fledger')
      return cluster.nodes.find((node) => urlOf(node) === response.headers['holdfast-leader'])
    })

  await Promise.all(cluster.nodes.map(start))
  /** The variables with which a client reaches the cluster. */
  const env = {
    HOLDFAST_ENDPOINTS: cluster.nodes.map(urlOf).join(),
    HOLDFAST_CA_FILE: file('ca.pem'),
    ...(key !== null && { HOLDFAST_KEY_FILE: file('key') }),
  }
  return { cluster, key, env, file, start, read, leader }
}

/** Writes the files `access.json` and `key` to the directory, and returns the key. */
async function addKey(t: Test, directory: string): Promise<string> {
  const accessFile = join(directory, 'access.json')
  const { out } = await holdfast(t, ['key', 'add', 'billing', '--hold', 'billing/', '--file', accessFile])
  writeFileSync(join(directory, 'key'), out)
  return out.trim()
}
