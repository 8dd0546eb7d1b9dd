import { join } from 'node:path'
import fastify from 'fastify'
import t from 'tap'
import { fastifyFencing, memoryTokens } from '../../../src/guard/index.ts'
import { processEnvironment } from '../../../src/client/environment.ts'
import { LockClient } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { authority, certificate } from '../../support/tls/test-certificates.ts'

const ca = await authority()
const { certificate: cert, key } = await certificate(ca, ['127.0.0.1'])
const caFile = join(t.testdir({ 'ca.pem': ca.certificate }), 'ca.pem')
const identities = { ann: { hold: ['a/'] }, bob: { hold: ['a/'] } }

for (const time of ['real', 'virtual'] as const) {
  t.test(
    `on ${time} time locks survive a failover with TLS and keys, and a guard rejects a former holder`,
    async (t) => {
      await using cluster = await TestCluster.start({ time, identities, tls: { cert, key } })
      t.ok(cluster.endpoints.every((endpoint) => endpoint.startsWith('https://')))
      const service = fastify()
      t.teardown(() => service.close())
      await service.register(fastifyFencing({ tokens: memoryTokens(), resource: () => 'order' }))
      service.put('/', () => 'written')
      const write = async ({ token }: { token: number }): Promise<number> =>
        (await service.inject({ method: 'PUT', url: '/', headers: { 'fencing-token': token } })).statusCode

      const first = await cluster.client({ caFile, key: cluster.keyOf('ann') }).acquire('a/x')
      await cluster.failover()
      first.assertHeld()
      t.equal(await write(first), 200)
      await cluster.loseLock(first)
      const second = await cluster.until(cluster.client({ caFile, key: cluster.keyOf('bob') }).acquire('a/x'))
      t.same([await write(second), await write(first)], [200, 412])
    },
  )
}

t.test('a client created outside the test cluster needs the CA certificate', async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1, tls: { cert: Buffer.from(cert), key } })
  const { endpoints } = cluster
  await using trusting = new LockClient({ endpoints, caFile })
  t.equal((await trusting.acquire('x')).name, 'x')
  // Use a fake clock, so that the first TLS handshake cannot time out, and its failure uses up the call's timeout.
  const real = processEnvironment({ endpoints })
  const timeoutMs = 60_000
  let monotonicMs = 0
  await using doubting = new LockClient(
    { endpoints, timeoutMs, onTrouble: () => {} },
    {
      ...real,
      clock: { now: () => ({ monotonicMs, sinceBootMs: null }) },
      exchange: (request) => real.exchange({ ...request, timeoutMs }).finally(() => (monotonicMs += timeoutMs)),
    },
  )
  await t.rejects(doubting.tryAcquire('y'), { code: 'unreachable', message: /certificate/ })
})

t.test('a certificate without its key is rejected', async (t) => {
  await t.rejects(TestCluster.start({ tls: { cert, key: '' } }), {
    message: 'tls: must be { cert, key }, both in PEM format',
  })
})
