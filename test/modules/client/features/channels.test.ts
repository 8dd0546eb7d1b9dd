// Tests the events that the client publishes on its diagnostics channels, under the faults of a test cluster.
import { subscribe, tracingChannel, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import type { GrantMessage, LossMessage } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

/** Starts a cluster, and records each grant, release and loss as one line. */
async function observe(t: Test) {
  const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  t.teardown(() => cluster.stop())
  const events: string[] = []
  for (const kind of ['grant', 'release', 'loss']) {
    const listener = (message: unknown): void => {
      const { lock, error } = message as Partial<LossMessage>
      events.push([kind, lock, error?.code === 'lock_lost' && error.details.endedBy].filter(Boolean).join(' '))
    }
    subscribe(`holdfast:${kind}`, listener)
    t.teardown(() => unsubscribe(`holdfast:${kind}`, listener))
  }
  return { cluster, client: cluster.client({ ttlMs: 3000 }), events }
}

t.test('every way to give up a lock publishes one release', async (t) => {
  const { client, events } = await observe(t)
  const lock = await client.acquire('twice')
  await Promise.all([lock.release(), lock.release()])
  await client.withLocks(['a', 'b'], () => {})
  const session = await client.session()
  await session.acquire('in-session')
  await session.close()
  const atClose = await client.acquire('at-close')
  await Promise.all([client.close(), atClose.release()])
  t.same(events, [
    ...['grant twice', 'release twice', 'grant a', 'grant b', 'release a', 'release b'],
    ...['grant in-session', 'release in-session', 'grant at-close', 'release at-close'],
  ])
})

t.test('every way to lose a lock publishes one loss, and no release', async (t) => {
  const { cluster, client, events } = await observe(t)
  const broken = await client.acquire('found-at-release')
  await cluster.breakLock(broken)
  await t.rejects(broken.release(), { code: 'lock_lost' })

  const revoked = client.withLock('handed-over', async ({ lock, signal }) => {
    await Promise.all([once(signal, 'abort'), client.revoke(lock.name)])
  })
  await t.rejects(cluster.until(revoked), { code: 'lock_lost' })

  const expired = await client.acquire('cut-off')
  cluster.partition([client])
  await cluster.advance(3000)
  await t.rejects(expired.release(), { code: 'lock_lost' })
  t.same(events, [
    ...['grant found-at-release', 'loss found-at-release broken', 'grant handed-over', 'loss handed-over revoked'],
    ...['grant cut-off', 'loss cut-off'],
  ])
})

t.test('a grant has the whole wait of its call, across retries and sessions', async (t) => {
  const { cluster, client } = await observe(t)
  const other = cluster.client()
  const session = await client.session()
  const retry = { attempts: 100, minMs: 100, maxMs: 100 }
  const acquires = {
    plain: (name: string) => client.acquire(name),
    multiLock: (name: string) => client.acquireAll([name]),
    retried: (name: string) => client.tryAcquire(name, { retry }),
    inSession: (name: string) => session.acquire(name),
    retriedInSession: (name: string) => session.tryAcquire(name, { retry }),
    inDedicatedSession: (name: string) => client.acquire(name, { waitMs: Infinity }),
  }
  const waitedSeconds = new Map<string, number>()
  const listener = (message: unknown): void => {
    const { lock, waitedMs } = message as GrantMessage
    waitedSeconds.set(lock, Math.floor(waitedMs / 1000))
  }
  subscribe('holdfast:grant', listener)
  t.teardown(() => unsubscribe('holdfast:grant', listener))
  for (const [name, acquire] of Object.entries(acquires)) {
    const held = await other.acquire(name)
    t.equal(waitedSeconds.get(name), 0)
    const granted = acquire(name)
    await cluster.advance(2000)
    await held.release()
    await (await cluster.until<{ release(): Promise<unknown> } | null>(granted))?.release()
    t.equal(waitedSeconds.get(name), 2, name)
  }
})

t.test('waits, work, scheduled attempts and partitions are published on tracing channels', async (t) => {
  const { cluster, client } = await observe(t)
  const ended: Record<string, unknown[]> = { acquire: [], work: [], job: [], partition: [] }
  for (const [name, messages] of Object.entries(ended)) {
    const { asyncEnd } = tracingChannel(`holdfast:${name}`)
    const listener = (message: unknown): void => void messages.push(message)
    asyncEnd.subscribe(listener)
    t.teardown(() => asyncEnd.unsubscribe(listener))
  }
  const tokens = await client.withLocks(['a', 'b'], async (held) => (await client.tryAcquire('a'), held.tokens))
  t.has(ended, {
    acquire: [{ locks: ['a', 'b'] }, { locks: ['a'], error: { code: 'lock_held' } }],
    work: [{ locks: ['a', 'b'], tokens }],
  })

  cluster.setDate('2030-01-01T02:29:59Z')
  client.schedule('report', '30 2 * * *', () => {})
  const worker = client.partitions('orders', ['north'], ({ signal }) => once(signal, 'abort'))
  await cluster.advance(3000)
  await cluster.untilBalanced([worker])
  t.same(ended['partition'], [])
  await cluster.until(worker.stop())
  t.has(ended, {
    job: [{ job: 'report', run: { name: '2030-01-01T02:30:00Z', attempt: 1 } }],
    partition: [{ group: 'orders', partition: 'north' }],
  })
})
