import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage, RequestOptions } from 'node:http'
import { Agent, request as requestTls } from 'node:https'
import { connect } from 'node:tls'
import { buildServer } from '../../../src/http/server.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import type { CertificateWithKey } from '../../../src/tls/generate-certificates.ts'
import { authority, certificate, tlsPort, writeCredentials } from '../../support/tls/test-certificates.ts'
import { createNode } from '../../support/http/one-member.ts'
import t, { type Test } from 'tap'

async function listen(t: Test, own: CertificateWithKey, isRequired: boolean, clientsMax: number | null = null) {
  const files = writeCredentials(t, 'web', own)
  const tls = await tlsPort(files, null, isRequired)
  const service = new Service(createNode(), { log: createLog('n1', 'silent'), clientsMax })
  service.metrics.addTlsPorts([tls])
  const app = await buildServer(service, { allowedOrigins: [], hostCheck: { listenHost: '127.0.0.1' }, tls })
  await app.listen({ host: '127.0.0.1', port: 0 })
  t.teardown(() => app.close())
  const { port } = Object(app.server.address())
  return { tls, port: Number(port), app }
}

interface Answer {
  readonly status: number | undefined
  readonly text: string
}

async function answerTo(send: typeof request, options: RequestOptions): Promise<Answer> {
  const asked = send({ host: '127.0.0.1', path: '/healthz', agent: false, ...options }).end()
  const [answer]: IncomingMessage[] = await once(asked, 'response')
  if (answer === undefined) throw new Error('no answer')
  let text = ''
  for await (const part of answer) text += String(part)
  return { status: answer.statusCode, text }
}

t.test('a port that requires TLS sends plaintext clients a hint, and one that accepts both serves them', async (t) => {
  t.testdir()
  const ours = await authority()
  const own = await certificate(ours, ['127.0.0.1'])
  const ca = ours.certificate
  const strict = await listen(t, own, true)
  t.match(await answerTo(requestTls, { port: strict.port, ca } as RequestOptions), { status: 200 })
  t.same(await answerTo(request, { port: strict.port }), { status: 400, text: 'this port speaks TLS: use https://\n' })
  const both = await listen(t, own, false)
  t.match(await answerTo(requestTls, { port: both.port, ca } as RequestOptions), { status: 200 })
  t.match(await answerTo(request, { port: both.port }), { status: 200 })
})

t.test('metrics report the certificate expiry and the number of connections without TLS', async (t) => {
  t.testdir()
  const own = await certificate(await authority(), ['127.0.0.1'])
  const { port, tls } = await listen(t, own, false)
  const { text } = await answerTo(request, { port, path: '/metrics' })
  const { expiresAt } = tls.setup.credentials.current
  t.match(text, `holdfast_certificate_expires_timestamp_seconds{port="http"} ${expiresAt / 1000}\n`)
  t.match(text, 'holdfast_connections_without_tls{port="http"} 1\n')
})

t.test('a connection survives a certificate rotation, and the next one gets the new certificate', async (t) => {
  t.testdir()
  const ours = await authority()
  const { port, tls } = await listen(t, await certificate(ours, ['127.0.0.1', 'first']), true)
  const agent = new Agent({ keepAlive: true, maxSockets: 1, ca: ours.certificate })
  t.teardown(() => agent.destroy())
  const ports = new Set<number | undefined>()
  agent.on('free', (socket) => ports.add(socket.localPort))
  t.match(await answerTo(requestTls, { port, agent }), { status: 200 })
  writeCredentials(t, 'web', await certificate(ours, ['127.0.0.1', 'second']))
  await tls.setup.credentials.reload()
  t.match(await answerTo(requestTls, { port, agent }), { status: 200 })
  t.equal(ports.size, 1)
  const socket = connect({ port, host: '127.0.0.1', ca: ours.certificate })
  await once(socket, 'secureConnect')
  t.match(socket.getPeerCertificate().subjectaltname, /DNS:second/)
  socket.destroy()
})

t.test('over TLS, an offer to upgrade to another protocol is ignored and the request is served', async (t) => {
  t.testdir()
  const ours = await authority()
  const { port } = await listen(t, await certificate(ours, ['127.0.0.1']), true)
  const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABkAAQ' }
  t.match(await answerTo(requestTls, { port, ca: ours.certificate, headers } as RequestOptions), { status: 200 })
})

t.test('the origin check accepts the https origin of a node that uses TLS', async (t) => {
  t.testdir()
  const ours = await authority()
  const { port } = await listen(t, await certificate(ours, ['127.0.0.1']), true)
  const from = (origin: string) => {
    const call = { port, ca: ours.certificate, method: 'POST', path: '/v1/sessions', headers: { origin } }
    return answerTo(requestTls, call as RequestOptions)
  }
  t.match(await from(`https://127.0.0.1:${port}`), { text: /no_leader/ })
  t.match(await from(`http://127.0.0.1:${port}`), { text: /foreign_origin/ })
})

t.test('the Host check accepts the names in the certificate, but only over TLS', async (t) => {
  t.testdir()
  const ours = await authority()
  const { port } = await listen(t, await certificate(ours, ['locks.example']), false)
  const under = (host: string, send: typeof request) => {
    const call = { port, ca: ours.certificate, servername: 'locks.example', headers: { host } }
    return answerTo(send, call as RequestOptions)
  }
  t.match(await under('locks.example', requestTls), { status: 200 })
  t.match(await under('page.example', requestTls), { status: 403 })
  t.match(await under('locks.example', request), { status: 403 })
})

t.test('TLS clients count toward the connection limit', async (t) => {
  t.testdir()
  const ours = await authority()
  const { port } = await listen(t, await certificate(ours, ['127.0.0.1']), true, 1)
  const first = connect({ port, host: '127.0.0.1', ca: ours.certificate })
  t.teardown(() => first.destroy())
  await once(first, 'secureConnect')
  const call = { port, ca: ours.certificate, path: '/v1/cluster' }
  t.match(await answerTo(requestTls, call as RequestOptions), { status: 503, text: /overloaded/ })
  t.match(await answerTo(requestTls, { ...call, path: '/healthz' } as RequestOptions), { status: 200 })
})
