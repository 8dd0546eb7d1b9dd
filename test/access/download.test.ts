// Tests which downloads use a proxy. download.release.test.ts uses a real one.
import t from 'tap'
import { proxyFor } from '../../src/access/download.ts'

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
