// Commands that wait in the real sockets of a stopped process. test/sim/redis has the other faults.
import t from 'tap'
import { until } from '../support/processes/process-cluster.ts'
import { openRaw } from './in-process.ts'
import { prepareRedisCluster } from './real-cluster.ts'
import { frame } from './resp.ts'

t.setTimeout(300_000)

t.test('H82 a stopped leader executes none of the commands that waited in its sockets and its backlog', async (t) => {
  const { cluster, redisPort, start } = await prepareRedisCluster(t)
  for (const node of cluster.nodes) start(node)
  await Promise.all(cluster.nodes.map((node) => node.ready()))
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
  const existing = await until('the keys can be read', async () => {
    const reply = await (await openRaw(t, redisPort(await cluster.leader()))).send('EXISTS', ...keys.slice(-128))
    return reply.startsWith(':') && reply
  })
  t.equal(existing, ':0')
})
