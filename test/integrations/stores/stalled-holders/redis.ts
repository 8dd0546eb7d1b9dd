// Adapters for the guards of Redis whose holders run in this process.
import { Redis } from 'ioredis'
import type { RedisServer } from '../redis-server.ts'
import { counterKey } from '../scenarios/redis.ts'
import type { Store } from '../scenarios/scenarios.ts'
import type { Adapter } from './adapter.ts'
import { startRelay } from './relay.ts'
import { storeHolder } from './store-holder.ts'

export function redisAdapter(name: string, server: RedisServer, openStore: (redis: Redis) => Store): Adapter {
  const observer = server.connect()
  return {
    name,
    blocksForMs: 0,
    readCounter: async (resource) => Number(await observer.get(counterKey(resource))),
    async openHolder(t) {
      const relay = await startRelay(t, server.port)
      const redis = new Redis({ host: '127.0.0.1', port: relay.port })
      t.teardown(() => redis.disconnect())
      const store = openStore(redis)
      return storeHolder(relay, async ({ resource, token, amount }) => {
        const value = (await store.read({ resource, token })) ?? 0
        await store.write({ resource, token }, value + amount)
      })
    },
  }
}
