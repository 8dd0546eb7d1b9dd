// Partition workers of the older releases beside those of the current build.
import t from 'tap'
import { isAtLeast, olderReleases } from './builds.ts'
import { testMixedGroup } from './partitions.ts'

for (const release of olderReleases) if (isAtLeast(release, '0.3.0')) testMixedGroup(t, release)
