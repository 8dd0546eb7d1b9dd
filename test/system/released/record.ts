// A script that runs the latest release to write its recordings that are missing, or whose scenarios have changed. To write
// a recording again, delete it first.
import { mkdirSync } from 'node:fs'
import t from 'tap'
import { hasRecordedGuards, recordGuards } from '../../integrations/stores/recordings.ts'
import { play } from './behavior/play.ts'
import { isRecorded, scenarios, stepsOf, writeRecording } from './behavior/recordings.ts'
import { latestRelease as release, recordingOf } from '../../support/releases/builds.ts'
import { hasRecordedData, recordData } from './data.ts'

t.setTimeout(0)

mkdirSync(recordingOf(release, ''), { recursive: true })
if (!hasRecordedData(release)) t.test(`data of ${release.version}`, { timeout: 0 }, (t) => recordData(t, release))
if (!hasRecordedGuards(release)) t.test(`guards of ${release.version}`, { timeout: 0 }, (t) => recordGuards(t, release))
for (const scenario of scenarios.filter((name) => !isRecorded(name)))
  t.test(`${scenario}.txt on ${release.version}`, { timeout: 0 }, async (t) => {
    writeRecording(scenario, await play(t, release, stepsOf(scenario)))
  })
t.pass('the recordings are up to date')
