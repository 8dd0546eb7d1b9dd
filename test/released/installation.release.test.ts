// Removes the files of running processes, and installs the current build under the releases that load files late.
import { rmSync } from 'node:fs'
import t from 'tap'
import { current, isAtLeast, releases } from './builds.ts'
import { install, testRunningProcesses } from './installation.ts'

t.test('running processes are not affected when their files and the working directory are removed', (t) => {
  const change = (directory: string): void => rmSync(directory, { recursive: true })
  return testRunningProcesses(t, { build: current, isWorkingDirectory: true, change })
})

for (const build of releases.filter((release) => isAtLeast(release, '0.7.0')))
  t.test(`running processes of ${build.version} keep working when the current build is installed`, (t) =>
    testRunningProcesses(t, { build, change: (directory) => install(current, directory) }),
  )
