// Tests which downloads use a proxy, and how its URL is read. download.release.test.ts uses a real one.
import t from 'tap'
import { parseProxy, proxyFor } from '../../src/access/download.ts'

t.test('NO_PROXY excludes domains with their subdomains, ports, addresses and ranges', async (t) => {
  const isProxied = (host: string, NO_PROXY: string): boolean =>
    proxyFor(new URL(`https://${host}/`), { https_proxy: 'proxy.test:3128', NO_PROXY }) !== null
  for (const entry of ['*', 'corp.test', '.corp.test', '*.corp.test', 'a, SSO.corp.test', 'corp.test:443'])
    t.notOk(isProxied('sso.corp.test', entry), entry)
  for (const entry of ['', 'orp.test', 'sso', 'corp.test:8443', '127.0.0.0/8'])
    t.ok(isProxied('sso.corp.test', entry), entry)
  for (const entry of ['::1', '[::1]:443', '::/64']) t.notOk(isProxied('[::1]', entry), entry)
  for (const entry of ['127.1.0.0/16', '127.0.0.0/99', '::/0']) t.ok(isProxied('127.0.0.1', entry), entry)
  t.equal(proxyFor(new URL('http://127.0.0.1/'), { HTTPS_PROXY: 'proxy.test' }), null)
})

t.test("a proxy's credentials are read as curl reads them", async (t) => {
  const cases = [
    ['svc:50%off', 'svc:50%off'],
    ['svc:100%', 'svc:100%'],
    ['CORP\\ann:secret', 'CORP\\ann:secret'],
    ['CORP%5cann:s%40cret%2525', 'CORP\\ann:s@cret%25'],
    ['ann@corp:a:b@c', 'ann@corp:a:b@c'],
    ['ann:%E4ä', 'ann:\xe4\xc3\xa4'],
    ['ann', 'ann:'],
    [':token', ':token'],
    ['', undefined],
  ] as const
  for (const [given, sent] of cases) {
    const { origin, credentials } = parseProxy(`http://${given}@[::1]:3128/`)
    t.same([origin, credentials?.toString('latin1')], ['http://[::1]:3128', sent], given)
  }
  t.same(parseProxy('HTTPS://proxy.test'), { protocol: 'https:', origin: 'https://proxy.test', credentials: null })
})

t.test('a part of the credentials is never taken for the host of the proxy, or quoted in an error', async (t) => {
  for (const proxy of [
    'http://ann:12/secret@proxy.test',
    'http://ann#secret@proxy.test',
    'socks5://ann:secret@proxy.test',
  ])
    t.throws(() => parseProxy(proxy), { message: /^it is not an http or https URL(?!.*secret)/ })
})
