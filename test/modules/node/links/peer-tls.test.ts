import { EventEmitter, once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { connect as connectTls, TLSSocket } from 'node:tls'
import t, { type Test } from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { Report } from '../../../../src/node/host/host.ts'
import { PeerTls } from '../../../../src/node/links/peer-tls.ts'
import { createTcpWire, type TcpWire } from '../../../../src/node/links/tcp.ts'
import type { Link, LinkClosed } from '../../../../src/node/links/wire.ts'
import type { CertificateWithKey } from '../../../../src/tls/generate-certificates.ts'
import type { TlsPort } from '../../../../src/tls/tls-port.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { authority, certificate, days, tlsPort, writeCredentials } from '../../../support/tls/test-certificates.ts'

const n2 = asNodeId('n2')

interface Member {
  readonly own: CertificateWithKey
  readonly ca: string
  readonly isRequired?: boolean
}

interface OpenWire {
  readonly n2Port: number
  readonly wire: TcpWire
  readonly reports: Report[]
  readonly port: TlsPort | null
}

/** A wire that echoes every frame, and dials n2 at `n2Port`. */
async function open(t: Test, id: string, tls: Member | null, n2Port = 1): Promise<OpenWire & { accepted: Link[] }> {
  const reports: Report[] = []
  const accepted: Link[] = []
  const port = tls && (await tlsPort(writeCredentials(t, id, tls.own, tls.ca), id, tls.isRequired ?? true))
  const wire = await createTcpWire({
    listen: { host: '127.0.0.1', port: 0 },
    ...{ frameBytesMax: 100_000, queueBytesMax: 4_000_000, dialTimeoutMs: 60_000 },
    tls: port === null ? undefined : { port, report: (report) => reports.push(report) },
  })
  wire.listen((link) => {
    accepted.push(link)
    return { onOpen: () => {}, onFrame: (frame) => link.send(frame), onClose: () => {} }
  })
  t.teardown(() => wire.close())
  return { wire, n2Port, reports, accepted, port }
}

/** Dials n2 and sends a frame. Resolves with the response, or with the reason why the link closed. */
function greet({ wire, n2Port }: OpenWire): Promise<string | LinkClosed> {
  return new Promise((resolve) => {
    const link = wire.dial(
      { node: n2, address: `127.0.0.1:${n2Port}` },
      {
        onOpen: () => link.send(Buffer.from('hello')),
        onFrame: (frame) => {
          resolve(Buffer.from(frame).toString())
          link.close()
        },
        onClose: resolve,
      },
    )
  })
}

t.test('members talk over TLS, and each certificate must name its member', async (t) => {
  t.testdir()
  const ours = await authority()
  const ca = ours.certificate
  const second = await open(t, 'n2', { own: await certificate(ours, ['n2']), ca })
  const first = await open(t, 'n1', { own: await certificate(ours, ['n1']), ca }, second.wire.port)
  t.equal(await greet(first), 'hello')
  const [link] = second.accepted
  t.equal(link?.checkCertificate?.(asNodeId('n1')), null)
  t.match(link?.checkCertificate?.(asNodeId('n3')), /^the certificate does not name n3, but DNS:n1$/)
  const third = await open(t, 'n3', { own: await certificate(ours, ['n3']), ca })
  t.match(await greet(await open(t, 'n1', { own: await certificate(ours, ['n1']), ca }, third.wire.port)), {
    why: 'unreachable',
    detail: /does not name n2, but DNS:n3/,
  })
})

t.test("a dialed TLS link turns off Nagle's algorithm", async (t) => {
  t.testdir()
  const ours = await authority()
  const ca = ours.certificate
  const second = await open(t, 'n2', { own: await certificate(ours, ['n2']), ca })
  const first = await open(t, 'n1', { own: await certificate(ours, ['n1']), ca }, second.wire.port)
  // Node.js cannot read the option back from a socket.
  const remotePorts: unknown[] = []
  t.capture(TLSSocket.prototype, 'setNoDelay', function (this: TLSSocket, isOn = true) {
    if (isOn) remotePorts.push(this.remotePort)
    return this
  })
  t.equal(await greet(first), 'hello')
  t.ok(remotePorts.includes(second.wire.port))
})

t.test('a node without a valid member certificate gets no link, and the log says why', async (t) => {
  t.testdir()
  const ours = await authority()
  const other = await authority('other')
  const both = `${ours.certificate}${other.certificate}`
  const n1 = { own: await certificate(ours, ['n1']), ca: ours.certificate }
  const cases: [Member, RegExp][] = [
    [{ own: await certificate(other, ['n2']), ca: both }, /issued by an untrusted CA/],
    [{ own: await certificate(ours, ['n2'], days(-9, -1)), ca: both }, /its certificate has expired/],
    [{ own: await certificate(ours, ['n2'], days(1, 9)), ca: both }, /not valid yet/],
    [{ own: await certificate(other, ['n2']), ca: other.certificate }, /issued by an untrusted CA/],
  ]
  for (const [member, rejection] of cases) {
    const second = await open(t, 'n2', member)
    t.match(await greet(await open(t, 'n1', n1, second.wire.port)), { why: 'unreachable', detail: rejection })
    t.same(second.accepted, [])
    await until('the dialed node logs the failure', async () => second.reports.length > 0)
    t.notMatch(JSON.stringify(second.reports), 'undefined')
  }
  // In these cases the dialed node rejects the link and logs why.
  const second = await open(t, 'n2', { own: await certificate(ours, ['n2']), ca: ours.certificate })
  const untrusted = { own: await certificate(other, ['n1']), ca: both }
  t.match(await greet(await open(t, 'n1', untrusted, second.wire.port)), { why: 'closed' })
  t.match(second.reports, [{ message: 'rejected a peer connection', details: { detail: /issued by an untrusted CA/ } }])
  t.match(await greet(await open(t, 'n1', null, second.wire.port)), { why: 'closed' })
  t.match(second.reports[1], { details: { detail: /connected without TLS, which --peer-tls requires/ } })
  t.same(second.accepted, [])
})

t.test('while TLS is only accepted, members with and without it reach each other', async (t) => {
  t.testdir()
  const ours = await authority()
  const changing = async (id: string) => ({
    own: await certificate(ours, [id]),
    ca: ours.certificate,
    isRequired: false,
  })
  const old = await open(t, 'n2', null)
  const first = await open(t, 'n1', await changing('n1'), old.wire.port)
  t.match(await greet(first), { why: 'closed' })
  t.equal(await greet(first), 'hello', 'the next dial goes without TLS')
  t.match(first.reports, [
    { level: 'warn', message: 'cannot connect to n2 with TLS, so the next attempt is without TLS' },
  ])
  t.match(await greet(first), { why: 'closed' }, 'and then TLS is tried again')
  t.equal(first.reports.length, 1)

  const second = await open(t, 'n2', await changing('n2'))
  t.equal(await greet(await open(t, 'n1', null, second.wire.port)), 'hello')
  t.equal(second.accepted[0]?.checkCertificate, undefined)
  t.equal(await greet(await open(t, 'n1', await changing('n1'), second.wire.port)), 'hello')
  t.equal(second.accepted[1]?.checkCertificate?.(asNodeId('n1')), null)
})

t.test('idle unauthenticated connections are evicted by newer ones, and do not delay closing the wire', async (t) => {
  t.testdir()
  const ours = await authority()
  const second = await open(t, 'n2', { own: await certificate(ours, ['n2']), ca: ours.certificate })
  const idleSockets = Array.from({ length: 17 }, () => connect(second.wire.port, '127.0.0.1'))
  for (const socket of idleSockets) socket.on('error', () => {})
  const [oldest, next] = idleSockets
  if (oldest === undefined || next === undefined) throw new Error('there are seventeen')
  await once(oldest, 'close')
  t.notOk(next.closed)
  await Promise.all([second.wire.close(), once(next, 'close')])
})

t.test('certificates of members are checked even if the environment turns that off for the process', async (t) => {
  t.testdir()
  process.env['NODE_TLS_REJECT_UNAUTHORIZED'] = '0'
  t.teardown(() => delete process.env['NODE_TLS_REJECT_UNAUTHORIZED'])
  const ours = await authority()
  const other = await authority('other')
  const ca = ours.certificate
  const untrusted = await open(t, 'n2', { own: await certificate(other, ['n2']), ca: ca + other.certificate })
  const first = await open(t, 'n1', { own: await certificate(ours, ['n1']), ca }, untrusted.wire.port)
  t.match(await greet(first), { why: 'unreachable', detail: /untrusted CA/ })
})

t.test('links stay open when a CA is added, and must pass a new handshake when one is removed', async (t) => {
  t.testdir()
  const old = await authority('old')
  const next = await authority('new')
  const both = old.certificate + next.certificate
  const stolen = { own: await certificate(old, ['n1']), ca: both }
  const renewed = await certificate(next, ['n2'])
  const second = await open(t, 'n2', { own: await certificate(old, ['n2']), ca: old.certificate })
  const first = await open(t, 'n1', stolen, second.wire.port)
  const install = (ca: string) => {
    writeCredentials(t, 'n2', renewed, ca)
    return second.port?.setup.credentials.reload()
  }
  const keepOpen = (from: OpenWire, node: string, to: OpenWire) => {
    const events = new EventEmitter()
    const link = from.wire.dial(
      { node: asNodeId(node), address: `127.0.0.1:${to.wire.port}` },
      { onOpen: () => {}, onFrame: () => events.emit('frame'), onClose: () => events.emit('close') },
    )
    const closed = once(events, 'close').then(() => 'closed')
    return () => {
      link.send(Buffer.from('hello'))
      return Promise.race([closed, once(events, 'frame').then(() => 'open')])
    }
  }
  const links = [keepOpen(first, 'n2', second), keepOpen(second, 'n1', first)]
  const states = () => Promise.all(links.map((probe) => probe()))
  t.same(await states(), ['open', 'open'])
  await install(both)
  t.same(await states(), ['open', 'open'])
  await install(next.certificate)
  t.same(await states(), ['closed', 'closed'])
  t.match(await greet(first), { why: 'closed' })
  t.equal(
    await greet(await open(t, 'n3', { own: await certificate(next, ['n3']), ca: both }, second.wire.port)),
    'hello',
  )
})

t.test('a client without a certificate is rejected even if it resumes a TLS session', async (t) => {
  t.testdir()
  const ours = await authority()
  const port = await tlsPort(writeCredentials(t, 'n2', await certificate(ours, ['n2']), ours.certificate), 'n2')
  // A rejected socket is normally closed before its session ticket is sent. Leave the first one open instead.
  const createHandler = port.connectionHandler.bind(port)
  port.connectionHandler = (events) =>
    createHandler({ ...events, secure: (socket, raw) => socket.isSessionReused() && events.secure(socket, raw) })
  const verdict = new Promise((resolve) => {
    const listener = new PeerTls({ port, report: resolve }).createListener(() => resolve('accepted'))
    const server = createServer(listener).listen(0, '127.0.0.1', () => {
      const options = { host: '127.0.0.1', port: (server.address() as AddressInfo).port, rejectUnauthorized: false }
      const first = connectTls(options).once('session', (session) => {
        first.end()
        const second = connectTls({ ...options, session }).on('error', () => {})
        t.teardown(() => void [first.destroy(), second.destroy(), server.close()])
      })
    })
  })
  t.match(await verdict, { details: { detail: /it has no certificate/ } })
})
