// Tests the guard with node-redis (redis.process.test.ts covers ioredis), and with the pipeline and MULTI objects of both
// clients.
import t from 'tap'
import type { Test } from 'tap'
import { createClient, createClientPool, createCluster } from 'redis'
import { guardKey, guardedCommands, guardedSet, hashTag, redisTokens } from '../../../src/guard/index.ts'
import type { RedisConnection } from '../../../src/guard/index.ts'
import { keepsHighestTokens } from '../../modules/guard/tokens-conformance.ts'
import { startRedis } from './redis-server.ts'

const server = await startRedis(t)
const url = `redis://127.0.0.1:${server.port}`
const observer = server.connect()
const client = await createClient({ url }).connect()
t.teardown(() => client.destroy())

t.test('with node-redis, redisTokens remembers the highest token of each resource', (t) =>
  keepsHighestTokens(t, redisTokens(client), 60),
)

async function guards(t: Test, redis: RedisConnection, name: string): Promise<void> {
  const key = `${hashTag(name)}:state`
  const fence = { resource: name, key }
  await guardedSet(redis, { ...fence, token: 34, value: 'first', ttlMs: 60_000 })
  await t.rejects(guardedSet(redis, { ...fence, token: 33, value: 'late' }), {
    code: 'token_stale',
    details: { highest: 34 },
  })
  const commands = [
    ['GET', { key }],
    ['SET', { key }, Buffer.from([0, 255, 10])],
    ['STRLEN', { key }],
    ['RPUSH', { key: `${key}:list` }, 'a', 7],
  ]
  t.same(await guardedCommands(redis, { resource: name, token: 34, commands }), ['first', 'OK', 3, 2])
}

t.test('node-redis works as a client, also after Redis has forgotten the script', async (t) => {
  await observer.script('FLUSH')
  await guards(t, client, 'client')
  t.same(await observer.getBuffer(`${hashTag('client')}:state`), Buffer.from([0, 255, 10]))
})

t.test('node-redis works as a pool, because a script is one command', async (t) => {
  const pool = createClientPool({ url })
  await pool.connect()
  t.teardown(() => pool.destroy())
  await guards(t, pool, 'pool')
})

t.test('node-redis works as a cluster', async (t) => {
  const own = await startRedis(t, { isCluster: true })
  const cluster = await createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${own.port}` }] }).connect()
  t.teardown(() => cluster.destroy())
  for (const name of ['one', 'two', 'three']) await guards(t, cluster, name)
})

t.test('the key prefix of a node-redis client applies to the value and to the token', async (t) => {
  const prefixed = await createClient({ url, keyPrefix: 'shop:' }).connect()
  t.teardown(() => prefixed.destroy())
  await guardedSet(prefixed, { resource: 'prefix', token: 34, key: 'prefix', value: 'x' })
  t.equal(await observer.get('shop:prefix'), 'x')
  t.equal(await observer.get(`shop:${guardKey('prefix')}`), '34')
})

t.test('a client that answers with Buffers is understood', async (t) => {
  // RESP type 36 (`$`) is a bulk string.
  const buffered = client.withTypeMapping({ 36: Buffer })
  await guardedSet(buffered, { resource: 'buffers', token: 34, key: 'buffers', value: 'x' })
  t.same(await redisTokens(buffered).admit({ resource: 'buffers', token: 33 }), { kind: 'stale', highest: 34 })
})

t.test(
  'a pipeline or an open MULTI is rejected, because the guard could not see whether the token is stale',
  async (t) => {
    const write = { resource: 'multi', token: 34, key: 'multi', value: 'x' }
    const refused = { code: 'invalid_option', message: /EXEC/ }
    const redis = server.connect()
    const objects: unknown[] = [redis.pipeline(), redis.multi(), client.multi()]
    for (const given of objects) await t.rejects(guardedSet(given as RedisConnection, write), refused)
    await redis.multi({ pipeline: false })
    await t.rejects(guardedSet(redis, write), refused)
    await redis.discard()
    t.equal(await observer.exists('multi'), 0)
  },
)
