// Tests that closing a lost session frees its locks, which an outage has kept from expiring, but never under its work.
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../../src/testing/index.ts'
import { slowWork } from './job-fixture.ts'

const ttlMs = 60_000

/** Opens a session that holds the lock `member`. `lose` begins an outage that outlasts the session's TTL. */
async function setUp(t: Test) {
  const cluster = await TestCluster.start({ time: 'virtual', nodes: 3 })
  t.teardown(() => cluster.stop())
  const client = cluster.client({ ttlMs, onTrouble: () => {} })
  const observer = cluster.client()
  const session = await client.session()
  await session.acquire('member')
  const isHeld = async (): Promise<boolean> => (await cluster.until(observer.inspect('member'))).holders.length > 0
  const lose = async () => {
    const cuts = cluster.nodes.map((node) => cluster.partition([node]))
    await cluster.advance(ttlMs)
    t.equal(session.signal.aborted, true)
    return { heal: () => Promise.all(cuts.map((cut) => cut.heal())) }
  }
  return { cluster, client, session, isHeld, lose }
}

t.test('a lost session that is closed during an outage frees its locks afterward', async (t) => {
  const { cluster, session, isHeld, lose } = await setUp(t)
  const outage = await lose()
  t.same(await cluster.until(session.close()), { unconfirmed: [{ what: 'session', name: session.id }] })
  await cluster.advance(ttlMs + 5000)
  await outage.heal()
  await cluster.advance(5000)
  t.equal(await isHeld(), false)
})

t.test('a lost session that is closed after an outage has freed its locks when the call resolves', async (t) => {
  const { cluster, client, session, isHeld, lose } = await setUp(t)
  await (await lose()).heal()
  await cluster.advance(3000)
  t.equal(await isHeld(), true, 'the loss alone frees nothing')
  t.same(await cluster.until(session.close()), { unconfirmed: [] })
  await client.close()
  t.equal(await isHeld(), false)
})

t.test('a lost session keeps its locks until its work has returned, even after close has given up', async (t) => {
  const { cluster, session, isHeld, lose } = await setUp(t)
  const { work, finish } = slowWork()
  const working = t.rejects(session.withLock('work', work), { code: 'lock_lost' })
  await cluster.advance(100)
  await (await lose()).heal()
  const from = cluster.now()
  t.same(await cluster.until(session.close()), { unconfirmed: [{ what: 'session', name: session.id }] })
  t.ok(cluster.now() - from >= 15_000, 'the call waits for the work first')
  await cluster.advance(3000)
  t.equal(await isHeld(), true)
  finish()
  await working
  await cluster.advance(1000)
  t.equal(await isHeld(), false)
})

t.test('a session that is lost while close waits for its work frees its locks', async (t) => {
  const { cluster, session, isHeld, lose } = await setUp(t)
  t.capture(process, 'emitWarning')
  const { work, finish } = slowWork()
  const working = t.rejects(session.withLock('work', work), { code: 'lock_lost' })
  await cluster.advance(100)
  const closing = session.close()
  await (await lose()).heal()
  await cluster.until(closing)
  t.equal(await isHeld(), true)
  finish()
  await working
  await cluster.advance(5000)
  t.equal(await isHeld(), false)
})
