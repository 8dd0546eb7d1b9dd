// TLS and access keys on the Redis and Sentinel ports of three real nodes. n3 lacks its access file.
import { once } from 'node:events'
import { join } from 'node:path'
import { connect } from 'node:tls'
import t from 'tap'
import type { Test } from 'tap'
import { createKey } from '../../src/access/access-keys.ts'
import { call } from '../support/processes/http-client.ts'
import { until } from '../support/processes/process-cluster.ts'
import type { ClusterNode } from '../support/processes/process-cluster.ts'
import { authority, certificate, writeCredentials } from '../support/tls/test-certificates.ts'
import { openRaw, rawClient } from './in-process.ts'
import { prepareRedisCluster, programsBelow } from './real-cluster.ts'

t.setTimeout(300_000)

const [admin, billing, reports] = [createKey(), createKey(), createKey()]
const keysOf = ({ id, sha256 }: typeof admin) => [{ id, sha256 }]
const identities = {
  admin: { administer: true, keys: keysOf(admin) },
  billing: { hold: ['billing:*'], keys: keysOf(billing) },
  reports: { hold: ['reports:*'], keys: keysOf(reports) },
}
const accessFile = join(t.testdir({ 'access.json': JSON.stringify({ identities }) }), 'access.json')
const ca = await authority()
const own = writeCredentials(t, 'all', await certificate(ca, ['127.0.0.1', 'n1', 'n2', 'n3']), ca.certificate)
const caFile = join(t.testdirName, 'all.ca')
const tls = {
  'http-cert': own.certificate,
  'http-key': own.key,
  'peer-cert': own.certificate,
  'peer-key': own.key,
  'peer-ca': caFile,
}

const { cluster, redisPort, sentinelPort, start, run } = await prepareRedisCluster(t)
const [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')]
for (const node of [n1, n2]) start(node, { ...tls, 'access-file': accessFile })
start(n3, tls)

const asAdmin = (node: ClusterNode, path: string, body?: object) =>
  call(node.url.replace('http', 'https') + path, {
    method: body === undefined ? 'GET' : 'POST',
    body,
    ca: ca.certificate,
    headers: { authorization: `Bearer ${admin.key}` },
  })

async function openTls(t: Test, port: number, key?: string) {
  const socket = connect({ host: '127.0.0.1', port, ca: ca.certificate })
  await once(socket, 'secureConnect')
  const client = rawClient(t, socket)
  return { ...client, login: key === undefined ? null : await client.send('AUTH', key) }
}

const moveLeaderTo = ({ id }: ClusterNode) =>
  until(`${id} leads`, async () => {
    await asAdmin(n1, '/v1/cluster/transfer', { to: id })
    return (await asAdmin(n1, '/v1/cluster')).body['leader'] === id
  })

await until('n3 is closed', async () => (await asAdmin(n3, '/readyz')).text.includes('has no access file'))
for (const node of cluster.othersThan(n3))
  await until(`${node.id} is ready`, async () => (await asAdmin(node, '/readyz')).status === 200)

t.test('both ports require TLS and an access key', async (t) => {
  for (const port of [redisPort(n1), sentinelPort(n1)]) {
    const plain = await openRaw(t, port)
    t.equal(await plain.send('PING'), '-ERR this port requires TLS')
    t.equal(await plain.read(), 'closed')
    const { send } = await openTls(t, port)
    for (const command of [['PING'], ['GET', 'billing:a'], ['SENTINEL', 'masters'], ['SUBSCRIBE', '+switch-master']])
      t.match(await send(...command), /^-NOAUTH/)
    t.match(await send('AUTH', createKey().key), /^-WRONGPASS/)
    t.equal(await send('AUTH', 'any', billing.key), '+OK')
    t.equal(await send('PING'), '+PONG')
  }
  const { send } = await openTls(t, redisPort(n2), reports.key)
  t.match(await send('SET', 'billing:a', 'x', 'NX'), /^-NOPERM/)
})

t.test('a node without its access file rejects commands, and its sentinel reveals no address', async (t) => {
  for (const [port, ...command] of [
    [redisPort(n3), 'SET', 'billing:a', 'x', 'NX'],
    [redisPort(n3), 'AUTH', billing.key],
    [sentinelPort(n3), 'SENTINEL', 'get-master-addr-by-name', 'holdfast'],
  ] as const) {
    const client = await openTls(t, port)
    t.match(await client.send(...command), /^-TRYAGAIN .*has no access file/)
    t.equal(await client.read(), 'closed')
  }
})

t.test("the guide's programs work with TLS and a key, even if the leader lacks its access file", async (t) => {
  await moveLeaderTo(n3)
  for (const node of [n1, n2]) {
    const { send } = await openTls(t, sentinelPort(node), billing.key)
    await until(`${node.id} names itself`, async () =>
      (await send('SENTINEL', 'get-master-addr-by-name', 'holdfast')).endsWith(` ${redisPort(node)}`),
    )
  }
  const environment = { HOLDFAST_CA_FILE: caFile, HOLDFAST_KEY: billing.key }
  const results = await Promise.all(programsBelow('TLS and access keys').map((each) => run(t, each, environment).ended))
  t.same(results, [
    { code: 0, output: 'OK', errors: '' },
    { code: 0, output: 'True', errors: '' },
  ])
  t.match((await asAdmin(n2, '/v1/locks/billing:report')).body, { holders: [{ identity: 'billing' }] })
})

t.test('a shutdown does not wait for clients that are idle, or have not begun their handshake', async (t) => {
  const clients = [
    await openRaw(t, redisPort(n2)),
    await openRaw(t, sentinelPort(n2)),
    await openTls(t, redisPort(n2), billing.key),
    await openTls(t, sentinelPort(n2)),
  ]
  t.equal(await n2.stop(), 0)
  for (const { read } of clients) t.equal(await read(), 'closed')
})
