// Tests `isReachable` under the faults of a test cluster.
import t from 'tap'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 3 })
t.teardown(() => cluster.stop())

t.test('the cluster stays reachable whichever node is cut off, also during the election', async (t) => {
  const client = cluster.client()
  for (const node of cluster.nodes) {
    t.equal(await cluster.until(client.isReachable()), true)
    const cut = cluster.partition([node])
    t.equal(await cluster.until(client.isReachable()), true)
    await cut.heal()
    await cluster.advance(3000)
  }
})

t.test('an idle client finds out that quorum is lost, and that it is back', async (t) => {
  const kinds: string[] = []
  const client = cluster.client({ onTrouble: ({ kind }) => kinds.push(kind) })
  const cuts = cluster.nodes.map((node) => cluster.partition([node]))
  await cluster.advance(5000)
  t.equal(await cluster.until(client.isReachable()), false)
  t.equal(await cluster.until(client.isReachable()), false)
  t.same(kinds, ['unreachable'])
  t.equal(await client.isReachable(), false, 'no time needs to pass during a known outage')
  await Promise.all(cuts.map((cut) => cut.heal()))
  await cluster.advance(10_000)
  t.same(kinds, ['unreachable', 'recovered'])
  t.equal(await cluster.until(client.isReachable()), true)
})

t.test('a probe resolves to false if its client closes, and rejects if its caller aborts', async (t) => {
  const client = cluster.client()
  cluster.partition([client])
  const caller = new AbortController()
  const canceled = client.isReachable({ signal: caller.signal })
  caller.abort()
  await t.rejects(canceled, { code: 'aborted' })
  const pending = client.isReachable()
  await cluster.until(client.close())
  t.same([await pending, await client.isReachable()], [false, false])
})
