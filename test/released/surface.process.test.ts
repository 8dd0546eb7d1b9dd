// The public names of the latest release still exist. That release has the names of all earlier ones.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { current, latestRelease, releases } from './builds.ts'
import { testNamesOf } from './names.ts'

t.test(`the names of ${latestRelease.version}`, (t) => testNamesOf(t, [latestRelease]))

t.test('every release has an upgrade test', async (t) => {
  for (const { version } of releases)
    t.ok(existsSync(join(current.directory, `test/released/upgrade-${version}.release.test.ts`)), version)
})
