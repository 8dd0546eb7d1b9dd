// Tests `setMetadata`, and how it works together with the value of a leader.
import t from 'tap'
import type { ClientLock } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const client = cluster.client()

const metadataOf = async (lock: string): Promise<unknown> => (await client.inspect(lock)).holders[0]?.metadata

t.test('the whole metadata is replaced in call order, until the lock is released', async (t) => {
  const lock = await client.acquire('plain', { metadata: { value: 1, zone: 'a' } })
  await Promise.all([lock.setMetadata({ step: 1 }), lock.proclaim({ step: 2 }), lock.setMetadata({ step: 3 })])
  t.strictSame(await metadataOf('plain'), { step: 3 })
  await lock.release()
  await t.rejects(lock.setMetadata({}), { code: 'lock_lost' })
})

t.test('work that was told to stop can still set its metadata, but not proclaim', async (t) => {
  const stopper = new AbortController()
  await client.withLock('draining', { signal: stopper.signal }, async ({ lock }) => {
    stopper.abort()
    await lock.setMetadata({ state: 'draining' })
    await t.rejects(lock.proclaim({}), { code: 'aborted' })
    t.strictSame(await metadataOf('draining'), { state: 'draining' })
  })
})

t.test('a leader keeps its value, which counts toward the size limit', async (t) => {
  const value = 'v'.repeat(3000)
  await client.lead('leader', { value, metadata: { zone: 'a' } }, async ({ lock }) => {
    await lock.setMetadata({ state: 'ready' })
    t.strictSame(await metadataOf('leader'), { value, state: 'ready' })
    await t.rejects(lock.setMetadata({ text: value }), { code: 'invalid_option' })
    await Promise.all([lock.setMetadata({ value: 'new' }), lock.setMetadata({ state: 'draining' })])
    t.strictSame(await metadataOf('leader'), { value: 'new', state: 'draining' })
  })
})

t.test("a proclaimed value keeps the other fields of the term's latest metadata", async (t) => {
  await using election = client.elect('election', { value: 1, metadata: { zone: 'a' } })
  const lock = (await election.elected()) as ClientLock
  await Promise.all([lock.setMetadata({ state: 'ready' }), election.proclaim(2)])
  t.strictSame(await metadataOf('election'), { value: 2, state: 'ready' })
  await cluster.loseLock(lock)
  await cluster.until(election.elected())
  t.strictSame(await metadataOf('election'), { value: 2, zone: 'a' })
})
