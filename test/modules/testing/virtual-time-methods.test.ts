import t from 'tap'
import { isHoldfastError } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { testClusterMethods } from './cluster-methods.ts'

testClusterMethods(t, 'virtual')

t.test('a cluster of one node works, and gives the same errors as any other', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const holder = await cluster.client().acquire('a')
  t.equal(await cluster.client().tryAcquire('a'), null)
  await cluster.failover()
  holder.assertHeld()
  const error: unknown = await cluster
    .client()
    .acquire('a', { waitMs: 0 })
    .catch((error: unknown) => error)
  t.ok(isHoldfastError(error) && error.code === 'lock_held')
  await holder.release()
})

t.test('a lock is renewed however fast time passes', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const holder = await cluster.client().acquire('a', { ttlMs: 1000 })
  await cluster.advance(60_000)
  holder.assertHeld()
  t.equal(await cluster.client().tryAcquire('a'), null)
})

t.test('an invalid number of nodes is rejected', async (t) => {
  for (const nodes of [0, 2.5, 10])
    await t.rejects(TestCluster.start({ nodes }), { message: 'nodes: must be a whole number from 1 to 9' })
})
