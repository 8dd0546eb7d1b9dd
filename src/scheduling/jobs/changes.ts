// Relates a scheduler's times to those of the schedule that its job had before.
//
// Two times of different schedules are *the same run* if they are less than half of the shorter period apart. A move
// from 02:00 to 02:30 therefore does not repeat the day, and a move from 02:30 to 02:00 does not lose it. Yesterday's
// daily run is not this week's weekly run. When in doubt, the times are different runs, because execution is at least once.
import { isScheduledName } from '../../base/run-names.ts'
import { isSameExpression } from '../../base/schedule-expression.ts'
import type { ScheduleExpression } from '../../base/schedule-expression.ts'
import { localTimeIn } from './cron.ts'
import { announcedAt } from './history.ts'
import type { History } from './history.ts'
import { isInterval } from './interval.ts'
import { latestTime } from './periods.ts'
import type { Plan } from './plan.ts'
import type { Timetable } from './timetable.ts'

/**
 * Returns the scheduled time of the run that stands for the period starting at `planned`. That is `planned` itself,
 * unless a run of another schedule stands in for it.
 */
export function runTimeFor(plan: Plan, history: History, planned: number): number {
  const { timetable, startedAt } = plan
  // Only the periods around a start can overlap with a period of an earlier schedule.
  if (planned > (timetable(startedAt) ?? Infinity)) return planned
  const times = recordedTimes(history)
  if (times.length === 0 || times.includes(planned)) return planned
  const previous = latestTime(timetable, planned - 1)
  if (previous === null) return planned
  // The upper bound keeps a run from a clock that was far ahead from blocking the job (H52).
  const next = timetable(planned) ?? planned
  const before = times.findLast((time) => previous < time && time < planned)
  const after = times.filter((time) => planned < time && time < next)
  // A period that began before the start was served by the old schedule, if that has had any run in it.
  const standIn =
    (planned <= startedAt ? after.at(-1) : undefined) ??
    [before, after[0]].find((other) => other !== undefined && isSameRun(plan, history, { planned, other }))
  if (standIn === undefined) return planned
  return areSideBySide(plan, history, { previous, other: standIn }) ? planned : standIn
}

/**
 * Returns the announced time, if the run that another schedule has yet to begin then is the same run as `planned`,
 * which is earlier. A deployment between the two times would otherwise leave the run to neither schedule.
 */
export function movedFrom(plan: Plan, history: History, planned: number): number | null {
  const dueAt = announcedAt(history)
  const lastRun = recordedTimes(history).at(-1)
  if (dueAt === null || dueAt <= plan.startOf(planned) || lastRun === undefined || lastRun >= planned) return null
  return isSameRun(plan, history, { planned, other: dueAt }) ? dueAt : null
}

/** Whether this schedule could have announced the job's due time, perhaps with another jitter. */
export function isOwnDueTime({ timetable, startOf, expression }: Plan, history: History): boolean {
  const dueAt = announcedAt(history)
  if (dueAt === null) return true
  if (expression !== null && isSameExpression(expression, history.schedule?.expression ?? null)) return true
  const planned = latestTime(timetable, dueAt)
  return planned !== null && (planned === dueAt || startOf(planned) === dueAt)
}

/** Whether the job's due time was announced with an expression other than this scheduler's. */
export function hasOtherExpression({ expression }: Plan, { schedule }: History): boolean {
  const stored = schedule?.expression ?? null
  return stored !== null && !isSameExpression(stored, expression)
}

/** Returns the time that follows a run of another schedule, or null if that schedule is unknown or has ended. */
export function nextTimeOfOther(plan: Plan, history: History, run: number): number | null {
  return otherTimetableWith(plan, history, run)?.(run) ?? null
}

/** The stored expressions that are not this scheduler's, the latest first. */
function otherExpressions(plan: Plan, { schedule }: History): readonly ScheduleExpression[] {
  const stored = [schedule?.expression ?? null, schedule?.previousExpression ?? null].filter((each) => each !== null)
  return stored.filter((each) => !isSameExpression(each, plan.expression))
}

function isSameRun(plan: Plan, history: History, { planned, other }: { planned: number; other: number }): boolean {
  const distanceMs = Math.abs(planned - other)
  if (distanceMs >= periodAround(plan.timetable, planned) / 2) return false
  const timetable = otherTimetableWith(plan, history, other)
  const periodMs = timetable === null ? observedPeriodAround(history, other) : periodAround(timetable, other)
  return periodMs !== null && distanceMs < periodMs / 2
}

/**
 * Whether each schedule had its own run in the period before, so that neither is replacing the other. If the other
 * schedule is unknown, a run at this schedule's previous time is enough: `other` may then be a manual run.
 */
function areSideBySide(
  plan: Plan,
  history: History,
  { previous, other }: { previous: number; other: number },
): boolean {
  const times = recordedTimes(history)
  if (!times.includes(previous)) return false
  const timetable = otherTimetableWith(plan, history, other)
  if (timetable === null) return true
  const otherPrevious = latestTime(timetable, other - 1)
  const isShared = hasTime(timetable, previous)
  return !isShared && otherPrevious !== null && times.includes(otherPrevious)
}

/** Returns the timetable of a stored expression that has this time. */
function otherTimetableWith(plan: Plan, history: History, time: number): Timetable | null {
  for (const expression of otherExpressions(plan, history)) {
    const timetable = plan.parse(expression)
    if (timetable !== null && mayHaveTime(plan, expression, time) && hasTime(timetable, time)) return timetable
  }
  return null
}

/**
 * Any client can store an expression. If daylight saving time skips all its times, the search for one takes minutes.
 * UTC skips none, so this check is quick.
 */
function mayHaveTime(plan: Plan, { cron, timeZone }: ScheduleExpression, time: number): boolean {
  // An interval has no local times.
  if (isInterval(cron)) return true
  const inUtc = plan.parse({ cron, timeZone: 'UTC' })
  return inUtc !== null && hasTime(inUtc, localTimeIn(timeZone, time))
}

function hasTime(timetable: Timetable, time: number): boolean {
  return timetable(time - 1) === time
}

/** The shorter of the gaps on both sides of a time, so that the Friday run of a weekday job has the period of a day. */
function periodAround(timetable: Timetable, time: number): number {
  const previous = latestTime(timetable, time - 1) ?? -Infinity
  const next = timetable(time) ?? Infinity
  return Math.min(time - previous, next - time)
}

/**
 * Estimates the period of an unknown schedule from the recorded runs and the announced time. A new scheduler replaces
 * that time, but all later estimates lead to its result. If it announces its first run, the estimate is at most the
 * distance to that run, which is too short for a substitution. If it announces its second, the estimate is long enough.
 */
function observedPeriodAround(history: History, time: number): number | null {
  const neighbors = recordedTimes(history).filter((each) => each !== time)
  const dueAt = announcedAt(history)
  if (dueAt !== null && dueAt > time) neighbors.push(dueAt)
  return neighbors.length === 0 ? null : Math.min(...neighbors.map((each) => Math.abs(each - time)))
}

/** The scheduled times of the recorded runs, oldest first. */
function recordedTimes({ runs }: History): readonly number[] {
  const scheduled = runs.filter(({ name }) => isScheduledName(name))
  // A name can have the form of a time without being one.
  const times = scheduled.map(({ name }) => Date.parse(name)).filter((time) => !Number.isNaN(time))
  return times.sort((a, b) => a - b)
}
