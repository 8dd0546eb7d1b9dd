import t from 'tap'
import { latestRelease } from '../../support/releases/builds.ts'
import { testUpgradeFrom } from './upgrade.ts'

t.test(`a cluster of ${latestRelease.version}`, (t) => testUpgradeFrom(t, latestRelease))
