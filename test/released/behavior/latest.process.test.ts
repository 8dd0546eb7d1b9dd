// Compares the behavior of the current build with that of the latest release.
import t from 'tap'
import { releases } from '../builds.ts'
import { testBehaviorOf } from './compare.ts'
import { uncoveredNames } from './coverage.ts'

/** A plain request to this route fails. The clients in clients.ts use it for their multiplexed connections. */
const upgradeRoute = 'GET /v1/calls'

for (const release of releases.slice(-1))
  t.test(`every command and route behaves as in ${release.version}`, async (t) => {
    const { results } = await testBehaviorOf(t, release)
    t.same(await uncoveredNames(release, results), [upgradeRoute], 'the scenarios cover the release')
  })
