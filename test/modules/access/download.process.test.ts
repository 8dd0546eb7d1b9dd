// Tests downloads from an issuer with TLS through a proxy, both on loopback. The downloads run in a process of their own,
// because only a new process can be made to trust the test's CA.
import t from 'tap'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { connect, createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { fromRoot } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { authority, certificate } from '../../support/tls/test-certificates.ts'

async function listen(server: Server): Promise<string> {
  const sockets: Socket[] = []
  await once(server.on('connection', (socket) => sockets.push(socket)).listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => (server.close(), sockets.forEach((socket) => socket.destroy())))
  return `127.0.0.1:${Object(server.address()).port}`
}

const ca = await authority()
const caFile = join(temporaryDirectory(t), 'ca.pem')
writeFileSync(caFile, ca.certificate)
const tlsFor = async (name: string) => certificate(ca, [name]).then(({ certificate: cert, key }) => ({ cert, key }))
const tls = await tlsFor('127.0.0.1')
const issuer = await listen(createHttpsServer(tls, (_, response) => response.end('["keys"]')))
const impostor = await listen(createHttpsServer(await tlsFor('other.test'), (_, response) => response.end('forged')))
/** A proxy that inspects TLS has a trusted certificate for every host, and serves a page of its own for a denied one. */
const notice = await listen(createHttpsServer(tls, (_, response) => response.end('<html>This site is blocked</html>')))
const denied = await listen(createHttpsServer(tls, (_, response) => response.end('["keys"]')))
/** Stands for an issuer behind a firewall, which only the proxy reaches. */
const blocked = await listen(createServer((socket) => socket.destroy()))
const silent = await listen(createServer((socket) => socket.on('error', () => {})))
const routes = new Map([
  [blocked, issuer],
  [issuer, issuer],
  [impostor, impostor],
  [denied, notice],
])
const tunneled: string[] = []

function proxying(server: Server): Server {
  return server.on('connect', ({ url, headers }, near: Socket) => {
    near.on('error', () => {})
    if (headers['proxy-authorization'] !== `Basic ${btoa('user:s@cret')}`)
      return near.end('HTTP/1.1 407 Denied\r\n\r\n')
    tunneled.push(url)
    const far = connect(Number(routes.get(url)?.split(':')[1]), '127.0.0.1').on('error', () => near.destroy())
    near.write('HTTP/1.1 200 OK\r\n\r\n')
    return near.pipe(far).pipe(near)
  })
}
const proxy = await listen(proxying(createHttpServer()))
const tlsProxy = await listen(proxying(createHttpsServer(tls)))
const localhost = createSecureContext(await tlsFor('localhost'))
/** It has a certificate only for clients that send its name. */
const namedProxy = await listen(
  proxying(
    createHttpsServer({ SNICallback: (name, done) => done(null, name === 'localhost' ? localhost : undefined) }),
  ),
)
const impostorProxy = await listen(proxying(createHttpsServer(await tlsFor('other.test'))))

/** Downloads from each host with its variables, and returns the texts or the error messages. */
async function downloads(...cases: readonly (readonly [host: string, variables: object])[]): Promise<string[]> {
  const script = `import { download } from '${pathToFileURL(fromRoot('src/access/download.ts')).href}'
    for (const [host, variables] of ${JSON.stringify(cases)}) {
      Object.assign(process.env, { NO_PROXY: '', no_proxy: '' }, variables)
      console.log(await download('https://' + host + '/keys').catch(({ message }) => message.replaceAll('\\n', ' ')))
    }
    process.exit()`
  const env = { NODE_EXTRA_CA_CERTS: caFile }
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { env })
  return stdout.trim().split('\n')
}

const HTTPS_PROXY = `http://user:s%40cret@${proxy}`

t.beforeEach(() => void tunneled.splice(0))

t.test('keys come through the proxy, and directly if NO_PROXY lists their host', async (t) => {
  const results = await downloads(
    [blocked, { HTTPS_PROXY }],
    [blocked, { HTTPS_PROXY: `user:s%40cret@${proxy}` }],
    [blocked, { HTTPS_PROXY: `https://user:s%40cret@${tlsProxy}` }],
    [issuer, { HTTPS_PROXY, NO_PROXY: 'localhost, 127.0.0.1' }],
    [issuer, { HTTPS_PROXY: '', HTTP_PROXY: HTTPS_PROXY }],
  )
  t.same(results, Array(5).fill('["keys"]'))
  t.same(tunneled, [blocked, blocked, blocked])
})

t.test('an excluded host is reached directly, whatever the other variables say', async (t) => {
  const NO_PROXY = '127.0.0.1'
  const results = await downloads(
    [issuer, { HTTPS_PROXY, NO_PROXY, no_proxy: '' }],
    [issuer, { HTTPS_PROXY: `socks5://${proxy}`, NO_PROXY }],
    [issuer, { HTTPS_PROXY: `http://user:50%@${proxy}`, NO_PROXY: '*' }],
    [impostor, { HTTPS_PROXY, NO_PROXY }],
  )
  t.match(results, ['["keys"]', '["keys"]', '["keys"]', /^(?!.*proxy).*Hostname.IP does not match/i])
  t.same(tunneled, [])
})

t.test('a failed download names no_proxy if that list applies', async (t) => {
  const results = await downloads([denied, { HTTPS_PROXY, NO_PROXY: '127.0.0.1', no_proxy: '.internal' }])
  t.match(results, [/unless no_proxy, which overrides NO_PROXY, lists 127\.0\.0\.1$/])
})

t.test('a proxy with TLS is sent its host name, and must have a certificate for its name or address', async (t) => {
  const results = await downloads(
    [blocked, { HTTPS_PROXY: `https://user:s%40cret@${namedProxy.replace('127.0.0.1', 'localhost')}` }],
    [blocked, { HTTPS_PROXY: `https://user:s%40cret@${impostorProxy}` }],
    [blocked, { HTTPS_PROXY: `https://user:s%40cret@${impostorProxy.replace('127.0.0.1', 'localhost')}` }],
  )
  t.match(results, ['["keys"]', /Hostname.IP does not match/, /Hostname.IP does not match/])
  t.same(tunneled, [blocked])
})

t.test('a failed download names its cause, the proxy and NO_PROXY, but not the password', async (t) => {
  const results = await downloads(
    [issuer, { HTTPS_PROXY: `http://user:wrong@${proxy}` }],
    [denied, { HTTPS_PROXY }],
    [impostor, { HTTPS_PROXY }],
    [issuer, { HTTPS_PROXY: `http://user:wrong@${silent}` }],
  )
  t.match(results, [/407/, /not JSON/, /Hostname.IP does not match/, /timeout/])
  for (const result of results) {
    t.match(result, /; HTTPS_PROXY names the proxy 127\.0\.0\.1:\d+, which is used unless NO_PROXY lists 127\.0\.0\.1$/)
    t.notMatch(result, /cret|wrong/)
  }
})
