// Runs scenarios on the current build, and checks that programs written for a release would notice no difference from
// that release's recording.
import type { Test } from 'tap'
import { current, latestRelease, releases } from '../builds.ts'
import { corrections } from './corrections.ts'
import { changesBetween } from './differences.ts'
import { play } from './play.ts'
import { readRecording, scenarios, stepsOf } from './recordings.ts'

/** These commands give a node two seconds or less to respond. They change nothing, so CI can leave them out. */
const hasDeadline = (step: string): boolean => /holdfast (status|top) |--timeout/.test(step)

/**
 * Tests one tier's share of the scenarios. CI has `locks` of the latest release. One run serves all releases with the same steps.
 */
export function testBehavior(t: Test, tier: 'long' | 'release'): void {
  const isCompared = (line: string): boolean => tier === 'release' || !hasDeadline(line)
  for (const scenario of scenarios) {
    const steps = releases.map((release) => stepsOf(scenario, release))
    const texts = steps.map((each) => each.join('\n'))
    for (const text of new Set(texts.filter(Boolean))) {
      const group = releases.filter((_, position) => texts[position] === text)
      const isInCi = group.includes(latestRelease) && scenario === 'locks'
      if (tier === 'long' ? !isInCi : isInCi && !hasDeadline(text)) continue
      t.test(`${scenario}.txt has the results of ${group.map(({ version }) => version).join(' and ')}`, async (t) => {
        const recorded = group.map((release) => [release.version, readRecording(scenario, release)] as const)
        const results = await play(t, current, steps[texts.indexOf(text)]?.filter(isCompared) ?? [])
        for (const [version, recording] of recorded) {
          const corrected = corrections.filter((each) => each.scenario === scenario && each.releases.includes(version))
          const expected = corrected.flatMap(({ changes }) => changes)
          t.same(
            changesBetween(recording, results).filter(isCompared).toSorted(),
            expected.filter(isCompared).toSorted(),
            `the only differences from ${version} are those in corrections.ts`,
          )
        }
      })
    }
  }
}
