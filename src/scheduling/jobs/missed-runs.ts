// Describes missed runs in the same words for every client.
import { describePause } from '../../base/pause-text.ts'
import type { MissedRuns } from './decision.ts'

const missedTexts: Readonly<Record<MissedRuns['reason'], readonly [what: string, why: string]>> = {
  late: ['missed', 'no process completed the work in time'],
  unknown: ['may have missed', 'the job could not be read from the cluster'],
  stopped: ['may have missed', 'the scheduler stopped before the run could start'],
  early: ['missed', 'the work was done long before it was due; check the clocks of the schedulers and the nodes'],
}

export function describeMissed(job: string, { reason, runs, isAbridged, pause }: MissedRuns): string {
  const [what, why] = pause === undefined ? missedTexts[reason] : ['skipped', `it is ${describePause(pause)}`]
  const count = `${isAbridged ? 'more than ' : ''}${runs.length}`
  const which = runs.length === 1 ? `run ${runs[0]}` : `${count} runs from ${runs[0]} to ${runs.at(-1)}`
  return `job ${job} ${what} ${which}: ${why}`
}
