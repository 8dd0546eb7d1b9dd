// Many more histories for the lock tables of the latest release and the current build.
import t from 'tap'
import { latestRelease } from '../../support/releases/builds.ts'
import { testSameLockTable } from './lock-table.ts'

await testSameLockTable(t, latestRelease, 400)
