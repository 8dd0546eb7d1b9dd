// Tests with real processes that one misconfigured node neither opens a secured cluster nor goes unnoticed.
import t from 'tap'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createKey } from '../../../src/access/access-keys.ts'
import { LockClient } from '../../../src/client/lock-client.ts'
import { holdfast } from '../../support/processes/command-line.ts'
import { call, callCluster } from '../../support/processes/http-client.ts'
import { ProcessCluster, stableLeader, until } from '../../support/processes/process-cluster.ts'
import { authority, issuePeerTls } from '../../support/tls/test-certificates.ts'

t.setTimeout(300_000)

const admin = createKey()
const reader = createKey()
const keysOf = ({ id, sha256 }: typeof admin) => [{ id, sha256 }]
const identities = { admin: { administer: true, keys: keysOf(admin) }, reader: { read: ['x'], keys: keysOf(reader) } }
const accessFile = join(t.testdir({ 'access.json': JSON.stringify({ identities }) }), 'access.json')
const cluster = await ProcessCluster.prepare(t, 3, stableLeader)
const n1 = cluster.node('n1')
const n3 = cluster.node('n3')
const tls = await issuePeerTls(t, await authority(), ['n1', 'n2', 'n3'])
for (const node of cluster.nodes) node.start(node === n3 ? tls : { ...tls, 'access-file': accessFile })
await n1.ready()

const get = (url: string, key?: string) =>
  call(url, { method: 'GET', headers: key === undefined ? {} : { authorization: `Bearer ${key}` } })
const status = (endpoints = n1.url, ...flags: string[]) =>
  holdfast(t, ['status', ...flags], { HOLDFAST_ENDPOINTS: endpoints, HOLDFAST_KEY: admin.key })
/** A node omits the members that do not report within half a second, so a single `status` may miss a problem. */
const statusReports = (code: number, remark: RegExp) =>
  until(`status exits with ${code} and reports ${remark}`, async () => {
    const ended = await status()
    return ended.code === code && remark.test(ended.err)
  })
const isClosed = async () => (await get(`${n3.url}/readyz`)).text.includes('has no access file')

/** Sends anonymous calls to n3 from its first moment on, until it reports that it is closed. Returns those it served. */
async function servedUntilClosed(): Promise<readonly string[]> {
  const served: string[] = []
  let hasClosed = false
  const repeat = async (send: () => Promise<{ text: string }>) => {
    while (!hasClosed) {
      const { text } = await send()
      if (text.includes('secret') && text.includes('token')) served.push(text)
    }
  }
  await until('n3 listens', async () => (await get(`${n3.url}/healthz`)).status > 0)
  await Promise.all([
    repeat(() => call(`${n3.url}/v1/locks/secret/break`, { body: {} })),
    repeat(() => get(`${n3.url}/v1/locks`)),
    // With several callers, some lists are in the queue when the node catches up.
    ...Array.from({ length: 8 }, () => repeat(() => get(`${n3.url}/v1/locks?consistency=stale`))),
    until('n3 is closed', isClosed).finally(() => (hasClosed = true)),
  ])
  return served
}

t.test('a node without an access file serves no client, and clients with a key fail over', async (t) => {
  await until('n3 is closed', isClosed)
  for (const path of ['/v1/backup?consistency=stale', '/v1/cluster', '/v1/events', '/v1/access', '/metrics'])
    t.match(await get(n3.url + path), { status: 503, text: /--access open/ }, path)
  await using client = new LockClient({ endpoints: [n3.url, n1.url], key: admin.key, onTrouble: () => {} })
  await t.resolves(client.withLock('x', async () => {}))
  t.match(await status(`${n1.url},${n3.url}`), { code: 120, out: /n3 +no access file/, err: /serves no clients/ })
  await until('the other nodes report it, for the console', async () =>
    (await get(`${n1.url}/v1/cluster?details=true`, admin.key)).text.includes('serves no clients'),
  )
  await statusReports(120, /n3: access_file failed to reload/)
})

t.test('it stays closed after a restart, and with a wiped disk', async (t) => {
  const headers = { authorization: `Bearer ${admin.key}` }
  await callCluster(`${n1.url}/v1/locks/secret/acquire`, { body: { ttlMs: 600_000 }, headers })
  await n3.kill()
  n3.start(tls)
  t.same(await servedUntilClosed(), [])
  // A graceful stop hands over leadership, so that the replacement below does not wait for an election.
  await n3.stop()
  rmSync(n3.directory, { recursive: true })
  n3.start(tls)
  await n3.exited()
  const incarnation = /replace-disk n3 (\w{32})/.exec(n3.log)?.[1]
  await until(
    'the disk is replaced',
    async () =>
      (await call(`${n1.url}/v1/cluster/members/n3/replace`, { body: { incarnation }, headers })).status === 200,
  )
  n3.start(tls)
  t.same(await servedUntilClosed(), [])
  t.match((await callCluster(`${n1.url}/v1/locks/secret`, { method: 'GET', headers })).body, { holders: { length: 1 } })
})

t.test('with --access open it serves all callers', async (t) => {
  await n3.kill()
  n3.start({ ...tls, access: 'open' })
  await n3.ready()
  t.equal((await callCluster(`${n3.url}/v1/locks/secret`, { method: 'GET' })).status, 200)
  await until('status reports the difference', async () => /modes differ .*n3: open/.test((await status()).err))
})

t.test('a node with --access report fails status only with --strict', async (t) => {
  await n3.kill()
  n3.start({ ...tls, 'access-file': accessFile, access: 'report' })
  await n3.ready()
  await statusReports(0, /modes differ .*n3: report/)
  t.match(await status(n1.url, '--strict'), { code: 120 })
})

t.test('a key that is removed on only two nodes fails status, and shows in the metrics', async (t) => {
  const forgotten = { hold: ['x'], keys: keysOf(createKey()) }
  const staleFile = `${accessFile}.stale`
  writeFileSync(staleFile, JSON.stringify({ identities: { ...identities, forgotten } }))
  await n3.kill()
  // The CLI cannot reach the advertised URL, as from outside a container, so only the peer links can reveal it.
  const closedUrl = 'http://127.0.0.1:0'
  n3.start({ ...tls, 'access-file': staleFile, 'http-url': closedUrl })
  await n3.ready()
  await statusReports(120, /the access files differ \(n1, n2: \w{12}; n3: \w{12}\)/)
  const digestOf = async (url: string) =>
    /config_info\{setting="access_file",value="(\w+)"\} 1/.exec((await get(`${url}/metrics`, reader.key)).text)?.[1]
  t.not(await digestOf(n1.url), await digestOf(n3.url))
  writeFileSync(staleFile, readFileSync(accessFile))
  await until('the digests are equal', async () => (await digestOf(n1.url)) === (await digestOf(n3.url)))
  await t.resolves(until('status succeeds', async () => (await status()).code === 0))
})

t.test('files that failed to reload show in the API, status and the metrics until they are corrected', async (t) => {
  const before = [accessFile, tls['peer-key']].map((file) => [file, readFileSync(file, 'utf8')] as const)
  const broken = async () =>
    (await get(`${n1.url}/metrics`, reader.key)).text.match(/(?<=in_force\{source=")\w+(?="} 0)/g) ?? []
  for (const [file] of before) writeFileSync(file, '{\n"identities": {},\n}')
  await until('both sources are reported', async () => (await broken()).length === 2)
  t.same(await broken(), ['access_file', 'peer_tls'])
  t.match(await status(), { code: 120, err: /n1: access_file failed to reload: .*line 3: remove the comma/ })
  const { text } = await get(`${n1.url}/v1/cluster`, reader.key)
  t.match(text, '"source":"access_file"')
  t.notMatch(text, accessFile, 'only administrators see the cause')
  for (const [file, content] of before) writeFileSync(file, content)
  await until('status succeeds', async () => (await status()).code === 0)
})

t.test('no node has logged the secret of a key', async (t) => {
  const logs = cluster.nodes.map(({ log }) => log).join()
  for (const { key } of [admin, reader]) t.notOk(logs.includes(key.slice(16)))
})
