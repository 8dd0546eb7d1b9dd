// Stalls the holders of the Node.js guard for Redis, and of guards/redis.lua.
import t from 'tap'
import { startRedis } from '../redis-server.ts'
import { counterKey, nodeGuardStore, scriptStore } from '../scenarios/redis.ts'
import { redisAdapter } from './redis.ts'
import { findViolation, judgeGuards } from './suite.ts'

t.setTimeout(300_000)

const server = await startRedis(t)

t.test('the guards lose no update and block no successor', (t) =>
  judgeGuards(t, [
    redisAdapter('the Node.js guard', server, nodeGuardStore),
    redisAdapter('redis.lua', server, scriptStore),
  ]),
)

t.test('a plain GET before a guarded write loses an update', async (t) => {
  const plainRead = redisAdapter('a plain GET', server, (redis) => ({
    ...nodeGuardStore(redis),
    read: async ({ resource }) => Number(await redis.get(counterKey(resource))),
  }))
  t.match(await findViolation(t, plainRead), /^acknowledged \d+, stored \d+/)
})
