// The public names of the latest release still exist, except for those in removed-names.ts.
import t from 'tap'
import { latestRelease } from '../../support/releases/builds.ts'
import { testNamesOf } from './names.ts'

t.test(`the names of ${latestRelease.version}`, (t) => testNamesOf(t, latestRelease))
