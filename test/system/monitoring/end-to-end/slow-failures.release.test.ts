// The failures that take too long for alerts.lease.release.test.ts: they need a minute of real time, several elections or
// thousands of requests. The tests share one cluster, and run in order.
import t from 'tap'
import type { ClusterNode } from '../../../support/processes/process-cluster.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { Deployment, expectAlerts, instanceOf } from './deployment.ts'
import { releaseOnAbort } from '../../../support/client/release-on-abort.ts'

t.setTimeout(1_800_000)

const { deployment, prometheus } = await Deployment.start(t)
const [, , n3] = deployment.nodes as [ClusterNode, ClusterNode, ClusterNode]
await prometheus.shortenDelays()

t.test('a job whose only scheduler has crashed becomes overdue', async (t) => {
  const replica = await deployment.startReplica(0)
  await until('the job has run', async () => replica.out.includes('run\n'))
  await expectAlerts(t, prometheus, { HoldfastJobOverdue: {} }, async () => {
    replica.signal('SIGKILL')
    // A job is overdue only after a minute, which is also the limit of one wait.
    const [node] = await deployment.byRole()
    const { schedule } = await deployment.call(node, '/v1/jobs/billing%2Finvoices')
    const isLate = async () => Date.now() - Date.parse(schedule.dueAt) > 30_000
    await until('the job is late', isLate, 1000)
  })
})

t.test('a leader that keeps changing raises an alert', (t) =>
  expectAlerts(t, prometheus, { HoldfastLeaderChanges: {} }, () =>
    until(
      'enough changes have been scraped',
      async () => {
        const [follower] = await deployment.byRole()
        await deployment.call(follower, '/v1/cluster/transfer', { to: follower.id })
        return (await prometheus.query('ALERTS{alertname="HoldfastLeaderChanges"}')).length > 0
      },
      1000,
    ),
  ),
)

t.test('many pauses raise the alert for limits', (t) =>
  expectAlerts(t, prometheus, { HoldfastNearLimit: { limit: 'pauses' } }, async () => {
    for (let count = 0; count < 205; count++) await deployment.call(n3, '/v1/pauses', { scope: `unused/${count}` })
  }),
)

t.test('a full disk and a full lock table raise alerts', async (t) => {
  await using client = deployment.client()
  const alerts = {
    HoldfastDiskLow: { instance: instanceOf(n3) },
    HoldfastNotReady: { instance: instanceOf(n3) },
    HoldfastMemoryNearLimit: {},
    HoldfastTenantNearQuota: { resource: 'memory' },
  }
  await expectAlerts(t, prometheus, alerts, async () => {
    await deployment.restart(n3, { 'disk-low-bytes': String(1024 ** 5), 'memory-bytes': String(4 * 1024 ** 2) })
    await until(
      'the limit applies',
      async () => (await prometheus.query('0 < holdfast_memory_limit_bytes < 5e6')).length > 1,
    )
    const metadata = { padding: 'x'.repeat(4000) }
    const leak = async (): Promise<void> => {
      for (let count = 0; count < 1000; count++)
        releaseOnAbort(await client.acquire(`billing/leak/${count}`, { metadata }))
    }
    await t.rejects(leak(), { code: 'quota_exceeded' })
  })
})

t.test('a node that is down falls behind, and too many runs fill the history', async (t) => {
  await using client = deployment.client()
  const alerts = { HoldfastMemberBehind: { peer: 'n3' }, HoldfastRunHistoryFull: {} }
  await expectAlerts(t, prometheus, alerts, async () => {
    await n3.kill()
    // The history holds about 2,550 runs. The deduplication records of many more would use up the quota on a fast machine.
    for (let run = 0; run < 3000; run++) await client.once('billing/migrate', `schema-${run}`, () => {})
    // Each run took two log entries. Proclamations add the rest of 10,000, and leave no such records.
    await client.withLock('billing/progress', async ({ lock }) => {
      for (let step = 0; step < 4200; step++) await lock.proclaim({ step })
    })
  })
})

t.test('a restored cluster that withholds its locks raises an alert', (t) =>
  expectAlerts(t, prometheus, { HoldfastInQuarantine: {} }, () =>
    deployment.restore({ 'restore-quarantine-ms': '86400000' }),
  ),
)
