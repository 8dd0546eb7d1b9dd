// TLS and access keys on the Redis and Sentinel ports of three real nodes. n3 lacks its access file.
import { once } from 'node:events'
import { connect } from 'node:tls'
import t from 'tap'
import type { Test } from 'tap'
import { createKey } from '../../../src/access/access-keys.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { openRaw, rawClient } from './in-process.ts'
import { exchange } from './real-cluster.ts'
import { billing, reports, startSecureCluster } from './secure-cluster.ts'

t.setTimeout(300_000)

const { n1, n2, n3, ca, redisPort, sentinelPort, asAdmin, moveLeaderTo } = await startSecureCluster(t)

async function openTls(t: Test, port: number, key?: string) {
  const socket = connect({ host: '127.0.0.1', port, ca })
  await once(socket, 'secureConnect')
  const client = rawClient(t, socket)
  if (key !== undefined) await client.send('AUTH', key)
  return client
}

t.test('both ports require TLS and an access key', async (t) => {
  for (const port of [redisPort(n1), sentinelPort(n1)]) {
    const plain = await openRaw(t, port)
    t.equal(await plain.send('PING'), '-ERR this port requires TLS')
    t.equal(await plain.read(), 'closed')
    const anonymous = [['PING'], ['GET', 'billing:a'], ['SENTINEL', 'masters'], ['SUBSCRIBE', '+switch-master']]
    const logins = [['AUTH', createKey().key], ['AUTH', 'any', billing.key], ['PING']]
    const { replies } = await exchange(() => openTls(t, port), ...anonymous, ...logins)
    t.match(replies, [...anonymous.map(() => /^-NOAUTH/), /^-WRONGPASS/, /^\+OK$/, /^\+PONG$/])
  }
  const { replies } = await exchange(() => openTls(t, redisPort(n2), reports.key), ['SET', 'billing:a', 'x', 'NX'])
  t.match(replies, [/^-NOPERM/])
})

t.test('a node without its access file rejects commands, and its sentinel reveals no address', async (t) => {
  for (const [port, ...command] of [
    [redisPort(n3), 'SET', 'billing:a', 'x', 'NX'],
    [redisPort(n3), 'AUTH', billing.key],
    [sentinelPort(n3), 'SENTINEL', 'get-master-addr-by-name', 'holdfast'],
  ] as const) {
    const { client, replies } = await exchange(() => openTls(t, port), command)
    t.match(replies, [/^-TRYAGAIN .*has no access file/])
    t.equal(await client.read(), 'closed')
  }
})

t.test('a client with a key is served, even if the leader lacks its access file', async (t) => {
  await moveLeaderTo(n3)
  for (const node of [n1, n2]) {
    const { send } = await openTls(t, sentinelPort(node), billing.key)
    await until(`${node.id} names itself`, async () =>
      (await send('SENTINEL', 'get-master-addr-by-name', 'holdfast')).endsWith(` ${redisPort(node)}`),
    )
  }
  await until('the key is set', async () => {
    const { send } = await openTls(t, redisPort(n1), billing.key)
    return (await send('SET', 'billing:report', 'mine', 'NX', 'GET')) === '$4 mine'
  })
  const holders = await until(
    'the lock can be read',
    async () => (await asAdmin(n2, '/v1/locks/billing:report')).body['holders'] ?? null,
  )
  t.match(holders, [{ identity: 'billing' }])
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
