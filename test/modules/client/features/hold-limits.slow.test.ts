// Tests maximum hold times, lock delays and broken locks through the client.
import t from 'tap'
import type { AcquireOptions, LockClient } from '../../../../src/client/index.ts'
import { takenListedMax } from '../../../../src/lockfsm/rules/taken-grants.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const ttlMs = 3_000

const ways = {
  'its own TTL': (client: LockClient, name: string, options: AcquireOptions) => client.acquire(name, options),
  'a session of its own': (client: LockClient, name: string, options: AcquireOptions) =>
    client.acquire(name, { waitMs: Infinity, ...options }),
  'a session': async (client: LockClient, name: string, options: AcquireOptions) =>
    (await client.session()).acquire(name, options),
}

t.test(
  'H58 the holder is notified before its maximum hold time ends, and the lock enters cooldown for its lock delay',
  async (t) => {
    for (const [name, take] of Object.entries(ways)) {
      for (const [ttlMs, maxHoldMs] of [
        [3_000, 5_000],
        [60_000, 1_000],
      ] as const) {
        await using client = cluster.client({ ttlMs })
        const { signal } = await take(client, name, { maxHoldMs, lockDelayMs: 1_000 })
        await cluster.advance(maxHoldMs - 200)
        t.equal(signal.aborted, false, name)
        await cluster.advance(190)
        t.match(signal.reason, { code: 'lock_lost', details: { endedBy: 'max_hold' } }, name)
        await cluster.advance(900)
        t.match((await client.inspect(name)).holders, [{ mode: 'resting' }], name)
        await cluster.advance(300)
        t.same((await client.inspect(name)).holders, [], name)
      }
    }
  },
)

t.test('a client that adopts a lock also observes its maximum hold time', async (t) => {
  await using client = cluster.client({ ttlMs })
  await using taker = cluster.client({ ttlMs: 60_000 })
  const { token } = await taker.acquire('adopted', { maxHoldMs: 8_000 })
  await cluster.advance(1_000)
  const { signal } = await client.adopt('adopted', token)
  await cluster.advance(6_750)
  t.equal(signal.aborted, false)
  await cluster.advance(240)
  t.match(signal.reason, { code: 'lock_lost', details: { endedBy: 'max_hold' } })
})

t.test(
  'the maximum hold time counts from the grant, and does not kill a client that has released the lock',
  async (t) => {
    await using client = cluster.client({ onLost: 'kill', onProcessEnd: () => t.fail('killed') })
    const first = await client.acquire('late')
    const waiting = ways['a session'](client, 'late', { maxHoldMs: 2_000 })
    await cluster.advance(5_000)
    await first.release()
    const lock = await waiting
    await cluster.advance(1_500)
    t.doesNotThrow(() => lock.assertHeld())
    await lock.release()
    await cluster.advance(3_000)
  },
)

t.test('the holder of a broken lock learns why at its next renewal', async (t) => {
  for (const [name, take] of Object.entries(ways)) {
    await using client = cluster.client({ ttlMs })
    const { signal, token } = await take(client, name, {})
    t.match(await client.break(name, { reason: 'it\nhangs' }), { ended: 1, holders: [{ token }] })
    await cluster.advance(ttlMs / 3 + 100)
    t.match(
      signal.reason,
      { message: 'it was broken by force: "it\\nhangs"', details: { endedBy: 'broken', reason: 'it\nhangs' } },
      name,
    )
    await t.rejects(client.break(name, { token }), { code: 'token_stale' })
  }
})

t.test('onLost ends the process of a lock that is broken or held for too long', async (t) => {
  for (const [way, take] of Object.entries(ways)) {
    for (const onLost of ['exit', 'kill'] as const) {
      const ends: string[] = []
      const client = (why: string) =>
        cluster.client({ ttlMs, onLost, onProcessEnd: (how) => ends.push(`${why} ${how}`) })
      await take(client('overdue'), `overdue ${way} ${onLost}`, { maxHoldMs: 1_500 })
      await cluster.breakLock(await take(client('broken'), way, {}))
      await cluster.advance(1_499)
      t.same(ends, [`broken ${onLost}`, `overdue ${onLost}`], way)
    }
  }
})

t.test(
  'H49 a session notices a broken lock although a new wait keeps its request count equal, and keeps its other locks',
  async (t) => {
    await using client = cluster.client({ ttlMs })
    const session = await client.session()
    const a = await session.acquire('a')
    const b = await session.acquire('b')
    const c = await client.acquire('c')
    const waiting = session.acquire('c')
    await cluster.breakLock(a)
    await cluster.advance(ttlMs / 3 + 100)
    t.same(
      [a, b, session].map(({ signal }) => signal.aborted),
      [true, false, false],
    )
    await c.release()
    await waiting
  },
)

t.test('H49 a session also notices a broken lock that the list in its renewal has no room for', async (t) => {
  await using client = cluster.client({ ttlMs })
  const session = await client.session()
  const names = Array.from({ length: takenListedMax + 1 }, (_, index) => `many/${index}`)
  const locks = await Promise.all(names.map((name) => session.acquire(name)))
  // This wait takes the place of the unlisted lock in the session's request count.
  const busy = await client.acquire('busy')
  const waiting = session.acquire('busy')
  for (const name of names) await client.break(name)
  await cluster.advance(ttlMs / 3 + 100)
  t.same(
    locks.filter(({ signal }) => !signal.aborted).map(({ name }) => name),
    [],
  )
  await busy.release()
  await waiting
})

t.test('work that finishes before its client has noticed the break fails with the reason', async (t) => {
  const work = cluster.client().withLock('short', ({ lock }) => cluster.breakLock(lock, 'wrong host'))
  await t.rejects(work, { code: 'lock_lost', details: { endedBy: 'broken', reason: 'wrong host' } })
})

t.test('durations and reasons out of range are rejected before anything is sent', async (t) => {
  const client = cluster.client()
  for (const options of [{ maxHoldMs: 30 }, { maxHoldMs: NaN }, { lockDelayMs: -1 }, { lockDelayMs: 3_600_001 }])
    await t.rejects(client.acquire('a', options), {
      code: 'invalid_option',
      message: new RegExp(`^${Object.keys(options)[0]}:`),
    })
  for (const options of [{ reason: 'x'.repeat(257) }, { token: 0 }])
    await t.rejects(client.break('a', options), {
      code: 'invalid_option',
      message: new RegExp(`^${Object.keys(options)[0]}:`),
    })
})

t.test('a maximum hold time and a lock delay apply to elections, and as defaults of a client or session', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const options = { maxHoldMs: 20_000, lockDelayMs: 15_000 }
  const session = await cluster.client().session(options)
  const sessionOfClient = await cluster.client(options).session()
  const locks = await Promise.all([
    cluster.client().elect('election', options).elected(),
    cluster.client(options).acquire('client'),
    cluster.client(options).acquire('long wait', { waitMs: Infinity }),
    session.acquire('session'),
    sessionOfClient.acquire('session of the client'),
  ])
  const unlimited = await cluster.client(options).acquire('unlimited', { maxHoldMs: 0 })
  await cluster.advance(25_000)
  unlimited.assertHeld()
  for (const { name, signal } of locks) {
    t.match(signal.reason, { code: 'lock_lost', details: { endedBy: 'max_hold' } }, name)
    t.match(await cluster.client().inspect(name), { holders: [{ mode: 'resting' }] }, name)
  }
})

t.test('a leader that resigns hands over without its lock delay, and its metadata outlasts a proclaim', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  const election = client.elect('a', { lockDelayMs: 15_000, metadata: { zone: 'west' }, value: 1 })
  await election.elected()
  await election.proclaim(2)
  t.same((await client.inspect('a')).holders[0]?.metadata, { zone: 'west', value: 2 })
  await election.resign()
  t.ok(await client.tryAcquire('a'))
})
