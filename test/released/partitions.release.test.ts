// Partition workers of each release beside those of the current build.
import t from 'tap'
import { isAtLeast, releases } from './builds.ts'
import { testMixedGroup } from './partitions.ts'

for (const release of releases) if (isAtLeast(release, '0.3.0')) testMixedGroup(t, release)
