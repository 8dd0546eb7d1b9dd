// The schedulers and partition workers of earlier releases know no pauses. They see a busy lock, and must continue
// after the resume.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import type { PartitionWork } from '../../src/client/index.ts'
import { TestCluster } from '../../src/testing/index.ts'
import { call } from '../support/processes/http-client.ts'
import { until } from '../support/processes/process-cluster.ts'
import { importClient, isAtLeast, releases } from './builds.ts'
import type { Build } from './builds.ts'

t.setTimeout(300_000)

async function clusterFor(t: Test, build: Build) {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const { endpoints } = cluster
  const { LockClient } = await importClient(build)
  const connect = () => {
    const client = new LockClient({ endpoints, ttlMs: 300_000, onTrouble: () => {} })
    t.teardown(() => client.close())
    return client
  }
  const get = async (path: string) => (await call(endpoints[0] + path, { method: 'GET' })).body
  return { operator: cluster.client(), connect, get }
}

for (const release of releases.filter((build) => isAtLeast(build, '0.5.0'))) {
  t.test(`a client of ${release.version} sees no prefix in an exact pause, and cannot shorten a freeze`, async (t) => {
    const { operator, connect } = await clusterFor(t, release)
    const client = connect()
    await operator.pause('cache/*', { exact: true })
    t.match(await client.listPauses(), [{ scope: /[^*/]$/ }])
    await operator.pause('deploy/')
    t.match(await client.pause('deploy/*', { durationMs: 1000 }), { scope: 'deploy/', endsAt: null })
  })
}

for (const release of releases.filter((build) => isAtLeast(build, '0.4.0'))) {
  t.test(`schedulers of ${release.version} report the runs of a pause, and execute none of them later`, async (t) => {
    const { operator, connect, get } = await clusterFor(t, release)
    const begun = [] as string[]
    const missed = new Set<string>()
    const onError = (error: unknown) => Object(error).details?.runs?.forEach((run: string) => missed.add(run))
    for (const _ of [1, 2]) connect().schedule('sync', '*/2 * * * * *', ({ run }) => begun.push(run.name), { onError })
    await until('a run has begun', async () => begun.length > 0)
    await operator.pause('sync', { waitMs: Infinity })
    begun.length = 0
    missed.clear()
    await until('three runs are reported', async () => missed.size >= 3)
    t.match(await get('/v1/jobs/sync'), { pause: { scope: 'sync' }, schedule: { overdue: false } })
    t.same(begun, [])
    const skipped = [...missed]
    await operator.resume('sync')
    await until('two runs have begun', async () => begun.length >= 2)
    t.same(
      begun.filter((run) => skipped.includes(run)),
      [],
    )
  })

  t.test(`workers of ${release.version} continue after the pause of a partition, and of their group`, async (t) => {
    const { operator, connect, get } = await clusterFor(t, release)
    const started: unknown[] = []
    const work: PartitionWork = ({ partition, signal }) => (started.push(partition), once(signal, 'abort'))
    const workers = [1, 2, 3].map(() => connect().partitions('orders', 6, work, { onError: () => {} }))
    const balanced = () =>
      until('all shares are even', async () => workers.every((each) => each.partitions.length === 2))
    await balanced()
    await operator.pause('orders/partitions/3', { revoke: true, waitMs: Infinity })
    started.length = 0
    await until('a worker waits', async () => (await operator.inspect('orders/partitions/3')).queueLength === 1)
    t.match(await get('/v1/partitions/orders'), { notRunning: 0, paused: 1 })
    await operator.resume('orders/partitions/3')
    await balanced()
    t.same(started, [3])

    await operator.pause('orders/', { revoke: true, waitMs: Infinity })
    t.match(await get('/v1/partitions/orders'), { workerCount: 0, notRunning: 0, paused: 6 })
    await operator.resume('orders/')
    await t.resolves(balanced())
  })
}
