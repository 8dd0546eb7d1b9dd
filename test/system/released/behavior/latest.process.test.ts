// Compares the behavior of the current build with the recordings of the latest release.
import t from 'tap'
import { latestRelease } from '../../../support/releases/builds.ts'
import { testBehavior } from './compare.ts'
import { uncoveredNames } from './coverage.ts'

/** A plain request to this route fails. The clients in clients.ts use it for their multiplexed connections. */
const upgradeRoute = 'GET /v1/calls'

t.test(`the scenarios cover every command and route of ${latestRelease.version}`, async (t) => {
  t.same(await uncoveredNames(latestRelease), [upgradeRoute])
})

testBehavior(t, 'long')
