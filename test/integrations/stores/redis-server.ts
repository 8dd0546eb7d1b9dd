// A Redis server for one test, with the settings that the guard's README asks for, optionally as a Redis Cluster.
import { Cluster, Redis } from 'ioredis'
import type { Test } from 'tap'
import { redisProgram } from '../../support/stores/programs.ts'
import { ServerProcess } from '../../support/processes/server-process.ts'
import { freePort } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

export interface RedisServer {
  readonly process: ServerProcess
  readonly port: number
  /** Opens a new connection, which is closed when the test ends. */
  connect(options?: { readonly keyPrefix: string }): Redis
  connectCluster(): Cluster
}

/** Resources that a wrong encoding would confuse with each other, or move to another slot of a cluster. */
export const unusualNames = [
  ...['orders', 'Orders', 'orders/17 a:b', 'caf\u00e9', 'cafe\u0301', '😀', '"\'\\', 'x'.repeat(512)],
  ...['{', '}', '{}', '}b', 'a{b}c', '%', '%25', '%7B', '%7b', '%7D', '%257B', '100%}', 'holdfast:guard:{orders}'],
]

export async function startRedis(t: Test, { isCluster = false } = {}): Promise<RedisServer> {
  const folder = temporaryDirectory(t)
  const port = await freePort()
  const address = { host: '127.0.0.1', port }
  const settings = { bind: address.host, port, dir: folder, save: '', appendonly: 'yes', appendfsync: 'always' }
  const clustered = { 'cluster-enabled': 'yes', 'cluster-announce-ip': address.host, 'cluster-port': await freePort() }
  const server = new ServerProcess(t, {
    name: 'redis',
    program: redisProgram,
    args: Object.entries({ ...settings, 'maxmemory-policy': 'noeviction', ...(isCluster ? clustered : {}) }).flatMap(
      ([name, value]) => [`--${name}`, String(value)],
    ),
    folder,
    stopSignal: 'SIGTERM',
    isReady: () => acceptsConnections(address),
  })
  await server.start()
  const connect = (options = {}): Redis => {
    const redis = new Redis({ ...address, ...options })
    redis.on('error', () => {})
    t.teardown(() => redis.disconnect())
    return redis
  }
  if (isCluster) await takeAllSlots(connect())
  return {
    process: server,
    port,
    connect,
    connectCluster: () => {
      const cluster = new Cluster([address])
      t.teardown(() => cluster.disconnect())
      return cluster
    },
  }
}

async function takeAllSlots(redis: Redis): Promise<void> {
  await redis.call('CLUSTER', 'ADDSLOTSRANGE', '0', '16383')
  while (!String(await redis.call('CLUSTER', 'INFO')).includes('cluster_state:ok')) {
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}

async function acceptsConnections(address: { host: string; port: number }): Promise<boolean> {
  const redis = new Redis({ ...address, lazyConnect: true, retryStrategy: () => null })
  redis.on('error', () => {})
  try {
    await redis.connect()
    return (await redis.ping()) === 'PONG'
  } catch {
    return false
  } finally {
    redis.disconnect()
  }
}
