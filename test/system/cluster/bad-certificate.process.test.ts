import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { authority, certificate, writeCredentials } from '../../support/tls/test-certificates.ts'

t.test('a node whose certificate no longer names its host is not ready', async (t) => {
  t.testdir()
  const node = (await ProcessCluster.prepare(t, 1)).node('n1')
  const ca = await authority()
  const startAs = async (host: string): Promise<void> => {
    const files = writeCredentials(t, host, await certificate(ca, [host]))
    node.start({ 'http-cert': files.certificate, 'http-key': files.key })
  }
  const readinessAt = (host: string) =>
    call(`https://${host}:${node.place.httpPort}/readyz`, { method: 'GET', ca: ca.certificate })

  await startAs('127.0.0.1')
  await until('it is ready', async () => (await readinessAt('127.0.0.1')).status === 200)
  t.equal(readFileSync(join(node.directory, 'certified-host'), 'utf8'), '127.0.0.1')
  await node.stop()
  await startAs('localhost')
  await until('it gives the reason', async () =>
    /does not name 127\.0\.0\.1/.test((await readinessAt('localhost')).text),
  )
  t.equal((await readinessAt('localhost')).status, 503)
})
