// Starts a node that requires TLS and access keys, set up with the CLI as an operator would.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Test } from 'tap'
import { holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

/** `key` may hold the locks below `billing/`, and `env` has the other variables of a client. */
export async function startSecureNode(t: Test) {
  const cluster = await ProcessCluster.prepare(t, 1)
  const node = cluster.node('n1')
  const file = (name: string) => join(cluster.directory, name)
  await holdfast(t, ['tls', 'ca', '--dir', cluster.directory])
  await holdfast(t, ['tls', 'cert', 'n1', '--host', '127.0.0.1', '--dir', cluster.directory])
  const added = await holdfast(t, ['key', 'add', 'billing', '--hold', 'billing/'], {
    HOLDFAST_ACCESS_FILE: file('access.json'),
  })
  node.start({ 'http-cert': file('n1.pem'), 'http-key': file('n1.key'), 'access-file': file('access.json') })
  const url = node.url.replace('http:', 'https:')
  const ca = await readFile(file('ca.pem'), 'utf8')
  await until('the node is ready', async () => (await call(`${url}/readyz`, { method: 'GET', ca })).status === 200)
  return { url, key: added.out.trim(), env: { HOLDFAST_ENDPOINTS: url, HOLDFAST_CA_FILE: file('ca.pem') }, file }
}
