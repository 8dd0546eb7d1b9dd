// The current build reads the recorded data of the first and the latest release. No release is compiled or started.
import t from 'tap'
import { latestRelease, releaseOf } from '../../support/releases/builds.ts'
import { testDataOf } from './data.ts'

for (const release of [releaseOf('0.1.0'), latestRelease]) testDataOf(t, release)
