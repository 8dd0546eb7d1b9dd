// Lists the runs that became due while a scheduler was not watching. A clock may jump by years, so a list can be abridged.
//
// A report must still have the true first and last run. A list therefore omits a run only between two others that get the
// same report, and never a recorded or requested run.
import { isScheduledName } from '../../base/run-names.ts'
import type { History } from './history.ts'
import { latestTime } from './periods.ts'
import type { Plan } from './plan.ts'
import { runNameOf } from './timetable.ts'

/** The most runs without a record that are named for one part of a gap. */
export const runsNamedMax = 10_000

/** The time after `after` and up to `until`, in which runs may have been missed. */
export interface Gap {
  readonly after: number
  readonly until: number
}

export interface ListedRun {
  readonly name: string
  /** Whether the list omits runs before this one. */
  readonly followsOmission: boolean
}

/** Lists the runs in no particular order. It never omits the `current` runs, which the scheduler may still execute or watch. */
export function runsIn(
  plan: Plan,
  gap: Gap,
  { history, current }: { readonly history: History; readonly current: readonly string[] },
): readonly ListedRun[] {
  return partsOf(plan, history, gap).flatMap((part) => {
    const names = [...current, ...history.runs.map(({ name }) => name), ...(history.schedule?.requested ?? [])]
    return listPart(plan, part, names.filter(isScheduledName).map(Date.parse))
  })
}

/** Divides a gap into the parts that are reported separately: before a pause, and during it. */
export function partsOf(plan: Plan, history: History, gap: Gap): readonly Gap[] {
  if (gap.after >= gap.until) return []
  const after = Math.max(gap.after, knownFrom(history) - 1)
  const boundary = pausedFrom(plan, history) - 1
  return [
    { after, until: Math.min(boundary, gap.until) },
    { after: Math.max(after, boundary), until: gap.until },
  ].filter((part) => part.after < part.until)
}

/** Where a partial history begins. The schedulers that executed so many runs have also accounted for the earlier ones. */
export function knownFrom({ runs, isPartial }: History): number {
  const times = runs.filter(({ name }) => isScheduledName(name)).map(({ name }) => Date.parse(name))
  return isPartial && times.length > 0 ? Math.min(...times) : -Infinity
}

/** The start of the first period that the job's pause overlaps. */
export function pausedFrom({ timetable }: Plan, { pause }: History): number {
  if (pause === undefined) return Infinity
  return latestTime(timetable, Date.parse(pause.pausedAt)) ?? -Infinity
}

/** The `required` times are never omitted, and do not count toward the limit. */
function listPart(
  { timetable, namedMax = runsNamedMax }: Plan,
  { after, until }: Gap,
  required: readonly number[],
): readonly ListedRun[] {
  const requiredRuns: ListedRun[] = []
  const otherRuns: ListedRun[] = []
  let omittedUntil: number | null = null
  let position = after
  while (position < until) {
    const time = timetable(position)
    if (time === null || time > until) break
    position = time
    const run = { name: runNameOf(time), followsOmission: false }
    if (required.includes(time)) requiredRuns.push(run)
    else if (otherRuns.length < namedMax) otherRuns.push(run)
    else {
      const nextRequired = Math.min(...required.filter((each) => each > time))
      omittedUntil = Math.min(nextRequired - 1, until)
      position = omittedUntil
    }
  }
  if (omittedUntil === null) return [...requiredRuns, ...otherRuns]
  const last = { name: runNameOf(latestTime(timetable, omittedUntil) ?? omittedUntil), followsOmission: true }
  return [...requiredRuns, ...otherRuns.with(-1, last)]
}
