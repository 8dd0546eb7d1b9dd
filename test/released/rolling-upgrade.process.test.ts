// A rolling upgrade from the latest release, with real processes, TLS and access keys. upgrade.ts has the longer test,
// which the release tier runs for every release.
import t from 'tap'
import { stableLeader } from '../support/processes/process-cluster.ts'
import { current, latestRelease as release } from './builds.ts'
import { useCurrentClient, useReleasedClient } from './clients.ts'
import { underLoad } from './load.ts'
import { frequentCheckpoints, MixedCluster } from './mixed-cluster.ts'
import { storeRecords } from './records.ts'
import { missingNames, servedNames } from './surface.ts'

t.test(`a cluster of ${release.version}`, async (t) => {
  const flags = { ...frequentCheckpoints, ...stableLeader }
  const cluster = await MixedCluster.start(t, release, { flags, ttlMs: 30_000 })
  const first = cluster.member(0)
  await t.test('serves the current client', (t) => useCurrentClient(t, cluster, release))
  const releasedNames = await servedNames(cluster)
  const records = await storeRecords(cluster, release, 'released')

  await t.test('is upgraded node by node while locks are held, and a node can be rolled back', (t) =>
    underLoad(t, { cluster, release }, async (progress) => {
      await cluster.roll(current, progress)
      await first.checkpoint()
      await first.switchTo(release)
      await records.check(t, first)
      await first.switchTo(current)
      await progress()
    }),
  )
  await t.test('keeps its records, routes, fields and metrics', async (t) => {
    await records.check(t, cluster.member(1))
    t.ok(releasedNames.includes('label holdfast_peer_connected peer'))
    t.same(missingNames(releasedNames, await servedNames(cluster)), [])
  })
  await t.test('serves the client of the release', async (t) => {
    await first.post('/v1/cluster/finalize-upgrade')
    await cluster.reachesVersion(current.clusterVersion)
    await useReleasedClient(t, cluster, release)
  })
})
