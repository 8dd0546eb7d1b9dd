// Tests how outages and `close` affect holders and waiters, with a real cluster and client in virtual time.
import t from 'tap'
import type { LockClient } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

/** Partitions every node from the others, so that there is no leader and cluster time stops. */
async function outage(cluster: TestCluster, forMs: number): Promise<void> {
  const cuts = cluster.nodes.slice(1).map((node) => cluster.partition([node]))
  await cluster.advance(forMs)
  for (const cut of cuts) await cut.heal()
}

t.test('a waiter keeps its queue position through an outage longer than the TTL', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const lock = await cluster.client({ ttlMs: 120_000 }).acquire('line')
  const served: string[] = []
  const wait = async (who: string): Promise<void> => {
    const mine = await cluster.client({ ttlMs: 2000 }).acquire('line', { waitMs: 120_000 })
    served.push(who)
    await mine.release()
  }
  const first = wait('first')
  await cluster.advance(1000)
  await outage(cluster, 4000)
  const second = wait('second')
  await cluster.advance(1000)
  await cluster.until(lock.release())
  await cluster.until(Promise.all([first, second]))
  t.same(served, ['first', 'second'])
})

t.test('long waits and candidates keep their queue positions through an outage longer than the TTL', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  for (const ttlMs of [2000, 10_000]) {
    const lock = await cluster.client({ ttlMs: 120_000 }).acquire('long line')
    const served: string[] = []
    const election = cluster.client({ ttlMs }).elect('long line', { onElected: () => served.push('candidate') })
    await cluster.advance(500)
    const wait = async (who: string): Promise<void> => {
      const mine = await cluster.client({ ttlMs }).acquire('long line', { waitMs: Infinity })
      served.push(who)
      await mine.release()
    }
    const first = wait('first')
    await cluster.advance(1000)
    await outage(cluster, 3 * ttlMs)
    const second = wait('second')
    await cluster.advance(1000)
    await cluster.until(lock.release())
    await cluster.until(election.elected())
    await cluster.until(election.resign())
    await cluster.until(Promise.all([first, second]))
    t.same(served, ['candidate', 'first', 'second'])
  }
})

t.test('a lock that becomes free right after an outage is granted to the next waiter with a valid lease', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  // `expiresInMs` is up to a second too long, and the lock must not be free before the outage.
  for (const leftMs of [1100, 1500, 2500]) {
    const lock = await cluster.client({ ttlMs: 5000 }).acquire('freed')
    const client = cluster.client({ ttlMs: 10_000 })
    const waiting = client.acquire('freed', { waitMs: Infinity })
    await cluster.advance(1000)
    await cluster.pauseHolder(lock)
    const { holders } = await cluster.until(client.inspect('freed'))
    await cluster.advance((holders[0]?.expiresInMs ?? 0) - leftMs)
    await outage(cluster, 30_000)
    const next = await cluster.until(waiting)
    t.ok(next.remainingMs() > 5000, `${next.remainingMs()}`)
    await cluster.until(next.release())
  }
})

t.test('a client that was cut off for longer than its TTL goes to the end of the queue', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const lock = await cluster.client({ ttlMs: 120_000 }).acquire('line')
  const served: string[] = []
  const wait = async (who: string, client: LockClient): Promise<void> => {
    const mine = await client.acquire('line', { waitMs: Infinity })
    served.push(who)
    await mine.release()
  }
  const away = cluster.client({ ttlMs: 5000 })
  const first = wait('first', away)
  await cluster.advance(1000)
  const second = wait('second', cluster.client({ ttlMs: 5000 }))
  const cut = cluster.partition([away])
  await cluster.advance(20_000)
  await cut.heal()
  await cluster.advance(20_000)
  await cluster.until(lock.release())
  await cluster.until(Promise.all([first, second]))
  t.same(served, ['second', 'first'])
})

t.test('a candidate that waited through outages remains the leader once it is elected', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const ttlMs = 10_000
  const incumbent = await cluster.client({ ttlMs: 120_000 }).acquire('office')
  const ends: string[] = []
  const client = cluster.client({ ttlMs, onLost: 'kill', onProcessEnd: (how) => ends.push(how) })
  const election = client.elect('office', { onLost: () => ends.push('lost') })
  await cluster.advance(1000)
  for (let n = 0; n < 2; n++) {
    await outage(cluster, 6000)
    await cluster.advance(ttlMs / 2)
  }
  await cluster.until(incumbent.release())
  const office = await cluster.until(election.elected())
  t.ok(office.remainingMs() > ttlMs / 3, `${office.remainingMs()}`)
  await cluster.advance(3 * ttlMs)
  office.assertHeld()
  t.same(ends, [])
})

t.test('work that continues after close() ends its process when its lock is lost', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  for (const waitMs of [1000, Infinity]) {
    const ends: string[] = []
    const client = cluster.client({ ttlMs: 10_000, onLost: 'kill', onProcessEnd: (how) => ends.push(how) })
    void client.withLock('stubborn', { waitMs }, () => new Promise(() => {})).catch(() => {})
    await cluster.advance(1000)
    const { unconfirmed } = await cluster.until(client.close({ timeoutMs: 500 }))
    t.match(unconfirmed, [{ what: 'lock', name: 'stubborn' }])
    await cluster.advance(5000)
    t.same(ends, [], 'the lock is still held')
    await cluster.advance(5000)
    t.same(ends, ['kill'])
    const next = await cluster.until(cluster.client().acquire('stubborn'))
    await next.release()
  }
})

t.test('work that ends after close(), but before its lock is lost, does not end the process', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const ends: string[] = []
  const client = cluster.client({ ttlMs: 10_000, onLost: 'kill', onProcessEnd: (how) => ends.push(how) })
  let finish: () => void = () => {}
  const work = client.withLock('late', () => new Promise<void>((resolve) => (finish = resolve)))
  await cluster.advance(1000)
  await cluster.until(client.close({ timeoutMs: 500 }))
  finish()
  await work
  await cluster.advance(30_000)
  t.same(ends, [])
})
