// Runs the programs of the Redis guide, with unmodified libraries and their real timeouts, against one cluster of
// three real nodes.
import assert from 'node:assert/strict'
import { Redis } from 'ioredis'
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { openRaw } from './in-process.ts'
import type { RawClient } from './in-process.ts'
import { sourceOf } from './programs.ts'
import type { Program } from './programs.ts'
import { prepareRedisCluster } from './real-cluster.ts'

t.setTimeout(300_000)

const { cluster, redisPort, sentinelPort, start, settled, polled, run, startHolder } = await prepareRedisCluster(t)
// With an empty build cache, compiling the library can take longer than the lease of the holder before it.
await run(t, { language: 'go', text: sourceOf('libraries.go').replace('func main', 'func main() {}\nfunc _') }).ended
for (const node of cluster.nodes) start(node)
const native = new LockClient({ endpoints: cluster.nodes.map(({ url }) => url), onTrouble: () => {} })
t.teardown(() => native.close())

const withSentinel = [
  'ioredis',
  'node-redis',
  'redis-semaphore',
  'redis-py',
  'current redis-py',
  'django-redis',
  'current django-redis',
  'node-redlock',
  'redis-rb',
  'redsync',
]

const tokenOf = async (lock: string) => (await native.inspect(lock)).holders[0]?.token

/** Reads the announcements that lead from one master to another, through any leaders that were elected in between. */
async function followSwitches(subscriber: RawClient, from: ClusterNode, to: ClusterNode): Promise<void> {
  for (let master = redisPort(from); master !== redisPort(to);) {
    const messages = [await subscriber.next(), await subscriber.next(), await subscriber.next()]
    const next = Number(messages[0]?.split(' ').at(-1))
    const changes = ['holdfast', 'mymaster', 'any'].map((name) => `${name} 127.0.0.1 ${master} 127.0.0.1 ${next}`)
    assert.deepEqual(
      messages,
      changes.map((change) => `*3 $7 message $14 +switch-master $${change.length} ${change}`),
    )
    master = next
  }
}

t.test('each library waits for the one before it, and excludes the native client', async (t) => {
  await settled(t)
  const lock = 'mutex:invoices'
  const first = await native.acquire(lock)
  let previous = { token: first.token, finish: async (): Promise<unknown> => first.release() }
  for (const library of ['redis-cli', 'Laravel', ...withSentinel]) {
    const holder = startHolder(t, library)
    await Promise.race([polled(), holder.ended])
    t.notOk(holder.holds(), `${library} waits`)
    t.equal(await tokenOf(lock), previous.token)
    await previous.finish()
    await holder.acquired()
    t.equal(await native.tryAcquire(lock), null)
    const token = (await tokenOf(lock)) ?? 0
    t.ok(token > previous.token, 'the fencing token increases')
    if (library === 'ioredis') t.same(holder.lines, [`holding the lock ${token}`])
    previous = { token, finish: holder.finish }
  }
  const last = native.acquire(lock, { waitMs: 60_000 })
  await until('the native client is queued', async () => (await native.inspect(lock)).queueLength === 1)
  await previous.finish()
  await (await last).release()
})

t.test('D4: Redlock with three addresses needs a database for each', async (t) => {
  const heading = 'Redlock with three addresses'
  const oneAttempt = (text: string) => text.replace('retryCount: 100', 'retryCount: 0')
  const oneDatabase = (text: string) => oneAttempt(text).replace('index + 1', '0')
  const rejected = { code: 1, output: /^$/, errors: /quorum/ }
  t.match(await startHolder(t, heading, 'same', oneDatabase).ended, rejected)

  const first = startHolder(t, heading, 'three')
  await first.acquired()
  await until('it has three keys', async () =>
    (await Promise.all([1, 2, 3].map((database) => tokenOf(`db${database}/mutex:three`)))).every(Boolean),
  )
  // No client polls during the release. Redlock keeps the keys of a failed attempt, and they count against its next ones.
  t.match(await startHolder(t, heading, 'three', oneAttempt).ended, rejected)
  await first.finish()
  const second = startHolder(t, heading, 'three')
  await second.acquired()
  await second.finish()
})

const extendUntilLost = `
import time
from redis.exceptions import LockNotOwnedError
def extend(lock):
    try:
        while lock.reacquire(): time.sleep(0.1)
    except LockNotOwnedError: print("lost the lock")`
const reportLoss = {
  'redis-semaphore': (text: string) => text.replace('lockTimeout:', 'refreshInterval: 100, lockTimeout:'),
  // Redlock reports a loss when its own view of the lease ends, which this brings forward to three seconds.
  'node-redlock': (text: string) => text.replace('retryCount: 0', 'retryCount: 0, driftFactor: 0.9'),
  'redis-py': (text: string) =>
    text
      .replace('with redis', `${extendUntilLost}\nwith redis`)
      .replace('30):', '30) as lock:')
      .replace('input()', 'extend(lock); input()'),
}

for (const [library, edit] of Object.entries(reportLoss))
  t.test(
    `a holder that uses ${library} learns of a revocation before the next grant, and does not crash`,
    async (t) => {
      await settled(t)
      const lock = `mutex:revoked-${library}`
      const holder = startHolder(t, library, `revoked-${library}`, edit)
      await holder.acquired()
      const token = await tokenOf(lock)
      await native.revoke(lock)
      await until(
        'the holder knows',
        async () => holder.lines.includes('lost the lock') || (await tokenOf(lock)) !== token,
      )
      t.same(holder.lines, ['holding the lock', 'lost the lock'])
      t.equal(await tokenOf(lock), token)
      await holder.finish()
    },
  )

t.test('Laravel runs a scheduled task on one server, and not while its last run continues', async (t) => {
  await settled(t)
  const first = startHolder(t, 'Laravel scheduler')
  await first.acquired()
  const countKeys = async () => {
    const names = []
    for await (const { lock } of native.listLocks('framework/schedule-')) names.push(lock)
    return names.length
  }
  t.equal(await countKeys(), 2, 'withoutOverlapping and onOneServer each have a key')
  t.match(await startHolder(t, 'Laravel scheduler').ended, { code: 0, output: /^$/ })
  await first.finish()
  t.equal(await countKeys(), 1, 'onOneServer keeps its key')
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
  await settled(t)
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

  for (const { name, ended } of holders) t.match(await ended, { code: 0, output: /releasing/ }, name)
  const { send } = await openRaw(t, redisPort(await cluster.leader()))
  t.equal(await send('EXISTS', ...Object.keys(withDefaults)), ':0')
})

for (const [signal, fault] of [
  ['SIGKILL', 'is killed'],
  ['SIGSTOP', 'stops responding'],
] as const)
  t.test(`when the leader ${fault}, locks stay held and clients follow Sentinel to release them`, async (t) => {
    await settled(t)
    const holders = withSentinel.map((library) => startHolder(t, library, library))
    await Promise.all(holders.map(({ acquired }) => acquired()))
    // The load of the starting programs can cause an election.
    const leader = await settled(t)
    const followers = cluster.nodes.filter((node) => node !== leader)
    const subscribers = await Promise.all(followers.map((node) => openRaw(t, sentinelPort(node))))
    for (const { send } of subscribers) await send('SUBSCRIBE', '+switch-master')
    const kept = await openRaw(t, redisPort(leader))
    t.equal(await kept.send('SET', signal, 'first', 'NX'), '+OK')

    leader.signal(signal)
    await Promise.all(holders.map(({ finish }) => finish()))
    const next = await cluster.leader()
    const { send } = await openRaw(t, redisPort(next))
    t.equal(await send('EXISTS', ...withSentinel.map((library) => `mutex:${library}`)), ':0')
    t.equal(await send('SET', signal, 'second', 'NX', 'GET'), '$5 first')
    for (const subscriber of subscribers) await t.resolves(followSwitches(subscriber, leader, next))
    if (signal === 'SIGSTOP') return leader.signal('SIGCONT')
    start(leader)
  })

t.test('H88 a leader that shuts down exits with 0, and its clients continue at the next one', async (t) => {
  const leader = await settled(t)
  const idle = await openRaw(t, redisPort(leader))
  const halfSent = await openRaw(t, redisPort(leader))
  const subscriber = await openRaw(t, sentinelPort(leader))
  halfSent.write('*2\r\n$3\r\nGET')
  await subscriber.send('SUBSCRIBE', 'any')
  const sentinels = cluster.nodes.map((node) => ({ host: '127.0.0.1', port: sentinelPort(node) }))
  const redis = new Redis({ name: 'holdfast', sentinels }).on('error', () => {})
  t.teardown(() => redis.disconnect())
  await redis.set('busy', 'mine', 'PX', 600_000, 'NX')
  let isStopped = false
  const results = new Set<unknown>()
  const extending = (async () => {
    while (!isStopped) results.add(await redis.pexpire('busy', 600_000).catch(String))
  })()

  // An acquire whose reply was lost would be sent again, and be rejected because of its own key.
  let keys = 0
  const acquiring = Array.from({ length: 8 }, async () => {
    while (!isStopped) results.add(await redis.setnx(`fresh-${keys++}`, 'mine').catch(String))
  })

  t.equal(await leader.stop(), 0)
  isStopped = true
  await Promise.all([extending, ...acquiring])
  t.same([...results], [1])
  t.equal(await redis.get('busy'), 'mine')
  for (const { read } of [idle, halfSent, subscriber]) t.equal(await read(), 'closed')
})
