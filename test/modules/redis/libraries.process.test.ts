// Runs the Node.js programs of the Redis guide against a node whose Redis port ignores stalls.
// libraries.lease.release.test.ts adds the other languages, and failovers.
import t from 'tap'
import { KeyService } from '../../../src/service/redis/key-service.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { startRedis } from './in-process.ts'
import { programsAt } from './programs.ts'

const { node, port, sentinelPort, open } = await startRedis(t)
Object.assign(node.setup, { redisAddresses: { redis: { host: '127.0.0.1', port }, sentinel: null } })
const { startHolder } = programsAt((kind) => (kind === 'redis' ? port : sentinelPort))

/** Makes the leases and timeouts of a program outlast any delay, and lets it poll for as long. */
const withoutDeadlines = (text: string) => text.replaceAll(/\b(\d+_000|[12]000)\b|(?<=retryCount: )100/g, '600_000')

for (const library of ['ioredis', 'node-redis', 'redis-semaphore', 'node-redlock'])
  t.test(`${library} finds the node through Sentinel, waits for a lock, holds it and releases it`, async (t) => {
    const { send } = await open()
    const key = `mutex:${library}`
    t.equal(await send('SET', key, 'other', 'NX'), '+OK')
    const { calls } = t.capture(KeyService.prototype, 'transact', KeyService.prototype.transact)
    const holder = startHolder(t, library, library, withoutDeadlines)
    await Promise.race([until('the library has polled', async () => calls.length >= 3), holder.ended])
    t.same(holder.lines, [])
    t.equal(await send('DELEX', key, 'IFEQ', 'other'), ':1')
    await holder.acquired()
    t.equal(await send('SET', key, 'other', 'NX'), '$-1')
    await holder.finish()
    t.equal(await send('EXISTS', key), ':0')
  })
