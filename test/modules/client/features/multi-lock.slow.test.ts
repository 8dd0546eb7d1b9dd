// Tests multi-locks through the client.
import { once } from 'node:events'
import t from 'tap'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual' })
t.teardown(() => cluster.stop())
const client = cluster.client({ ttlMs: 3_000 })
const held = (...names: string[]) => Promise.all(names.map(async (name) => (await client.inspect(name)).holders.length))

t.test('transfers in opposite directions neither overlap nor deadlock', async (t) => {
  const busy = new Set<string>()
  const transfer = (names: string[]) =>
    client.withLocks(names, async ({ locks, tokens }) => {
      t.same(
        locks.map(({ name, fence }) => [name, fence, busy.has(name)]),
        names.map((name, place) => [name, tokens[place], false]),
      )
      for (const name of names) busy.add(name)
      await held(...names)
      for (const name of names) busy.delete(name)
    })
  await Promise.all(['a b', 'b a', 'b c', 'c a', 'a'].map((names) => transfer(names.split(' '))))
  t.same(await held('a', 'b', 'c'), [0, 0, 0])
})

t.test(
  'the locks of a multi-lock are renewed, and released singly or together, with and without a session',
  async (t) => {
    await using session = await client.session()
    for (const taker of [client, session]) {
      const group = await taker.acquireAll(['a', 'b', 'c'])
      await cluster.advance(5_000)
      await group.locks[0]?.release()
      group.assertHeld()
      t.same(await held('a', 'b', 'c'), [0, 1, 1])
      await Promise.all([group.release(), group.release()])
      t.same(await held('a', 'b', 'c'), [0, 0, 0])
      t.equal(group.remainingMs(), 0)
      t.throws(() => group.assertHeld(), { code: 'lock_lost' })
    }
  },
)

t.test(
  'a multi-lock wait names the lock that blocks it, can be aborted, and survives long polls and a failover',
  async (t) => {
    await using patient = cluster.client()
    const b = await patient.acquire('b')
    await t.rejects(patient.acquireAll(['a', 'b'], { waitMs: 0 }), {
      code: 'lock_held',
      details: { lock: 'b' },
      message: /already holds the lock/,
    })
    const stop = new AbortController()
    const givenUp = t.rejects(patient.acquireAll(['a', 'b'], { signal: stop.signal }), { code: 'aborted' })
    const waiting = patient.acquireAll(['a', 'b'], { waitMs: Infinity })
    await cluster.advance(100)
    stop.abort()
    await givenUp
    await cluster.failover()
    await cluster.advance(260_000)
    t.match(await cluster.until(client.inspect('a')), { severalCount: 1, waitingForSeveral: [{ busy: ['b'] }] })
    await b.release()
    await using group = await waiting
    t.ok(group.remainingMs() > 0)
  },
)

t.test('work fails if one of its locks is broken, noticed or not; the others are held until it ends', async (t) => {
  for (const isNoticed of [true, false]) {
    const work = client.withLocks(['a', 'b'], async ({ signal }) => {
      await cluster.breakLock('b', 'stuck')
      if (isNoticed) await cluster.until(once(signal, 'abort'))
      t.same(await held('a', 'b'), [1, 0])
    })
    await t.rejects(work, { code: 'lock_lost', details: { lock: 'b', reason: 'stuck' } })
    t.same(await held('a', 'b'), [0, 0])
  }
})

t.test('a closing client releases none of the locks before the work has ended', async (t) => {
  const closing = cluster.client()
  await closing.withLocks(['a', 'b'], async ({ signal }) => {
    void closing.close()
    await cluster.advance(500)
    t.same([signal.aborted, await held('a', 'b')], [true, [1, 1]])
  })
  t.same([await closing.close(), await held('a', 'b')], [{ unconfirmed: [] }, [0, 0]])
})

t.test('an invalid list of names is rejected before anything is sent', async (t) => {
  for (const [names, options, message] of [
    ['ab', {}, /an array/],
    [[], {}, /1 to 64 names, not 0/],
    [Array.from({ length: 65 }, (_, place) => String(place)), {}, /not 65/],
    [['a', 'b', 'a'], {}, /"a" is named twice/],
    [['a', undefined], {}, /undefined/],
    [['a', 'b'], { mode: 'shared' }, /^mode: is not supported for a multi-lock/],
    [['a', 'b'], { once: 'today' }, /^once: is not supported for a multi-lock/],
  ] as [string[], object, RegExp][])
    await t.rejects(client.acquireAll(names, options), { code: 'invalid_option', message })
})
