// A test for Jest's default configuration, which loads only CommonJS.
const { LockClient, isHoldfastError } = require('holdfast')
const { TestCluster } = require('holdfast/testing')

jest.setTimeout(60_000)

test('work that lost its lock fails', async () => {
  const cluster = await TestCluster.start({ time: 'virtual' })
  const work = cluster.client().withLock('import', () => cluster.loseLock('import'))
  await expect(work).rejects.toMatchObject({ code: 'lock_lost' })
  await cluster.stop()
})

test('a client of its own renews in a thread', async () => {
  const cluster = await TestCluster.start()
  const client = new LockClient({ endpoints: cluster.endpoints, ttlMs: 8000 })
  const lock = await client.acquire('import')
  await new Promise((resolve) => setTimeout(resolve, 8500))
  lock.assertHeld()
  const refusal = await client.acquire('import', { waitMs: 0 }).catch((error) => error)
  expect(isHoldfastError(refusal)).toBe(true)
  await lock.release()
  await client.close()
  await cluster.stop()
})
