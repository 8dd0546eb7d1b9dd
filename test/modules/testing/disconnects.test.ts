// Tests when a node of the testing kit learns that a client has abandoned a call.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const observer = cluster.client()
const waiters = async (name: string) => (await observer.inspect(name)).queueLength

/** Queues a new client behind a holder. */
async function queue(name: string) {
  const client = cluster.client()
  const abort = new AbortController()
  await observer.acquire(name)
  client.acquire(name, { waitMs: 40_000, signal: abort.signal }).catch(() => {})
  await cluster.advance(1)
  return { client, abort }
}

t.test('a crash closes the connections of a client, so its request leaves the queue', async (t) => {
  cluster.crash((await queue('crash')).client)
  await cluster.advance(3000)
  t.equal(await waiters('crash'), 0)
})

for (const how of ['aborts', 'crashes'])
  t.test(`a node does not learn that a partitioned client ${how} until the partition heals`, async (t) => {
    const { client, abort } = await queue(how)
    const partition = cluster.partition([client])
    if (how === 'aborts') abort.abort()
    else cluster.crash(client)
    await cluster.advance(10_000)
    t.equal(await waiters(how), 1)
    await partition.heal()
    await cluster.advance(3000)
    t.equal(await waiters(how), 0)
  })
