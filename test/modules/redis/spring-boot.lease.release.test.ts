// Runs the Java programs of the Redis guide as Spring Boot applications, against three real nodes.
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { prepareRedisCluster } from './real-cluster.ts'

t.setTimeout(300_000)

const { cluster, start, settled, polled, startHolder } = await prepareRedisCluster(t)
for (const node of cluster.nodes) start(node)
const native = new LockClient({ endpoints: cluster.nodes.map(({ url }) => url), onTrouble: () => {} })
t.teardown(() => native.close())

const locks = { ShedLock: 'job-lock:default:invoices', 'Spring Integration': 'mutex:invoices' }

for (const [heading, lock] of Object.entries(locks))
  t.test(`${heading} waits for its lock, holds it, and releases it after the leader is killed`, async (t) => {
    await settled(t)
    const rival = await native.acquire(lock)
    const holder = startHolder(t, heading)
    await Promise.race([polled(), holder.ended])
    t.notOk(holder.holds())
    await rival.release()
    await holder.acquired()
    t.equal(await native.tryAcquire(lock), null)

    const leader = await settled(t)
    await leader.kill()
    await holder.finish()
    t.same((await native.inspect(lock)).holders, [])
    start(leader)
  })
