// Tests guards/redis.lua, alone and together with the Node.js guard.
import t from 'tap'
import { guardKey, guardedSet } from '../../../src/guard/index.ts'
import { guardFile } from './copied-code.ts'
import { startRedis, unusualNames } from './redis-server.ts'
import { nodeGuardStore, scriptStore, wrongGuards } from './scenarios/redis.ts'
import { failsScenarios, passesScenarios } from './scenarios/scenarios.ts'

t.setTimeout(300_000)

const server = await startRedis(t)
const redis = server.connect()
const cluster = (await startRedis(t, { isCluster: true })).connectCluster()
const guard = guardFile('redis.lua')

/** Runs a guarded script that sets the key `written`. */
const write = (key: string, token: string): Promise<unknown> =>
  redis.eval(`${guard}return redis.call('SET', KEYS[2], 1)`, 2, key, 'written', token)

t.test('redis.lua passes the scenarios', async (t) => passesScenarios(t, () => scriptStore(redis)))
t.test('redis.lua passes them in Redis Cluster', async (t) => passesScenarios(t, () => scriptStore(cluster)))
t.test('the Node.js guard passes them', async (t) => passesScenarios(t, () => nodeGuardStore(redis)))
t.test('wrong scripts fail them', async (t) => failsScenarios(t, wrongGuards(redis)))

t.test('redis.lua and the Node.js guard fence each other, under every name', async (t) => {
  for (const client of [redis, cluster, server.connect({ keyPrefix: 'shop:' })]) {
    const script = scriptStore(client)
    const node = nodeGuardStore(client)
    for (const resource of unusualNames) {
      await node.write({ resource, token: 9 }, 1)
      t.equal(await script.read({ resource, token: 10 }), 1, resource)
      await t.rejects(node.write({ resource, token: 9 }, 2), /LK412/)
      t.equal(await node.read({ resource, token: 11 }), 1)
      await t.rejects(
        script.write({ resource, token: 10 }, 2),
        /LK412 the fencing token 10 is stale, because 11 was seen/,
      )
    }
  }
})

t.test('a key that the Node.js guard would not use is rejected, and stays unchanged', async (t) => {
  const tags = ['orders', '{}', '{a{b}', '{a}b}', '{a}:b', '{100%}', '{a%2Fb}', '{%7b}', '{%2%25}']
  for (const key of ['orders', '{orders}', ...tags.map((tag) => `holdfast:guard:${tag}`)]) {
    await t.rejects(write(key, '34'), /LK400 KEYS\[1\] must be/, key)
    t.equal(await redis.exists(key, 'written'), 0)
  }
  await t.rejects(redis.eval(guard, 0, 34), /LK400 KEYS\[1\] must be/)
})

t.test('a token must consist of decimal digits', async (t) => {
  const key = guardKey('syntax')
  for (const token of ['', 'None', '034', ' 34', '34\n', '34.0', '0x22', '1.79895e+15', 'inf', '9'.repeat(400)]) {
    await t.rejects(write(key, token), /LK400 ARGV\[1\] must be/, JSON.stringify(token))
  }
  await t.rejects(redis.eval(guard, 1, key), /LK400 ARGV\[1\] must be/)
  t.equal(await redis.exists(key, 'written'), 0)
})

t.test('if the stored token is corrupt, every call is rejected', async (t) => {
  const key = guardKey('damaged')
  for (const stored of ['', 'thirty', '034', '-1', '1.5', '9007199254740992', '1e1', 'nan']) {
    await redis.set(key, stored)
    await t.rejects(write(key, '34'), /LK500/, JSON.stringify(stored))
  }
  await redis.del(key)
  await redis.rpush(key, '1')
  await t.rejects(write(key, '34'), /WRONGTYPE/)
  t.equal(await redis.exists('written'), 0)
})

t.test('the token loses any TTL, and stays if the script fails', async (t) => {
  const key = guardKey('failing')
  await redis.set(key, '33', 'PX', 3_600_000)
  await t.rejects(redis.eval(`${guard}error('the script failed')`, 1, key, 34), /the script failed/)
  t.equal(await redis.pttl(key), -1)
  await t.rejects(guardedSet(redis, { resource: 'failing', token: 33, key: 'written', value: 1 }), {
    code: 'token_stale',
  })
})
