// The current build reads the recorded data of the releases that data.process.test.ts leaves out.
import t from 'tap'
import { releases } from '../../support/releases/builds.ts'
import { testDataOf } from './data.ts'

for (const release of releases.slice(1, -1)) testDataOf(t, release)
