// Tests the Node.js client, the CLI and the Python client against three nodes, of which one has an old access file.
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LockClient } from '../../../src/client/lock-client.ts'
import { holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { LossyProxy } from '../../support/proxies/lossy-proxy.ts'
import { authority, issuePeerTls } from '../../support/tls/test-certificates.ts'
import { startPython } from '../../support/toolchains/python.ts'
import { releaseOnAbort } from '../../support/client/release-on-abort.ts'

t.setTimeout(600_000)
t.testdir()

const cluster = await ProcessCluster.prepare(t, 3)
const stale = cluster.node('n1')
const current = cluster.node('n2')
const file = (name: string): string => join(cluster.directory, `${name}.json`)
const edit = async (...words: string[]): Promise<string> =>
  (await holdfast(t, ['key', ...words, '--file', file('new')])).out.trim()
const revokedKey = await edit('add', 'billing', '--hold', 'billing/')
copyFileSync(file('new'), file('old'))
const key = await edit('add', 'search', '--hold', 'search/')
await edit('revoke', revokedKey.split('_')[1] ?? '')

const ca = await authority()
for (const node of cluster.nodes) {
  const tls = await issuePeerTls(t, ca, [node.id])
  copyFileSync(file('new'), file(node.id))
  node.start({ ...tls, 'access-file': file(node.id) })
}
await Promise.all(cluster.nodes.map((node) => node.ready()))
const endpoints = cluster.nodes.map(({ url }) => url)
const timeoutMs = 600_000
const reloads = (): number => stale.log.split('was read again').length

t.test('holders behind one address keep their locks when their node gets an old file', async (t) => {
  const balancer = await LossyProxy.start(t, stale.place.httpPort)
  await using client = new LockClient({ endpoints: [balancer.url], key, timeoutMs, onTrouble: () => {} })
  const lock = releaseOnAbort(await client.acquire('search/node', { ttlMs: 45_000 }))
  const source = `with holdfast.Client(timeout=600) as client, client.lock("search/python", ttl=45): input("held\\n")`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: balancer.url, HOLDFAST_KEY: key } })
  await program.line()

  const before = reloads()
  copyFileSync(file('old'), file(stale.id))
  await until('n1 has the old file', async () => reloads() > before)
  // The Node.js client acquired its lock first, so its renewal was due earlier.
  await program.logged(/could not renew lock 'search\/python': unauthenticated/)
  balancer.targetPort = current.place.httpPort
  await using reader = new LockClient({ endpoints: [current.url], key, timeoutMs, followLeader: false })
  const renewalOf = async (name: string): Promise<void> => {
    const leftMs = async () => (await reader.inspect(name)).holders[0]?.expiresInMs ?? 0
    let last = await leftMs()
    await until(`${name} is renewed`, async () => last < (last = await leftMs()), 200)
  }
  await Promise.all(['search/node', 'search/python'].map(renewalOf))
  t.doesNotThrow(() => lock.assertHeld())
  program.resume()
  t.same(await program.rest(), [])
})

t.test('a key that one node does not know works for every client', async (t) => {
  t.equal(
    (await call(`${stale.url}/v1/locks`, { method: 'GET', headers: { authorization: `Bearer ${key}` } })).status,
    401,
  )
  // Each client starts at a random endpoint.
  for (let n = 0; n < 15; n++) {
    await using client = new LockClient({ endpoints, key, timeoutMs })
    await t.resolves(client.withLock('search/cron', () => {}))
  }
  const env = { HOLDFAST_ENDPOINTS: endpoints.join(), HOLDFAST_KEY: key }
  t.match(await holdfast(t, ['run', 'search/cli', '--timeout', '10m', '--', 'true'], env), { code: 0 })
  const source = `
for _ in range(15):
    with report(), holdfast.Client(timeout=600) as client, client.lock("search/cron"): pass`
  t.same(await startPython(t, source, { env }).rest(), Array(15).fill('ok'))
})

t.test('a revoked key is denied without a wait, also while a node is down', async (t) => {
  await stale.kill()
  // These calls would otherwise retry for an hour.
  await using client = new LockClient({ endpoints, key: revokedKey, timeoutMs: 3_600_000 })
  await t.rejects(client.acquire('billing/run', { waitMs: 3_600_000 }), { code: 'unauthenticated' })
  const env = { HOLDFAST_ENDPOINTS: endpoints.join(), HOLDFAST_KEY: revokedKey }
  t.match(await holdfast(t, ['run', 'billing/run', '--timeout', '1h', '--', 'true'], env), { code: 117 })
  const source = `
for endpoints in (None, "${stale.url},${current.url}"):
    with report(): holdfast.Client(endpoints, timeout=3600).acquire("billing/run")`
  t.same(await startPython(t, source, { env }).rest(), Array(2).fill('AccessDenied unauthenticated'))
})
