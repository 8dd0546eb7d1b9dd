// Removes the files of running processes, and installs the current build under those of the latest release.
import { rmSync } from 'node:fs'
import t from 'tap'
import { current, latestRelease } from '../../support/releases/builds.ts'
import { install, testRunningProcesses } from '../../support/releases/installation.ts'

t.test('running processes are not affected when their files and the working directory are removed', (t) => {
  const change = (directory: string): void => rmSync(directory, { recursive: true })
  return testRunningProcesses(t, { build: current, isWorkingDirectory: true, change })
})

t.test(`running processes of ${latestRelease.version} keep working when the current build is installed`, (t) =>
  testRunningProcesses(t, { build: latestRelease, change: (directory) => install(current, directory) }),
)
