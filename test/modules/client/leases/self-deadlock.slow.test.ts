// Tests the diagnosis of self-deadlocks, which occur because locks are not reentrant.
import t from 'tap'
import type { Trouble } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const itself = /already holds the lock, and locks are not reentrant/

t.test('acquiring a lock that the client already holds fails with a self-deadlock hint', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  const session = await cluster.until(client.session())
  for (const waitMs of [0, 1000, 300_000])
    for (const holder of [client, session]) {
      const lock = await cluster.until(holder.acquire('nested'))
      for (const asker of [client, session])
        await t.rejects(cluster.until(asker.acquire('nested', { waitMs })), {
          message: itself,
          details: { lock: 'nested' },
        })
      await cluster.until(lock.release())
    }
})

t.test('the error of a request that waits behind another of the same client names both possible causes', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  await client.acquire('orders/17')
  await t.rejects(cluster.until(client.withLock('orders/17', { waitMs: 200 }, () => {})), {
    code: 'wait_timeout',
    message: /either a concurrent call, such as another request, or the work in which this call is nested/,
  })
})

t.test('there is no self-deadlock hint for a lock that was released and is held by another client', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const client = cluster.client()
  const before = await client.acquire('given back')
  await before.release()
  await cluster.client().acquire('given back')
  const error: unknown = await client.acquire('given back', { waitMs: 0 }).catch((thrown: unknown) => thrown)
  t.match(error, { code: 'lock_held', message: /held by/ })
  t.notMatch(error, { message: itself })
})

t.test("a long wait for the client's own lock is reported once, while it is still waiting", async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const troubles: Trouble[] = []
  const client = cluster.client({ onTrouble: (trouble) => troubles.push(trouble) })
  const nested = (): Promise<void> => client.withLock('nested', { waitMs: Infinity }, () => {})
  client.withLock('nested', () => Promise.all([nested(), nested()])).catch(() => {})
  await cluster.advance(60_000)
  t.match(troubles, [{ kind: 'waits_for_itself', lock: 'nested', message: itself }])
  await cluster.advance(300_000)
  t.equal(troubles.length, 1)
  await cluster.until(client.close({ timeoutMs: 1000 }))
})

t.test('a process under holdfast run gets the self-deadlock hint for the lock of that run', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const { token } = await cluster.client().acquire('outer')
  const { HOLDFAST_LOCK, HOLDFAST_TOKEN } = process.env
  t.teardown(() => {
    for (const [name, value] of Object.entries({ HOLDFAST_LOCK, HOLDFAST_TOKEN }))
      if (value === undefined) delete process.env[name]
      else process.env[name] = value
  })
  Object.assign(process.env, { HOLDFAST_LOCK: 'outer', HOLDFAST_TOKEN: String(token) })
  await t.rejects(cluster.client().acquire('outer', { waitMs: 0 }), { code: 'lock_held', message: itself })
})
