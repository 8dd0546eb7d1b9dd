// The application that holds leases beside the bursts, in every way in which a lease can be kept.
import { once } from 'node:events'
import { assert } from '../../../../src/base/assert.ts'
import type { SlowCluster } from '../liveness/cluster.ts'
import { Wire } from '../redis/wire.ts'
import type { Endpoint } from '../redis/wire.ts'
import { HeartbeatWorker } from '../workers/heartbeat-worker.ts'
import type { Work } from '../workers/heartbeat-worker.ts'
import { Link } from '../workers/link.ts'

export const ttlMs = 3000
const redisKey = 'held as a key'

/** Runs the commands of redis-py's `Lock.extend` with `replace_ttl`, which reads the TTL before it sets one. */
const extendScript = `
  if redis.call('get', KEYS[1]) ~= ARGV[1] or redis.call('pttl', KEYS[1]) < 0 then return 0 end
  return redis.call('pexpire', KEYS[1], ARGV[2])`

export interface RedisOptions {
  readonly port: Endpoint
  readonly accessKey: string | undefined
  readonly keyTtlMs: number
}

/** Each signal is aborted when its lease is lost. */
export type Leases = Readonly<Record<string, AbortSignal>>

/** One client follows the leader, and the other rotates among the nodes, as it would behind a load balancer. */
export async function holdLeases(cluster: SlowCluster, redis: RedisOptions): Promise<Leases> {
  const direct = cluster.client()
  const balanced = cluster.client({ followLeader: false })
  const lead = (leads: (signal: AbortSignal) => void): void =>
    void direct.lead('elected', ({ signal }) => (leads(signal), once(signal, 'abort')), { ttlMs }).catch(() => {})
  const work = (works: (signal: AbortSignal) => void): void => {
    const run: Work = ({ signal }) => (works(signal), once(signal, 'abort'))
    void new HeartbeatWorker(cluster, new Link(cluster), { group: 'shards', count: 1, ttlMs, work: run })
  }
  return {
    lock: (await direct.acquire('held', { ttlMs })).signal,
    'balanced lock': (await balanced.acquire('held too', { ttlMs })).signal,
    session: (await (await direct.session({ ttlMs })).acquire('held in a session')).signal,
    leadership: await new Promise(lead),
    partition: await new Promise(work),
    'Redis key': await holdRedisKey(cluster, redis),
  }
}

/** Keeps trying to take the held key, as a blocked redis-py does. Returns the set to which each reply is added. */
export async function pollRedisKey(cluster: SlowCluster, redis: RedisOptions): Promise<ReadonlySet<string>> {
  const wire = await connect(cluster, redis)
  const replies = new Set<string>()
  const poll = async (): Promise<never> => {
    for (;;) {
      replies.add(await wire.call(['SET', redisKey, 'rival', 'NX', 'PX', ttlMs]))
      await cluster.sleep(500)
    }
  }
  void poll()
  return replies
}

async function connect({ time }: SlowCluster, { port, accessKey }: RedisOptions): Promise<Wire> {
  const wire = new Wire(time, port)
  if (accessKey !== undefined) await expectOk(wire.call(['AUTH', accessKey]))
  return wire
}

/** redis-py raises an error for any other reply than 1, so the holder does not retry. */
async function holdRedisKey(cluster: SlowCluster, redis: RedisOptions): Promise<AbortSignal> {
  const { keyTtlMs } = redis
  const wire = await connect(cluster, redis)
  let sentAt = cluster.time.now()
  await expectOk(wire.call(['SET', redisKey, 'holder', 'NX', 'PX', keyTtlMs]))
  const loss = new AbortController()
  const keepExtending = async (): Promise<void> => {
    while (!loss.signal.aborted) {
      await cluster.sleep(Math.max(0, sentAt + keyTtlMs / 3 - cluster.time.now()))
      const validUntil = sentAt + keyTtlMs
      sentAt = cluster.time.now()
      const reply = await wire.call(['EVAL', extendScript, 1, redisKey, 'holder', keyTtlMs], validUntil - sentAt)
      if (reply !== ':1') loss.abort(reply)
    }
  }
  void keepExtending()
  return loss.signal
}

async function expectOk(call: Promise<string>): Promise<void> {
  const reply = await call
  assert(reply === '+OK', () => `the Redis port replied ${reply}`)
}
