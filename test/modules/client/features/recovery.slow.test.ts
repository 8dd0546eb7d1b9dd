// Tests that calls and renewals report an outage, and that `recovered` follows `unreachable`, even if no call completes after the outage.
import t from 'tap'
import type { LockClient } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 3 })
t.teardown(() => cluster.stop())

const ttlMs = 600_000
await cluster.client({ ttlMs, onTrouble: () => {} }).acquire('busy')

/** What a client does during the outage. */
const activities: Record<string, (client: LockClient) => Promise<unknown>> = {
  'a standby': (client) => client.lead('busy', () => {}),
  'a waiter without a session': (client) => client.acquire('busy', { waitMs: 200_000 }),
  'an idle client whose last call has failed': (client) => cluster.sleep(1000).then(() => client.leader('busy')),
}

for (const [who, start] of Object.entries(activities))
  t.test(`${who} reports the end of an outage, and not before`, async (t) => {
    const kinds: string[] = []
    const client = cluster.client({ ttlMs, onTrouble: ({ kind }) => kinds.push(kind) })
    start(client).catch(() => {})
    await cluster.advance(500)
    const cuts = cluster.nodes.map((node) => cluster.partition([node]))
    await cluster.advance(25_000)
    t.same(kinds, ['unreachable'])
    await Promise.all(cuts.map((cut) => cut.heal()))
    await cluster.advance(10_000)
    t.same(kinds, ['unreachable', 'recovered'])
    await cluster.until(client.close())
  })

/** Starts a client that holds a lock and makes no calls. Its first renewal is due after 20 s. */
async function startHolder(lock: string) {
  const kinds: string[] = []
  const client = cluster.client({ ttlMs: 60_000, onTrouble: ({ kind }) => kinds.push(kind) })
  return { client, kinds, held: await cluster.until(client.acquire(lock)) }
}

const outages = {
  'the loss of quorum': () => cluster.nodes.map((node) => cluster.partition([node])),
  'its own disconnection': (client: LockClient) => [cluster.partition([client])],
}

for (const [outage, begin] of Object.entries(outages))
  t.test(`a holder that makes no calls reports ${outage}, and its end`, async (t) => {
    const { client, kinds, held } = await startHolder(outage)
    const cuts = begin(client)
    await cluster.advance(32_000)
    t.same(kinds, ['unreachable'])
    await Promise.all(cuts.map((cut) => cut.heal()))
    await cluster.advance(30_000)
    t.same(kinds, ['unreachable', 'recovered'])
    await cluster.until(held.release())
  })

t.test('a holder reports no outage if one node after another is cut off', async (t) => {
  const { kinds, held } = await startHolder('one at a time')
  await cluster.advance(19_900)
  for (const node of cluster.nodes) {
    const cut = cluster.partition([node])
    await cluster.advance(15_000)
    await cut.heal()
    await cluster.advance(5000)
  }
  t.same(kinds, [])
  await cluster.until(held.release())
})
