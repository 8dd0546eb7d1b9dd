// The lock table of the latest release beside that of the current build.
import t from 'tap'
import { latestRelease } from '../../support/releases/builds.ts'
import { testSameLockTable } from './lock-table.ts'

await testSameLockTable(t, latestRelease, 8)
