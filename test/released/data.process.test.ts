// The current build reads the recorded data of every release. No release is compiled or started.
import t from 'tap'
import { releases } from './builds.ts'
import { testDataOf } from './data.ts'

for (const release of releases)
  t.test(`the data directory of ${release.version} opens, and its backup is restored`, (t) => testDataOf(t, release))
