// Commands that wait in the real sockets of a stopped process. test/sim/redis has the other faults.
import t from 'tap'
import { until } from '../support/processes/process-cluster.ts'
import { openRaw } from './in-process.ts'
import { prepareRedisCluster } from './real-cluster.ts'
import type { Program } from './real-cluster.ts'
import { frame } from './resp.ts'

t.setTimeout(300_000)

t.test('H82 a stopped leader executes none of the acquires that waited in its sockets and its backlog', async (t) => {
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

const python = `
from redis import Redis
with Redis.from_url("redis://127.0.0.1:7301").lock("NAME"):
    print("held")
    input()
    print("releasing")`
const javascript = (connect: string) => `
const redis = ${connect}
redis.on('error', () => {})
await (redis.setNX ?? redis.setnx).call(redis, 'NAME', 'mine')
console.log('held')
await new Promise((resolve) => process.stdin.on('end', resolve).resume())
console.log('releasing')
process.exit((await redis.del('NAME')) === 1 ? 0 : 1)`
const laravel = `
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
$redis = new Illuminate\\Redis\\RedisManager(null, 'phpredis', ['default' => ['host' => '127.0.0.1', 'port' => 7301]]);
(new Illuminate\\Cache\\RedisStore($redis))->lock('NAME')->get(function () {
    echo "held\\n"; fgets(STDIN); echo "releasing\\n";
});`

/** Each takes a key without a TTL at the first node, and releases it when its stdin ends. */
const withDefaults: Readonly<Record<string, Program>> = {
  'redis-py': { language: 'python', text: python },
  'current redis-py': { language: 'currentPython', text: python },
  'node-redis': {
    language: 'js',
    text: javascript("await (await import('redis')).createClient({ url: 'redis://127.0.0.1:7301' }).connect()"),
  },
  ioredis: { language: 'js', text: javascript("new (await import('ioredis')).Redis(7301, '127.0.0.1')") },
  Laravel: { language: 'php', text: laravel },
}

t.test('H86 libraries with their default settings release their locks at a stopped node', async (t) => {
  const { cluster, redisPort, start, run } = await prepareRedisCluster(t)
  for (const node of cluster.nodes) start(node)
  await Promise.all(cluster.nodes.map((node) => node.ready()))
  const holders: (ReturnType<typeof run> & { name: string })[] = []
  const allPrinted = (line: string) =>
    until(`all programs print ${line}`, async () =>
      holders.every(({ lines, child }) => lines.includes(line) || child.exitCode !== null),
    )
  for (const [name, { language, text }] of Object.entries(withDefaults)) {
    holders.push({ name, ...run(t, { language, text: text.replaceAll('NAME', name) }) })
    await allPrinted('held')
  }

  cluster.nodes[0]?.signal('SIGSTOP')
  for (const { child } of holders) child.stdin.end('\n')
  await allPrinted('releasing')
  const lateAt = performance.now() + 1500
  await until('the releases are late', async () => performance.now() > lateAt)
  cluster.nodes[0]?.signal('SIGCONT')

  for (const { name, ended } of holders) t.match(await ended, { code: 0, output: 'releasing' }, name)
  const { send } = await openRaw(t, redisPort(await cluster.leader()))
  t.equal(await send('EXISTS', ...Object.keys(withDefaults)), ':0')
})
