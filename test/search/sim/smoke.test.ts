// A quick test of the simulator: it runs the first seeds once each, and in CI only the start of one.
// seeds.release.test.ts continues from there.
import t from 'tap'
import { createRandom } from '../../support/random.ts'
import { runSeed } from './runner/run.ts'
import { drawScenario } from './scenario/scenario.ts'
import { faultKinds } from './scenario/fault-kinds.ts'
import type { Scenario } from './scenario/parameters.ts'
import { runCount } from '../../support/run-count.ts'

t.setTimeout(120_000)

t.test('the first seeds violate no guarantee', async (t) => {
  // A violation throws an error that includes the command to replay it.
  const isShort = runCount(3) < 3
  const runs = isShort ? [runSeed(1, { change: { faultsMs: 10_000 } })] : [1, 2, 3].map((seed) => runSeed(seed))
  t.ok(
    runs.some(({ grants, faults, leaderChanges }) => grants > 0 && faults > 0 && leaderChanges > 1),
    'locks were granted in a world with faults and a failover',
  )
})

t.test('seeds draw every kind of fault and scenario often enough', async (t) => {
  const scenarios = Array.from({ length: 1000 }, (_, seed) => drawScenario(createRandom(seed).fork('scenario')))
  const share = (is: (scenario: Scenario) => boolean) => scenarios.filter(is).length / scenarios.length
  for (const kind of faultKinds) t.ok(share(({ faults }) => faults.includes(kind)) > 0.02, kind)
  t.ok(share(({ faults }) => faults.length <= 2) > 0.2, 'one or two kinds of faults')
  t.ok(share(({ bootstrapWipes }) => bootstrapWipes > 0) > 0.01, 'empty disks while the cluster is founded')
  t.ok(share(({ restores }) => restores > 0) > 0.1, 'clusters that are founded from backups')
  t.ok(share(({ bootstrapCrashes }) => bootstrapCrashes > 0) > 0.05, 'crashes while the cluster is founded')
  t.ok(share(({ members }) => members === 5) > 0.2, 'five members')
  t.ok(
    share(({ compaction }) => compaction.entries <= 8 && compaction.tailBytes === 0) > 0.1,
    'snapshots after a short absence',
  )
  t.ok(share(({ clocks }) => clocks === 'wild') > 0.1, 'wild clocks')
  t.ok(share(({ network }) => network.loss > 0) > 0.05, 'lost frames')
  t.ok(share(({ network }) => network.backoff) > 0.3, 'links that stay silent for a while after a cut')
  t.ok(share(({ stallChance }) => stallChance > 0) > 0.1, 'stalls')
  t.ok(share(({ faultsMs }) => faultsMs > 90_000) > 0.02, 'long enough to outlast remembered requests')
})
