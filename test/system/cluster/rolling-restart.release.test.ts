// Tests with real processes that a rolling restart ends at the first node that serves no clients, whether it relies on
// systemd, `/readyz`, `can-stop` or `--safe-stop`. Each test depends on the state that the previous one left.
import t from 'tap'
import { generateKeyPairSync } from 'node:crypto'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createKey } from '../../../src/access/access-keys.ts'
import { call } from '../../support/processes/http-client.ts'
import { ClusterNode, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { authority, issuePeerTls } from '../../support/tls/test-certificates.ts'

t.setTimeout(300_000)

const cluster = await ProcessCluster.prepare(t, 3)
const file = (name: string): string => join(cluster.directory, name)
const { id, sha256, key } = createKey()
const writeAccessFile = (...issuers: readonly string[]): void => {
  const entries = issuers.map((name) => [
    name,
    { issuer: `https://${name}.example`, audience: 'a', keys: `${name}.json` },
  ])
  const identities = { admin: { administer: true, keys: [{ id, sha256 }] } }
  writeFileSync(file('access.json'), JSON.stringify({ identities, issuers: Object.fromEntries(entries) }))
}
t.testdir()
const closed = await issuePeerTls(t, await authority(), ['n1', 'n2', 'n3'])
const secured = { ...closed, 'access-file': file('access.json') }

writeFileSync(file('systemd-notify'), `#!/bin/sh\necho "$*" >>"$NOTIFY_SOCKET"\n`, { mode: 0o755 })
const [n1, n2, n3] = cluster.nodes.map(({ id, place }) => {
  const through = [
    'env',
    'HOLDFAST_SAFE_STOP=true',
    `NOTIFY_SOCKET=${file(`${id}.notified`)}`,
    `PATH=${cluster.directory}`,
  ]
  const node = new ClusterNode(place, cluster.members, cluster.directory, { through })
  t.teardown(() => node.kill())
  return node
}) as [ClusterNode, ClusterNode, ClusterNode]
const notifications = ({ id }: ClusterNode): number =>
  existsSync(file(`${id}.notified`)) ? readFileSync(file(`${id}.notified`), 'utf8').split('--ready\n').length - 1 : 0
const get = ({ url }: ClusterNode, path: string) =>
  call(url + path, { method: 'GET', headers: { authorization: `Bearer ${key}` } })
const shows = (node: ClusterNode, path: string, text: string) =>
  until(`${path} of ${node.id} shows ${text}`, async () => (await get(node, path)).text.includes(text))
const canStop = (node: ClusterNode) => shows(n3, `/v1/cluster/members/${node.id}/can-stop`, '"remaining":2')

/** Waits until n1 votes but serves no clients, and checks that n2 cannot be stopped. */
async function restartEndsAtN1(reason: string): Promise<void> {
  await shows(n1, '/readyz', reason)
  await shows(n1, '/v1/cluster/members/n2/can-stop', 'only 1 of 3 voters')
  await shows(n3, '/v1/cluster/members/n2/can-stop', 'n1 is not ready')
  await canStop(n1)
}

writeAccessFile()

t.test('systemd is notified when a node is ready, and not while it has no quorum', async (t) => {
  n1.start(secured)
  await until('n1 listens', async () => n1.log.includes('"msg":"started"'))
  t.equal(notifications(n1), 0)
  for (const node of [n2, n3]) node.start(secured)
  await until('each node has notified systemd', async () => [n1, n2, n3].every((node) => notifications(node) === 1))
  await until('a session opens, so the cluster requires access control', async () => {
    const headers = { authorization: `Bearer ${key}` }
    return (await call(`${n1.url}/v1/sessions`, { body: {}, headers })).status < 300
  })
})

t.test('a node that restarts without its access file is not ready, and holds back the next one', async (t) => {
  t.equal(await n1.stop(), 0)
  n1.start(closed)
  await restartEndsAtN1('has no access file')
  const stopped = n2.stop()
  await until('n2 waits', async () => n2.log.includes('would lose its quorum without it: n1 is not ready'))
  n2.signal('SIGTERM')
  await n2.ready()
  t.equal(notifications(n1), 1)

  t.equal(await n1.stop(), 0, 'the misconfigured node itself may stop')
  n1.start(secured)
  t.equal(await stopped, 0)
  await until('n1 has notified systemd', async () => notifications(n1) === 2)
  n2.start(secured)
  await canStop(n1)
})

t.test(
  'an issuer without keys leaves running nodes ready, but not a node that restarts and alone lacks them',
  async (t) => {
    writeAccessFile('sso')
    await shows(n1, '/metrics', 'source="issuer_keys:sso"} 0')
    await n1.ready()

    const { publicKey } = generateKeyPairSync('ed25519')
    const writeKeys = () =>
      writeFileSync(file('sso.json'), JSON.stringify({ keys: [publicKey.export({ format: 'jwk' })] }))
    writeKeys()
    for (const node of [n2, n3]) await shows(node, '/metrics', 'setting="issuer_keys:sso"')
    rmSync(file('sso.json'))
    await n1.stop()
    n1.start(secured)
    await restartEndsAtN1('the keys of the issuer sso')
    t.match((await get(n1, '/metrics')).text, /^holdfast_ready 0$/m)
    t.equal(notifications(n1), 2)

    writeKeys()
    await canStop(n2)
    await until('n1 has notified systemd', async () => notifications(n1) === 3)
  },
)

t.test('SIGINT stops a node that waits', async (t) => {
  await n1.kill()
  const stopped = n3.stop()
  await until('n3 waits', async () => n3.log.includes('n1 is down or unreachable'))
  n3.signal('SIGINT')
  t.equal(await stopped, 0)
  t.notMatch(n3.log, 'no longer waiting')
})
