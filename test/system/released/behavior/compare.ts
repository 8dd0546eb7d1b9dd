// Runs scenarios on the current build, and checks that programs written for the latest release would notice no difference
// from that release's recording.
import type { Test } from 'tap'
import { current, latestRelease } from '../../../support/releases/builds.ts'
import { corrections } from './corrections.ts'
import { changesBetween } from './differences.ts'
import { play } from './play.ts'
import { readRecording, scenarios, stepsOf } from './recordings.ts'

/** These commands give a node two seconds or less to respond. They change nothing, so CI can leave them out. */
const hasDeadline = (step: string): boolean => /holdfast (status|top) |--timeout/.test(step)

/** The release tier runs every scenario. CI runs only `locks`, without the steps that have a deadline. */
export function testBehavior(t: Test, tier: 'long' | 'release'): void {
  const isCompared = (line: string): boolean => tier === 'release' || !hasDeadline(line)
  for (const scenario of tier === 'release' ? scenarios : ['locks']) {
    t.test(`${scenario}.txt has the results of ${latestRelease.version}`, async (t) => {
      const recording = readRecording(scenario)
      const results = await play(t, current, stepsOf(scenario).filter(isCompared))
      const expected = corrections.filter((each) => each.scenario === scenario).flatMap(({ changes }) => changes)
      t.same(
        changesBetween(recording, results).filter(isCompared).toSorted(),
        expected.filter(isCompared).toSorted(),
        'the only differences are those in corrections.ts',
      )
    })
  }
}
