// Tests that `recovered` follows `unreachable`, even if no call completes after the outage.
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
