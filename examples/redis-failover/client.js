// The client for both Redis and Holdfast: ioredis with Sentinel, and the usual `SET key value NX PX ttl`.
import { Redis } from 'ioredis'

export function connect(name, sentinelPorts, commandTimeout = 2000) {
  const sentinels = sentinelPorts.map((port) => ({ host: '127.0.0.1', port }))
  const redis = new Redis({ name: 'mymaster', sentinels, commandTimeout })
  // The client reconnects by itself.
  redis.on('error', () => {})
  return {
    ping: () => redis.ping(),
    /** Asks for the lock for ten minutes. Resolves to `granted`, `rejected` or `not confirmed`. */
    async acquire() {
      try {
        const reply = await redis.set('invoices', name, 'PX', 600_000, 'NX')
        // An earlier attempt that timed out may have set the key.
        return reply === 'OK' || (await redis.get('invoices')) === name ? 'granted' : 'rejected'
      } catch {
        return 'not confirmed'
      }
    },
    close: () => redis.disconnect(),
  }
}
