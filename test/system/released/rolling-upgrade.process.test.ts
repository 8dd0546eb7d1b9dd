// A rolling upgrade from the latest release, with real processes. upgrade.ts has the longer test with TLS and access keys,
// which the release tier runs.
import t from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { stableLeader } from '../../support/processes/process-cluster.ts'
import { current, latestRelease as release } from '../../support/releases/builds.ts'
import { underLoad } from './load.ts'
import { frequentCheckpoints, MixedCluster } from '../../support/releases/mixed-cluster.ts'
import { storeRecords } from './records.ts'
import { lostServedNames, servedNames } from './surface.ts'

t.test(`a cluster of ${release.version}`, async (t) => {
  const flags = { ...frequentCheckpoints, ...stableLeader }
  const cluster = await MixedCluster.start(t, release, { flags, ttlMs: 30_000, isSecure: false })
  const first = cluster.member(0)
  const releasedNames = await servedNames(cluster)
  const records = await storeRecords(cluster, release, 'released')

  await t.test('is upgraded node by node while locks are held, and a node can be rolled back after a crash', (t) =>
    underLoad(t, { cluster, release }, async (progress) => {
      await cluster.roll(current, progress)
      await first.checkpoint()
      await first.node.kill()
      first.start(release)
      await first.ready()
      await records.check(t, first)
      await first.switchTo(current)
      await progress()
    }),
  )
  await t.test('keeps its records, routes, fields and metrics', async (t) => {
    await records.check(t, cluster.member(1))
    t.ok(releasedNames.includes('label holdfast_peer_connected peer'))
    t.same(await lostServedNames(cluster, releasedNames), [])
  })
  if (release.clusterVersion === current.clusterVersion) return
  await t.test(
    'is finalized, after which the release rejects the data of a crashed node and changes nothing',
    async (t) => {
      await cluster.finalize()
      await first.checkpoint()
      await first.node.kill()
      first.start(release)
      t.equal(await first.node.exited(), exitCodes.newer_format.code)
      t.match(first.node.log, /written by a later version of Holdfast.*Nothing was changed/)
      first.start(current)
      await first.ready()
      await records.check(t, first)
    },
  )
})
