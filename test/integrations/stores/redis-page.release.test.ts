// Runs every statement of the Redis page as it is printed, in the order of the page.
import t from 'tap'
import { hashTag } from '../../../src/guard/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { run } from '../../support/toolchains/java.ts'
import { root } from '../../support/checkout.ts'
import { replaceIn } from './copied-code.ts'
import { pythonWithDrivers } from './drivers.ts'
import { startRedis } from './redis-server.ts'
import { StorePage } from './store-page.ts'

t.setTimeout(300_000)

const page = new StorePage('docs/guides/fencing/redis.md')
const server = await startRedis(t)
const redis = server.connect()
const tag = hashTag('orders')

t.test('the Node.js program ships an order', async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1 })
  await redis.sadd(`${tag}:pending`, 17)
  const program = replaceIn(page.next('guardedSet'), 'http://127.0.0.1:7101', cluster.endpoints.join())
  const env = { REDIS_URL: `redis://127.0.0.1:${server.port}` }
  await run([process.execPath, '--input-type=module', '--eval', program], root, env)
  t.equal(await redis.getdel(`${tag}:state`), 'shipped')
  t.same(await redis.smembers(`${tag}:shipped`), ['17'])
  t.same(await redis.smembers(`${tag}:pending`), [])
})

t.test('the Python recipe ships it for a later holder, and then rejects an earlier one', async (t) => {
  const program = `${page.next('guarded_eval')}
import redis, sys, types
ship(redis.Redis(host="127.0.0.1", port=${server.port}), types.SimpleNamespace(name="orders", token=int(sys.argv[1])))`
  const ship = (token: number) => run([pythonWithDrivers, '-c', program, String(token)])
  await ship(Number.MAX_SAFE_INTEGER)
  t.equal(await redis.get(`${tag}:state`), 'shipped')
  await t.rejects(ship(Number.MAX_SAFE_INTEGER - 1), /LK412/)
})

t.test('the server accepts the settings', async (t) => {
  for (const line of page.next('appendfsync').trim().split('\n')) {
    t.equal(await redis.call('CONFIG', 'SET', ...line.split(' ')), 'OK', line)
  }
})

t.test('the page has no other statement', async (t) => t.same(page.remaining, []))
