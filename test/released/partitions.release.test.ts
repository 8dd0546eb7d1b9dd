// Partition workers of the latest release beside those of the current build.
import t from 'tap'
import { latestRelease } from './builds.ts'
import { testMixedGroup } from './partitions.ts'

testMixedGroup(t, latestRelease)
