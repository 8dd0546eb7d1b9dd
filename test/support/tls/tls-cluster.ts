// Starts nodes that the manual's proxy configurations can verify. They also accept plain HTTP, for a test's own requests.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { ProcessCluster } from '../processes/process-cluster.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { authority, certificate } from './test-certificates.ts'
import type { Upstream } from '../proxies/proxy.ts'

/** All nodes share one certificate, because a single node may stand for all three. */
export const hosts = ['locks.example', 'locks1.example', 'locks2.example', 'locks3.example', '127.0.0.1']

export async function startTlsCluster(
  t: Test,
  size: number,
  flags: Readonly<Record<string, string>> = {},
): Promise<{ readonly cluster: ProcessCluster; readonly upstream: Upstream }> {
  const directory = temporaryDirectory(t)
  const caFile = join(directory, 'ca.pem')
  const nodeFile = join(directory, 'node.pem')
  const ca = await authority('nodes')
  const issued = await certificate(ca, hosts)
  writeFileSync(caFile, ca.certificate)
  writeFileSync(nodeFile, issued.certificate + issued.key, { mode: 0o600 })
  const tls = { 'http-cert': nodeFile, 'http-key': nodeFile, 'http-tls': 'accept' }
  const cluster = await ProcessCluster.start(t, size, { ...tls, ...flags })
  return { cluster, upstream: { caFile, ports: cluster.nodes.map(({ place }) => place.httpPort) } }
}
