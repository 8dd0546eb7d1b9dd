// Tests every method of `TestCluster` as an application's tests would use it, on real and on virtual time.
import type { Test } from 'tap'
import type { Lock, LockClient } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'

export function testClusterMethods(t: Test, time: 'real' | 'virtual'): void {
  t.test(`on ${time} time`, async (t) => {
    const cluster = await TestCluster.start({ time })
    t.teardown(() => cluster.stop())
    /** Lets pending requests reach the cluster, which takes a moment on real time and no time on virtual time. */
    const soon = (): Promise<void> => cluster.advance(time === 'real' ? 20 : 0)
    const until = async (isSo: () => boolean): Promise<void> => {
      while (!isSo()) await cluster.advance(20)
    }
    let names = 0
    const newName = (): string => `lock ${++names}`

    t.test('every node serves both the clients of the test cluster and external ones', async (t) => {
      t.equal(cluster.endpoints.length, 3)
      t.same(cluster.nodes, ['n1', 'n2', 'n3'])
      t.ok(cluster.nodes.includes(cluster.leader ?? ''))
      const name = newName()
      const lock = await cluster.client().acquire(name)
      for (const endpoint of cluster.endpoints) {
        const answer = await fetch(`${endpoint}/v1/locks/${encodeURIComponent(name)}`)
        t.match(await answer.json(), { holders: [{ token: lock.token }] })
      }
      await lock.release()
    })

    t.test('loseLock: the signal aborts, and then the next waiter gets the lock', async (t) => {
      const name = newName()
      const lost = await cluster.client().acquire(name)
      const order: string[] = []
      lost.signal.addEventListener('abort', () => order.push('lost'))
      const next = cluster.client().acquire(name)
      void next.then(() => order.push('granted'))
      await soon()
      t.same(order, [])
      await cluster.loseLock(lost)
      const granted = await next
      t.same(order, ['lost', 'granted'])
      t.ok(granted.token > lost.token)
      t.throws(() => lost.assertHeld(), { code: 'lock_lost' })
      t.equal(lost.remainingMs(), 0)
      granted.assertHeld()
      await granted.release()
    })

    t.test('loseLock by name: if the lock is in a session, the session is lost, too', async (t) => {
      const name = newName()
      const session = await cluster.client().session()
      const lock = await session.acquire(name)
      const next = cluster.client().acquire(name)
      await soon()
      await cluster.loseLock(name)
      t.ok(lock.signal.aborted)
      t.ok(session.signal.aborted)
      await (await next).release()
    })

    t.test('loseSession: the session and its locks are lost, and it can be repeated', async (t) => {
      const name = newName()
      const session = await cluster.client().session()
      const lock = await session.acquire(name)
      await cluster.loseSession(session)
      t.match([session.signal.reason, lock.signal.reason], [{ code: 'lock_lost' }, { code: 'lock_lost' }])
      t.same((await cluster.client().inspect(name)).holders, [])
      await cluster.loseSession(session.id)
    })

    t.test('loseLock of a lock that is not held is an error', async (t) => {
      const name = newName()
      await t.rejects(cluster.loseLock(name), { message: /is not held/ })
      const lock = await cluster.client().acquire(name)
      await lock.release()
      await t.rejects(cluster.loseLock(lock), { message: /is not held under token/ })
    })

    t.test('pauseHolder: another client gets the lock, and the holder notices when it resumes', async (t) => {
      const name = newName()
      const holder = await cluster.client().acquire(name, { ttlMs: 3000 })
      const next = startWaiting(cluster.client(), name)
      // Advance past the TTL, to show that the lock is renewed.
      await cluster.advance(3500)
      t.notOk(next.isGranted)
      holder.assertHeld()
      // Reading the signal would check the deadline, so only a listener shows what the process itself notices.
      let hasNoticed = false
      holder.signal.addEventListener('abort', () => (hasNoticed = true))
      const paused = await cluster.pauseHolder(name)
      await until(() => next.isGranted)
      t.notOk(hasNoticed, 'a paused process notices nothing')
      paused.resume()
      await until(() => hasNoticed)
      t.throws(() => holder.assertHeld(), { code: 'lock_lost' })
      await (await next.lock).release()
    })

    t.test('pauseHolder: after a pause that is shorter than the TTL, the lock is still held', async (t) => {
      const holder = await cluster.client().acquire(newName(), { ttlMs: 3000 })
      const paused = await cluster.pauseHolder(holder)
      await cluster.advance(1000)
      paused.resume()
      await cluster.advance(3000)
      holder.assertHeld()
      t.notOk(holder.signal.aborted)
      await holder.release()
    })

    t.test('failover: another node leads, and locks are still held', async (t) => {
      for (const how of ['crash', 'handover'] as const) {
        const name = newName()
        const holder = await cluster.client().acquire(name)
        const next = startWaiting(cluster.client(), name)
        const { leader } = cluster
        await cluster.failover({ how })
        t.not(cluster.leader, null)
        t.not(cluster.leader, leader, how)
        holder.assertHeld()
        t.notOk(next.isGranted)
        await holder.release()
        await until(() => next.isGranted)
        t.ok((await next.lock).token > holder.token)
        await (await next.lock).release()
      }
    })

    t.test('partition: a client that is cut off loses its lock before another gets it', async (t) => {
      const name = newName()
      const lonely = cluster.client()
      const holder = await lonely.acquire(name, { ttlMs: 1000 })
      const next = startWaiting(cluster.client(), name)
      let wasLostAtGrant: boolean | null = null
      void next.lock.then(() => (wasLostAtGrant = holder.signal.aborted))
      const partition = cluster.partition([lonely])
      await until(() => next.isGranted)
      t.equal(wasLostAtGrant, true)
      await partition.heal()
      await (await next.lock).release()
      await (await lonely.acquire(name)).release()
    })

    t.test('partition: the majority continues without the leader', async (t) => {
      const { leader } = cluster
      const partition = cluster.partition([leader ?? ''])
      await until(() => cluster.leader !== leader)
      const lock = await cluster.until(cluster.client().acquire(newName()))
      await partition.heal()
      t.not(cluster.leader, leader)
      lock.assertHeld()
      await lock.release()
    })

    t.test('partition of an unknown node is an error', async (t) => {
      t.throws(() => cluster.partition(['n4']), { message: /n4 is not a node/ })
    })

    t.test('onLost kill: the client dies, and the test continues', async (t) => {
      const name = newName()
      const endings: string[] = []
      const client = cluster.client({ onLost: 'kill', onProcessEnd: (how) => endings.push(how) })
      const holder = await client.acquire(name, { ttlMs: 1000 })
      const partition = cluster.partition([client])
      await until(() => endings.length > 0)
      t.same(endings, ['kill'])
      t.throws(() => holder.assertHeld(), { code: 'lock_lost' })
      await partition.heal()
    })
  })
}

/** Starts to wait for a lock. */
function startWaiting(client: LockClient, name: string): { isGranted: boolean; lock: Promise<Lock> } {
  const waiting = { isGranted: false, lock: client.acquire(name) }
  waiting.lock.then(
    () => (waiting.isGranted = true),
    () => {},
  )
  return waiting
}
