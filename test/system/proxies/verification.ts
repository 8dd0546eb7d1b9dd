// Checks which certificates a documented proxy accepts. Mock nodes record the keys that reach them.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { CertificateWithKey } from '../../../src/tls/generate-certificates.ts'
import { commandsBelow, pathWithCli, productionGuide } from '../../support/docs/pages.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { authority, certificate, days } from '../../support/tls/test-certificates.ts'
import { startMockNode } from './mock-node.ts'
import { sendRequest, startProxy } from '../../support/proxies/proxy.ts'
import type { ProxyName } from '../../support/proxies/proxy.ts'
import { hosts } from '../../support/tls/tls-cluster.ts'

const ids = ['n1', 'n2', 'n3']

export async function checkVerification(t: Test, name: ProxyName): Promise<void> {
  const directory = temporaryDirectory(t)
  const commands = commandsBelow(productionGuide, '2. Create certificates and an administrator key')
  execFileSync('bash', ['-ec', commands], { cwd: directory, env: { PATH: pathWithCli(directory) }, stdio: 'pipe' })
  const read = (id: string): CertificateWithKey => ({
    certificate: readFileSync(join(directory, `tls/${id}.pem`), 'utf8'),
    key: readFileSync(join(directory, `tls/${id}.key`), 'utf8'),
  })

  /** Starts the nodes and the proxy. The result sends a request for each node, and counts the nodes reached so far. */
  const startNodes = async (certificates: readonly CertificateWithKey[]): Promise<() => Promise<number>> => {
    const reached = new Set<CertificateWithKey>()
    const ports: number[] = []
    for (const each of certificates) {
      const { port } = await startMockNode(t, each, ({ headers }, response) => {
        if (headers.authorization !== undefined) reached.add(each)
        response.end()
      })
      ports.push(port)
    }
    const proxy = await startProxy(t, name, { ports, caFile: join(directory, 'tls/ca.pem') })
    const request = { path: '/v1/cluster', headers: { authorization: 'Bearer key' } }
    return async () => {
      await Promise.allSettled(ids.map(() => sendRequest(proxy, request)))
      return reached.size
    }
  }
  const expectRejected = async (certificates: readonly CertificateWithKey[], title: string): Promise<void> => {
    const countReached = await startNodes(certificates)
    t.equal(await countReached(), 0, title)
  }
  // HAProxy skips a node whose first health check was late, until it passes one.
  const expectAccepted = async (certificates: readonly CertificateWithKey[], title: string): Promise<void> => {
    const countReached = await startNodes(certificates)
    await t.resolves(
      until('the key has reached every node', async () => (await countReached()) === certificates.length),
      title,
    )
  }

  await expectAccepted(ids.map(read), 'the certificates of the production guide')
  await expectRejected([await certificate(await authority(), hosts)], 'another CA')
  await expectRejected([await certificate(read('ca'), ['other.example', '127.0.0.1'])], 'another name')
  await expectRejected([await certificate(read('ca'), hosts, days(-2, -1))], 'an expired certificate')
  const ownNames = await Promise.all([1, 2, 3].map((n) => certificate(read('ca'), [`locks${n}.example`])))
  await (name === 'nginx' ? expectRejected : expectAccepted)(ownNames, 'only nginx needs the shared name')
}
