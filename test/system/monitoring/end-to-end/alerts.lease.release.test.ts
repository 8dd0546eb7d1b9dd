// A healthy system raises no alert, and every failure raises its own. The tests share one cluster, one application and one
// Prometheus, and run in order. Failures that take long to produce are in slow-failures.release.test.ts.
//
// While the system is healthy, the alerts keep their real delays, because a busy machine can stretch a restart beyond any
// shortened one. The tests require instead that every pending alert clears by itself, so that none would ever fire.
import t from 'tap'
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import type { RunningProcess } from '../../../support/processes/command-line.ts'
import type { ClusterNode } from '../../../support/processes/process-cluster.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { Deployment, expectAlerts, instanceOf } from './deployment.ts'

t.setTimeout(900_000)

const { deployment, prometheus } = await Deployment.start(t)
const [n1, n2, n3] = deployment.nodes as [ClusterNode, ClusterNode, ClusterNode]
const replicas: RunningProcess[] = []
for (const number of [0, 1, 2]) replicas.push(await deployment.startReplica(number))
const on = (node: ClusterNode) => ({ instance: instanceOf(node) })

/** Waits until the application is in full swing and no alert is pending. Returns what was raised up to then. */
async function raisedUntilSettled() {
  const deadlocks: unknown[] = []
  const isBusy = async (): Promise<boolean> => {
    assert.ok(
      replicas.some(({ out }) => out.includes('run\n')),
      'the job has run',
    )
    const { locks } = await deployment.call(n1, '/v1/locks?only=contended')
    // The semaphore and the three elections have waiters that are old enough to be suspected of a deadlock.
    const waits = locks.map(({ lock, waitedMs }: Record<string, unknown>) => ({ lock, waitedMs }))
    assert.ok(waits.filter(({ waitedMs = 0 }) => waitedMs > 5000).length >= 4, JSON.stringify(waits))
    const { workerCount, notRunning } = await deployment.call(n1, '/v1/partitions/billing%2Foutbox')
    deadlocks.push(...(await deployment.call(n1, '/v1/deadlocks')).deadlocks)
    assert.deepEqual({ workerCount, notRunning }, { workerCount: 3, notRunning: 0 })
    return true
  }
  await until('the application is busy', isBusy, 1000)
  await until('no alert is pending', async () => (await prometheus.query('ALERTS')).length === 0, 500)
  return { deadlocks, alerts: await prometheus.query('count_over_time(ALERTS{alertstate="firing"}[1h])') }
}

t.test('healthy load raises nothing', async (t) => {
  t.same(await raisedUntilSettled(), { deadlocks: [], alerts: [] })
  t.match((await deployment.call(n1, '/v1/locks?only=elections')).locks, { length: 3 })
})

t.test('a rolling deployment of the application and of the nodes raises nothing', async (t) => {
  for (const [number, old] of replicas.entries()) {
    old.signal('SIGTERM')
    t.equal((await old.ended).code, 0)
    replicas[number] = await deployment.startReplica(number)
  }
  for (const node of await deployment.byRole()) await deployment.restart(node)
  t.same(await raisedUntilSettled(), { deadlocks: [], alerts: [] })
})

t.test('failing work raises alerts, although Prometheus may not read the locks of the application', async (t) => {
  await prometheus.shortenDelays()
  const alerts = { HoldfastJobFailed: {}, HoldfastJobOverdue: {}, HoldfastPartitionsNotRunning: {} }
  await expectAlerts(t, prometheus, alerts, async () => {
    for (const replica of replicas) replica.signal('SIGUSR2')
    // This is the last announcement of a scheduler that crashed an hour ago.
    const dueAt = new Date(Date.now() - 3_600_000).toISOString()
    await deployment.call(n1, '/v1/jobs/billing%2Freminders/schedule', { dueAt })
  })
})

t.test('pausing the failing work ends its alerts, and a pause that is not resumed raises one', async (t) => {
  const scopes = ['billing/invoices', 'billing/reminders', 'billing/outbox/partitions/0']
  await expectAlerts(t, prometheus, { HoldfastPauseForgotten: {} }, () =>
    deployment.run(`for scope in ${scopes.join(' ')}; do holdfast pause $scope; done`),
  )
  const hasEnded = async () => (await prometheus.query('ALERTS{alertname=~"Holdfast(Job|Partitions).*"}')).length === 0
  await t.resolves(until('the alerts have ended', hasEnded, 500))
})

t.test('slow disks raise alerts', async (t) => {
  await expectAlerts(t, prometheus, { HoldfastDiskSlow: on(n1), HoldfastCommitsSlow: {} }, () => {
    for (const node of deployment.nodes) deployment.setFaults(node, { writeMs: 300 })
  })
  for (const node of deployment.nodes) deployment.setFaults(node, {})
})

t.test('a host with a hung disk, no memory and too many connections raises alerts', async (t) => {
  const [follower] = await deployment.byRole()
  const alerts = {
    HoldfastDiskHangs: on(follower),
    HoldfastNodeSlow: { ...on(follower), cause: 'disk' },
    HoldfastMemoryLow: on(follower),
    HoldfastConnectionsNearLimit: on(follower),
  }
  await expectAlerts(t, prometheus, alerts, () => {
    deployment.setFaults(follower, { writeMs: 3_600_000, freeMemoryBytes: 0 })
    for (let count = 0; count < 110; count++) {
      const socket = connect(follower.place.httpPort, '127.0.0.1').on('error', () => {})
      t.teardown(() => socket.destroy())
    }
  })
  deployment.setFaults(follower, {})
})

t.test('the loss of all workers raises an alert, which names the group once Prometheus may read it', async (t) => {
  await expectAlerts(t, prometheus, { HoldfastGroupHasNoWorkers: { group: '' } }, () => {
    for (const replica of replicas) replica.signal('SIGTERM')
  })
  await expectAlerts(t, prometheus, { HoldfastGroupHasNoWorkers: { group: 'billing/outbox' } }, () =>
    deployment.run(`holdfast identity set prometheus --read '*'`),
  )
})

t.test('a wrong configuration, and keys and certificates that expire soon, raise alerts', (t) => {
  const alerts = {
    HoldfastConfigNotInForce: on(n3),
    HoldfastConfigDiffers: { setting: 'access_mode' },
    HoldfastKeyExpiring: {},
    HoldfastCertificateExpiring: on(n1),
    HoldfastCertificateExpiryImminent: on(n2),
  }
  return expectAlerts(t, prometheus, alerts, async () => {
    await deployment.restart(n2, { access: 'report' })
    writeFileSync(deployment.file('tls/n3.pem'), 'not a certificate')
    const commands = [
      'identity add intern --read billing/ --expires 2d',
      'tls cert n1 --days 10',
      'tls cert n2 --days 2',
    ]
    return Promise.all(commands.map((command) => deployment.run(`holdfast ${command}`)))
  })
})

t.test('the loss of one node, of the quorum and of all targets raises alerts', async (t) => {
  const oneDown = { HoldfastNodeDown: on(n3), HoldfastMemberDisconnected: { ...on(n1), peer: 'n3' } }
  await expectAlerts(t, prometheus, oneDown, () => n3.kill())
  await expectAlerts(t, prometheus, { HoldfastMajorityDown: {}, HoldfastNoLeader: on(n1) }, () => n2.kill())
  await expectAlerts(t, prometheus, { HoldfastNoNodes: {} }, () => prometheus.setTargets([]))
})
