// Tests the Redis and Sentinel ports of three real nodes while leaders are stopped or killed. The tests share the cluster, and
// run in order. test/search/sim/redis has the other faults.
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { until } from '../../support/processes/process-cluster.ts'
import { openRaw } from './in-process.ts'
import { exchange, prepareRedisCluster } from './real-cluster.ts'
import { frame } from './resp.ts'
import type { Word } from './resp.ts'

t.setTimeout(300_000)

const { cluster, redisPort, sentinelPort, start } = await prepareRedisCluster(t)
for (const node of cluster.nodes) start(node)
await Promise.all(cluster.nodes.map((node) => node.ready()))

/** Sends a command until a leader executes it. */
const askLeader = (...words: Word[]) =>
  until('a leader executes the command', async () => {
    const reply = await (await openRaw(t, redisPort(await cluster.leader()))).send(...words)
    return !/^(closed|-TRYAGAIN)/.test(reply) && reply
  })

t.test('H82 a stopped leader executes none of the acquires that waited in its sockets and its backlog', async (t) => {
  const leader = await cluster.leader()
  const accepted = await openRaw(t, redisPort(leader))
  await accepted.send('PING')

  leader.signal('SIGSTOP')
  const clients = [accepted, ...(await Promise.all(Array.from({ length: 300 }, () => openRaw(t, redisPort(leader)))))]
  const keys = clients.map((_, number) => `key-${number}`)
  for (const [number, { write }] of clients.entries()) write(frame('SET', `key-${number}`, 'abandoned', 'NX'))
  const gaveUpAt = performance.now() + 1500
  await until('the clients have timed out', async () => performance.now() > gaveUpAt)
  leader.signal('SIGCONT')

  const replies = await Promise.all(clients.map(({ next }) => next()))
  t.same(
    replies.filter((reply) => !/^(closed|-TRYAGAIN)/.test(reply)),
    [],
  )
  t.equal(await askLeader('EXISTS', ...keys.slice(-128)), ':0')
})

t.test('each sentinel lists the followers as replicas', async (t) => {
  for (const node of cluster.nodes) {
    const { send } = await openRaw(t, sentinelPort(node))
    await t.resolves(
      until(`${node.id} lists both`, async () => {
        const listed = [...(await send('SENTINEL', 'replicas', 'any')).matchAll(/\$4 port \$\d (\d+)/g)]
        const expected = (await cluster.followers()).map(redisPort)
        return isDeepStrictEqual(new Set(listed.map(([, port]) => Number(port))), new Set(expected))
      }),
    )
  }
})

t.test('when the leader is killed, its keys stay held, and the other sentinels announce the next master', async (t) => {
  const subscribers = await Promise.all(cluster.nodes.map((node) => openRaw(t, sentinelPort(node))))
  for (const { send } of subscribers) await send('SUBSCRIBE', '+switch-master')
  await askLeader('SET', 'kept', 'first', 'NX')
  const leader = await cluster.leader()

  await leader.kill()
  t.equal(await askLeader('SET', 'kept', 'second', 'NX', 'GET'), '$5 first')
  const replaced = new RegExp(`\\+switch-master \\$\\d+ holdfast 127.0.0.1 ${redisPort(leader)} 127.0.0.1 \\d+$`)
  for (const { next } of subscribers.filter((_, index) => cluster.nodes[index] !== leader))
    await t.resolves(until('the sentinel announces another master', async () => replaced.test(await next()), 0))
})

t.test('a node without a leader names no master, and sends its clients away', async (t) => {
  // The test above has killed one node.
  const leader = await cluster.leader()
  await leader.kill()
  const last = await until('one node is left', async () => {
    const views = await Promise.all(cluster.nodes.map((node) => node.view()))
    return cluster.nodes.find((_, index) => views[index]?.leader === null) ?? null
  })
  const sentinel = await openRaw(t, sentinelPort(last))
  t.equal(await sentinel.send('SENTINEL', 'get-master-addr-by-name', 'holdfast'), '*-1')
  t.equal(await sentinel.send('SENTINEL', 'masters'), '*0')
  t.match(await sentinel.send('SENTINEL', 'master', 'holdfast'), /^-TRYAGAIN/)
  t.match(await sentinel.send('SENTINEL', 'sentinels', 'holdfast'), /^\*2 .*s_down.*s_down/)
  const { client, replies } = await exchange(() => openRaw(t, redisPort(last)), ['SET', 'alone', 'x', 'NX'])
  t.match(replies, [/^-TRYAGAIN .*no_leader/])
  t.equal(await client.read(), 'closed')
})
