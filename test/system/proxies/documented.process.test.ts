// Tests the nginx configuration in docs/operations/proxies.md. documented.release.test.ts adds HAProxy and long waits.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { environmentFor, holdfast, start } from '../../support/processes/command-line.ts'
import { sendRequest, startProxy } from '../../support/proxies/proxy.ts'
import { startTlsCluster } from '../../support/tls/tls-cluster.ts'
import { checkNotices } from './notices.ts'
import { checkVerification } from './verification.ts'

const { cluster, upstream } = await startTlsCluster(t, 1)
const proxy = await startProxy(t, 'nginx', upstream)
const variables = { ...environmentFor(proxy.url), ...proxy.variables }

t.test('nginx passes on an upgrade, an encoded lock name, and each event as it happens', async (t) => {
  const upgrade = { connection: 'Upgrade', upgrade: 'holdfast-calls' }
  t.equal((await sendRequest(proxy, { path: '/v1/calls', headers: upgrade })).status, 101)

  const lock = 'a b/%2F'
  const watch = start(t, ['watch', '--events', lock], variables)
  await watch.waitForOutput('synced')
  const path = `/v1/locks/${encodeURIComponent(lock)}/acquire`
  const { status, text } = await sendRequest(proxy, { path, body: { ttlMs: 600_000 } })
  t.same([status, JSON.parse(text).lock], [200, lock])
  await t.resolves(watch.waitForOutput('granted'))
})

t.test('nginx passes on each notice as it happens', async (t) => void (await checkNotices(t, proxy)))

t.test('nginx sends a key only to a node whose certificate it has verified', (t) => checkVerification(t, 'nginx'))

t.test('nginx serves the console and its files under the prefix', async (t) => {
  t.equal((await sendRequest(proxy, { path: '' })).status, 301)
  const { text } = await sendRequest(proxy, { path: '/', headers: { accept: 'text/html' } })
  const links = text.match(/(?<=(?:src|href)=")[^"#]+/g) ?? []
  t.ok(links.some((link) => link.endsWith('main.js')))
  for (const link of links) {
    const { href } = new URL(link, `${proxy.url}/`)
    t.equal((await sendRequest({ ...proxy, url: href }, { path: '' })).status, 200, link)
  }
})

t.test('a backup passes nginx, and a command does not inherit the client certificate', async (t) => {
  const backup = join(proxy.directory, 'backup')
  t.match(await holdfast(t, ['backup', backup], variables), { code: 0 })
  t.ok(existsSync(backup))
  const { out } = await holdfast(t, ['run', 'a/b', '--', 'env'], variables)
  t.match(out, 'HOLDFAST_LOCK=a/b')
  t.notMatch(out, 'HOLDFAST_CLIENT')
})

t.test('without the opt-in, a command inherits the variables of a client certificate', async (t) => {
  const own = { HOLDFAST_CLIENT_CERT_FILE: 'own.pem', HOLDFAST_CLIENT_KEY_FILE: 'own.key' }
  const args = ['run', 'own', '--', 'printenv', ...Object.keys(own)]
  const { code, out } = await holdfast(t, args, { ...environmentFor(...cluster.nodes.map(({ url }) => url)), ...own })
  t.same([code, out], [0, 'own.pem\nown.key\n'])
})

t.test('`holdfast status` says why nginx rejects it', async (t) => {
  const withoutCertificate = { ...variables, HOLDFAST_CLIENT_CERT_FILE: '', HOLDFAST_CLIENT_KEY_FILE: '' }
  t.match((await holdfast(t, ['status'], withoutCertificate)).err, /client certificate/)
  t.match((await holdfast(t, ['status', '--endpoints', `${proxy.url}/more`], variables)).err, /path prefix/)
})

t.test(
  'a client takes its certificate from options, and does not mistake a wrong prefix for an old node',
  async (t) => {
    const { ca: caFile, clientCertificate: clientCertFile, clientKey: clientKeyFile } = proxy.files
    await using client = new LockClient({ endpoints: [`${proxy.url}/more`], caFile, clientCertFile, clientKeyFile })
    await t.rejects(client.revoke('a'), /path prefix \/locks\/more/)
  },
)
