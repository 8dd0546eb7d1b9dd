import t from 'tap'
import tls from 'node:tls'
import { Worker } from 'node:worker_threads'
import { fromRoot } from '../../../../support/checkout.ts'
import { networkSettings, useNetworkSettings } from '../../../../../src/client/leases/renewal/process-bindings.ts'

t.test('another thread can use the TLS versions, CAs and address order that this one has set', async (t) => {
  const before = tls.DEFAULT_MIN_VERSION
  t.teardown(() => (tls.DEFAULT_MIN_VERSION = before))
  tls.DEFAULT_MIN_VERSION = 'TLSv1.3'
  // A single CA, because Node.js does not keep the order of several.
  tls.setDefaultCACertificates(tls.rootCertificates.slice(0, 1))
  const settings = networkSettings({ usesDefaultTrust: true })
  const program = `
    const { parentPort, workerData } = require('node:worker_threads')
    import(${JSON.stringify(fromRoot('src/client/leases/renewal/process-bindings.ts'))}).then((module) => {
      module.useNetworkSettings(workerData)
      parentPort.postMessage(module.networkSettings({ usesDefaultTrust: true }))
    })`
  const worker = new Worker(program, { eval: true, workerData: settings })
  t.same(await new Promise((resolve) => worker.once('message', resolve)), settings)
  t.equal(settings.minVersion, 'TLSv1.3')
})

t.test('per-thread CA certificates are copied only if TLS is used and they differ', async (t) => {
  const { getCACertificates, setDefaultCACertificates } = tls
  t.teardown(() => Object.assign(tls, { getCACertificates, setDefaultCACertificates }))
  const used: unknown[] = []
  Object.assign(tls, {
    getCACertificates: (kind: string) => [`the ${kind} ones`],
    setDefaultCACertificates: (certificates: unknown) => used.push(certificates),
  })
  useNetworkSettings(networkSettings({ usesDefaultTrust: false }))
  t.same(used, [])
  useNetworkSettings(networkSettings({ usesDefaultTrust: true }))
  t.same(used, [], "setting the same list would drop OpenSSL's store")
  useNetworkSettings({ ...networkSettings({ usesDefaultTrust: true }), caCertificates: ['its own'] })
  t.same(used, [['its own']])
})
