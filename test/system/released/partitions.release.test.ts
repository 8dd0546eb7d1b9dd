// Partition workers of the latest release beside those of the current build.
import t from 'tap'
import { latestRelease } from '../../support/releases/builds.ts'
import { testMixedGroup } from './partition-groups.ts'

testMixedGroup(t, latestRelease)
