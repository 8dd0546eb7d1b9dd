// Tests read-write locks and semaphores through the client.
import t from 'tap'
import { readingToken } from '../../../../src/guard/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

t.test('readers share a lock; a writer waits for all of them', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  await using session = await client.session()
  const readers = [await client.acquire('a', { mode: 'shared' }), await session.acquire('a', { mode: 'shared' })]
  t.same(
    readers.map(({ mode, fence }) => [mode, fence]),
    readers.map(() => ['shared', readers[0]?.token]),
  )
  t.equal(await client.tryAcquire('a'), null)
  const writer = client.acquire('a')
  for (const reader of readers) await reader.release()
  const lock = await writer
  t.match(lock, { mode: 'exclusive', fence: lock.token })
})

t.test('when one reader loses a shared lock, the other readers keep it', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const one = cluster.client()
  const other = cluster.client()
  const first = await one.acquire('a', { mode: 'shared' })
  const second = await other.acquire('a', { mode: 'shared' })
  await cluster.loseLock(second)
  t.equal(second.signal.aborted, true)
  first.assertHeld()
  await cluster.advance(60_000)
  first.assertHeld()
})

t.test('a semaphore limits concurrent work to its number of permits', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  let now = 0
  let most = 0
  const work = async (): Promise<void> => {
    most = Math.max(most, ++now)
    await cluster.advance(10)
    now--
  }
  await Promise.all([1, 2, 3, 4, 5].map(() => client.withLock('a', { limit: 2 }, work)))
  t.equal(most, 2)
  await t.rejects(
    client.withLock('a', { limit: 2 }, () => client.tryAcquire('a', { limit: 3 })),
    { code: 'limit_mismatch', details: { max: 2 } },
  )
})

t.test('a holder that downgrades to shared mode keeps the lock', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  const lock = await client.acquire('a')
  const reader = client.acquire('a', { mode: 'shared' })
  await lock.downgrade()
  t.match(lock, { mode: 'shared', fence: (await reader).fence })
  t.ok((lock.fence ?? 0) > lock.token)
  lock.assertHeld()
  await lock.release()
  await t.rejects(lock.downgrade(), { code: 'lock_lost' })
  const permit = await client.acquire('b', { limit: 1 })
  t.equal(permit.fence, null)
  await t.rejects(permit.downgrade(), { code: 'not_exclusive' })
  t.equal(permit.mode, 'permits')
})

t.test('a lock counts as shared from the moment its downgrade is sent', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  const lock = await client.acquire('a')
  const partition = cluster.partition([client])
  const downgrade = lock.downgrade({ timeoutMs: 1000 })
  t.same([lock.mode, lock.fence], ['shared', null])
  await t.rejects(cluster.until(downgrade), { code: 'outcome_unknown' })
  t.same([lock.mode, lock.fence], ['shared', null], 'readers may hold the lock now')
  t.equal(readingToken(lock), lock.token)
  await partition.heal()
  await cluster.until(lock.downgrade())
  const reader = await cluster.client().acquire('a', { mode: 'shared' })
  t.same([lock.mode, lock.fence], ['shared', reader.fence], 'a retry gets the fence')
})

t.test('options that contradict each other are rejected before anything is sent', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  for (const [options, message] of [
    [{ mode: 'loosely' }, /^mode: must be/],
    [{ mode: 'permits' }, /limit: is required for a semaphore/],
    [{ permits: 2 }, /limit: is required for a semaphore/],
    [{ mode: 'shared', limit: 2 }, /limit: is valid only for a semaphore, not in mode shared/],
    [{ limit: 2, permits: 3 }, /permits: must be a whole number from 1 to/],
    [{ limit: 0 }, /limit: must be a whole number from 1/],
  ] as const)
    await t.rejects(client.acquire('a', options as object), { code: 'invalid_option', message })
})

t.test('a holder beyond the first 100 listed can be adopted, and can lose its lock', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  await Promise.all(Array.from({ length: 100 }, () => client.acquire('a', { mode: 'shared' })))
  const last = await client.acquire('a', { mode: 'shared' })
  const adopted = await cluster.client().adopt('a', last.token)
  t.match(adopted, { mode: 'shared', fence: 1, sequence: last.sequence })
  await cluster.loseLock(last)
  t.equal((await client.inspect('a')).holderCount, 100)
})
