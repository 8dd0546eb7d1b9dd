// Tracers replace `https.request`, and copy its options. Each one here reports only to this test's collector.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import type { Test } from 'tap'
import { clientTarball } from '../../support/projects.ts'
import { Application } from './application.ts'

/** Accepts any request on a loopback port, and keeps the bodies. */
async function startCollector(t: Test) {
  const bodies: string[] = []
  const server = createServer((request, response) => {
    void request.toArray().then((chunks) => {
      const body = Buffer.concat(chunks)
      bodies.push(String(request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body))
      response.setHeader('content-type', 'application/json').end('{}')
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return { bodies, address: `127.0.0.1:${(server.address() as AddressInfo).port}` }
}

for (const tracer of ['opentelemetry', 'dd-trace', 'sentry']) {
  t.test(`with ${tracer} loaded, the client works with a cluster that requires TLS and a key`, async (t) => {
    const application = new Application(t, clientTarball)
    const { variables } = await application.startCluster(t)
    const { bodies, address } = await startCollector(t)
    const out = await application.run(['traced.cjs', tracer, address], variables)
    t.same(JSON.parse(out), { holders: 1, runs: ['done'], partitions: [0, 1] })
    t.match(bodies.join(), '/v1/locks/orders', 'the tracer saw the requests')
  })
}
