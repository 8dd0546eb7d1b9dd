// A script that runs the releases to write the recordings that are missing, or whose scenarios have changed. Its arguments
// limit it to these versions. To write a recording again, delete it first.
import { mkdirSync } from 'node:fs'
import t from 'tap'
import { play } from './behavior/play.ts'
import { isRecorded, scenarios, stepsOf, writeRecording } from './behavior/recordings.ts'
import { recordingOf, releaseOf, releases } from './builds.ts'
import { hasRecordedData, recordData } from './data.ts'

const versions = process.argv.slice(2)
t.setTimeout(0)

for (const release of versions.length > 0 ? versions.map(releaseOf) : releases) {
  mkdirSync(recordingOf(release, ''), { recursive: true })
  if (!hasRecordedData(release)) t.test(`data of ${release.version}`, { timeout: 0 }, (t) => recordData(t, release))
  for (const scenario of scenarios.filter((name) => !isRecorded(name, release)))
    t.test(`${scenario}.txt on ${release.version}`, { timeout: 0 }, async (t) => {
      writeRecording(scenario, release, await play(t, release, stepsOf(scenario, release)))
    })
}
t.pass('the recordings are up to date')
