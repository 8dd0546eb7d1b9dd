// Relates the recorded runs of a job to the periods of its schedule. A period lasts from one scheduled time to the next.
import { hash } from 'node:crypto'
import { isScheduledName } from '../../base/run-names.ts'
import type { RunInfo } from './history.ts'
import { lastDue } from './timetable.ts'
import type { Timetable } from './timetable.ts'

/** Eight years, the longest gap between two leap days. */
const lookBackMaxMs = 8 * 366 * 86_400_000

/** Returns the last scheduled time up to `now`, or null if there is none. */
export function latestTime(timetable: Timetable, now: number): number | null {
  for (let spanMs = 4000; ; spanMs *= 8) {
    const from = Math.max(0, now - spanMs)
    const first = timetable(from)
    if (first !== null && first <= now) return lastDue(timetable, { first, now })
    if (from === 0 || spanMs > lookBackMaxMs) return null
  }
}

/** Returns the last of `runs` that was scheduled before `planned`. It may have lasted for several periods. */
export function runBefore(planned: number, runs: readonly RunInfo[]): RunInfo | undefined {
  const earlier = runs.filter(({ name }) => isScheduledName(name) && Date.parse(name) < planned)
  return earlier.sort((a, b) => Date.parse(a.name) - Date.parse(b.name)).at(-1)
}

/**
 * Returns the delay of a run. It is a hash rather than a random number: with random delays the earliest process would
 * start the run, so the jitter would shrink as processes are added.
 */
export function jitterOf(
  timetable: Timetable,
  job: string,
  { planned, jitterMs }: { planned: number; jitterMs: number },
): number {
  if (jitterMs === 0) return 0
  const fraction = Number.parseInt(hash('sha256', `${job} ${planned}`, 'hex').slice(0, 8), 16) / 2 ** 32
  return Math.floor(fraction * Math.min(jitterMs, ((timetable(planned) ?? Infinity) - planned) / 2))
}
