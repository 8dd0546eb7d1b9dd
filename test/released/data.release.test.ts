// The current build reads the recorded data of the releases that data.process.test.ts leaves out.
import t from 'tap'
import { olderReleases } from './builds.ts'
import { testDataOf } from './data.ts'

for (const release of olderReleases.slice(1)) testDataOf(t, release)
