// A rolling upgrade from the latest release, with real processes. upgrade.ts has the longer test with TLS and access keys,
// which the release tier runs for every release.
import t from 'tap'
import { stableLeader } from '../support/processes/process-cluster.ts'
import { current, latestRelease as release } from './builds.ts'
import { underLoad } from './load.ts'
import { frequentCheckpoints, MixedCluster } from './mixed-cluster.ts'
import { storeRecords } from './records.ts'
import { missingNames, servedNames } from './surface.ts'

t.test(`a cluster of ${release.version}`, async (t) => {
  const flags = { ...frequentCheckpoints, ...stableLeader }
  const cluster = await MixedCluster.start(t, release, { flags, ttlMs: 30_000, isSecure: false })
  const first = cluster.member(0)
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
})
