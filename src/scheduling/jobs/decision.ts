// Decides what a scheduler does next. `decide` is a pure function of the job's history and the time, and the
// scheduler carries out its decisions. The Node.js client calls it itself, and nodes call it for all other clients.
//
// A scheduler accounts for every run that becomes due while it is up. The run stays *open* until the scheduler has seen
// it done or has reported it. It is requested only during its period, so outages and slow work cause no backlog.
//
// A deployment or a crash replaces the processes that had a run open. With its first read, a scheduler therefore also
// inherits what they may have left: the unfinished runs, and the runs that the cluster expected but never saw begin.
//
// During a pause, a scheduler waits for each run as it does behind slow work, so a resume starts only the latest.
import type { Pause } from '../../base/pause-text.ts'
import { isScheduledName, isSchedulerName } from '../../base/run-names.ts'
import type { History, RunInfo } from './history.ts'
import { latestTime, runBefore, runTimeFor } from './periods.ts'
import { runNameOf } from './timetable.ts'
import type { Timetable } from './timetable.ts'

/** The default catch-up of a job in regular operation. It covers the clock skew between an old and a new process. */
const handoverMs = 30_000
/** A run that began this long before its scheduled time was executed by a host with a wrong clock. */
const earlyMs = 5 * 60_000
/** How often the job is read, to find a run that an operator requested or that another process left unfinished. */
export const jobCheckMs = 10_000
/** The most runs that one report names. A clock may jump by years. */
export const runsNamedMax = 10_000

/** The settings of one scheduler. Times are Unix time in milliseconds on its own clock. */
export interface Plan {
  readonly timetable: Timetable
  /** Adds the jitter to a scheduled time. */
  readonly startOf: (planned: number) => number
  readonly startedAt: number
  readonly catchUpMs: number | undefined
  readonly startDeadlineMs: number
  /** The most runs that are named for one gap. Default: `runsNamedMax`. */
  readonly namedMax?: number
}

/** What a scheduler remembers between decisions. */
export interface Progress {
  /** Each run that is scheduled up to this time is open, done or reported, or was due before the scheduler started. */
  readonly checkedUntil: number
  /** The names of the runs that are not yet known to be done, and have not been reported. */
  readonly open: readonly string[]
  /** The tokens of the last attempts at the runs that were most recently reported as given up. */
  readonly givenUp: readonly number[]
  readonly hasInherited: boolean
}

export interface Observation {
  readonly now: number
  /** `unavailable` during an outage, and `denied` if this client may not read the job. */
  readonly history: History | 'unavailable' | 'denied'
  /** Whether this is the scheduler's last decision. */
  readonly isStopping: boolean
}

export interface MissedRuns {
  /** `late`: not done in time; `unknown`: no history; `stopped`: left to no scheduler; `early`: used up in advance. */
  readonly reason: 'late' | 'unknown' | 'stopped' | 'early'
  /** Oldest first. If `isAbridged`, the runs before the last are not all named. */
  readonly runs: readonly string[]
  readonly isAbridged: boolean
  /** The pause during which late runs were skipped. */
  readonly pause?: Pause
}

export interface Decision {
  readonly progress: Progress
  readonly missed: readonly MissedRuns[]
  /** The run to request now, and when to stop waiting for it. */
  readonly request: { readonly run: string; readonly until: number } | null
  /** When the cluster should expect a run to begin, if it must be told. Null means never again. */
  readonly announce?: number | null
  /** When the time alone changes the decision; Infinity if it never does. */
  readonly wakeAt: number
}

/** The time after `after` and up to `until`, in which runs may have been missed. */
export interface Gap {
  readonly after: number
  readonly until: number
}

/** The time from the latest scheduled time to the next. */
interface Period {
  readonly planned: number
  readonly start: number
  /** The run that stands for the period. It has another time in its name only after a change of the schedule. */
  readonly run: string
}

/** Names of runs, of which only the first and the last may be listed. */
type RunList = Pick<MissedRuns, 'runs' | 'isAbridged'>

const noHistory: History = { runs: [], isPartial: false }

export function initialProgress({ timetable, startOf, startedAt, catchUpMs = 0 }: Plan): Progress {
  // Even without a catch-up, a run is still ahead if its scheduled time has passed but its jitter has not.
  const latest = latestTime(timetable, startedAt)
  const open = latest !== null && startOf(latest) > startedAt - catchUpMs ? [runNameOf(latest)] : []
  return { checkedUntil: startedAt, open, givenUp: [], hasInherited: false }
}

/** Notes that a request found its run done, or given up after the attempt with this token, which was then reported. */
export function closeRun(progress: Progress, run: string, givenUpToken?: number): Progress {
  const givenUp = givenUpToken === undefined ? progress.givenUp : [...progress.givenUp.slice(-15), givenUpToken]
  return { ...progress, open: progress.open.filter((name) => name !== run), givenUp }
}

export function decide(plan: Plan, before: Progress, observation: Observation): Decision {
  const { now, isStopping } = observation
  const isKnown = typeof observation.history !== 'string'
  const history = isKnown ? observation.history : noHistory
  const period = periodAt(plan, history, now)
  const next = plan.timetable(now) ?? Infinity
  const due = dueRuns(plan, before, { now, period, history, isInheriting: isKnown && !before.hasInherited })
  const exhausted = isStopping ? [] : exhaustedExtraRuns(due.open, history)
  const wanted = [...exhausted, ...wantedRuns(plan, before, { now, period, history, open: due.open })]
  const others = [...new Set([...due.past.runs, ...due.open])].filter((name) => !wanted.includes(name))
  const { running, late, early } = classify(others, history)
  const isAbandoned = (name: string): boolean =>
    name === period?.run && now >= period.start && !hasBegun(history, name) && !isHandedOver(plan, period, history, now)
  const missed: MissedRuns[] = [
    ...splitAtPause(plan, history, {
      reason: isKnown ? 'late' : 'unknown',
      runs: late,
      isAbridged: due.past.isAbridged,
    }),
    { reason: 'early', runs: early, isAbridged: false },
    { reason: 'stopped', runs: isStopping ? wanted.filter(isAbandoned) : [], isAbridged: false },
  ]
  const mayRequest = observation.history !== 'unavailable' && !isStopping
  const isDelayed = period !== null && now < period.start
  const ready = mayRequest ? wanted.filter((name) => !isDelayed || name !== period.run) : []
  // A scheduler waits for one run at a time, so a run in backoff must not hold up the others.
  const run = ready.find((name) => recordOf(history, name)?.retryInMs === undefined) ?? ready[0]
  const isAwaited = period !== null && wanted.includes(period.run) && !hasBegun(history, period.run)
  const deadline = isAwaited ? Math.min(next, period.start + plan.startDeadlineMs) : next
  const announced = announcedAt(history)
  // A skipped run must not make the job overdue after the resume.
  const unmet = history.pause === undefined ? unmetDueAt(plan, history, now) : null
  const dueAt = unmet ?? (isAwaited ? period.start : nextStart(plan, history, now))
  return {
    progress: {
      checkedUntil: now,
      open: [...wanted, ...running],
      givenUp: before.givenUp,
      hasInherited: before.hasInherited || isKnown,
    },
    missed: missed.filter(({ runs }) => runs.length > 0),
    request: run === undefined ? null : { run, until: deadline },
    ...(history.schedule !== undefined && dueAt !== announced && { announce: dueAt }),
    wakeAt: isDelayed ? period.start : deadline,
  }
}

function periodAt(plan: Plan, { runs }: History, now: number): Period | null {
  const planned = latestTime(plan.timetable, now)
  if (planned === null) return null
  const run = runFor(plan, planned, runs)
  return { planned, start: plan.startOf(planned), run }
}

/** Names the run that stands for the period that starts at `planned`. */
function runFor(plan: Plan, planned: number, runs: readonly RunInfo[]): string {
  // Only the periods around a start can overlap with a period of an earlier schedule.
  const mayHaveChanged = planned <= (plan.timetable(plan.startedAt) ?? Infinity)
  return runNameOf(mayHaveChanged ? runTimeFor(plan.timetable, planned, runs) : planned)
}

interface Situation {
  readonly now: number
  readonly period: Period | null
  readonly history: History
}

/** The runs to account for: those that this scheduler may still execute or watch, and those that it is too late for. */
function dueRuns(
  plan: Plan,
  { checkedUntil, open: earlier }: Progress,
  { now, period, history, isInheriting }: Situation & { readonly isInheriting: boolean },
): { readonly open: readonly string[]; readonly past: RunList } {
  if (period === null) return { open: [], past: { runs: [], isAbridged: false } }
  const standIn = (name: string): string => (name === runNameOf(period.planned) ? period.run : name)
  // After the clock was set back, the runs that seemed due are opened again when their time comes.
  const open = earlier
    .map(standIn)
    .filter((name) => name === period.run || !isScheduledName(name) || Date.parse(name) <= now)
  const isNew = period.planned > checkedUntil
  if (
    isNew ||
    (isInheriting && period.planned <= plan.startedAt && isHandedOver(plan, period, history, plan.startedAt))
  )
    open.push(period.run)
  const skipped = runsIn(plan, { after: checkedUntil, until: period.planned - 1 })
  if (!isInheriting) return { open, past: skipped }
  const expected = runsIn(plan, inheritedGap(plan, history, now))
  const runs = [...unfinishedRuns(timelyHistory(history), now), ...expected.runs, ...skipped.runs].map(standIn)
  return { open, past: { runs, isAbridged: expected.isAbridged || skipped.isAbridged } }
}

/** The gaps whose runs the next decision may name. After a long outage, that takes thousands of calls of the timetable. */
export function gapsOf(
  plan: Plan,
  before: Progress,
  { now, history }: Pick<Observation, 'now' | 'history'>,
): readonly Gap[] {
  const skipped = { after: before.checkedUntil, until: now }
  return typeof history === 'string' || before.hasInherited ? [skipped] : [skipped, inheritedGap(plan, history, now)]
}

function inheritedGap(plan: Plan, history: History, now: number): Gap {
  return { after: expectedAfter(plan, timelyHistory(history)) ?? Infinity, until: Math.min(plan.startedAt, now) }
}

/** A run from a clock that was ahead says nothing about the runs that became due between then and its time. */
function timelyHistory(history: History): History {
  return { ...history, runs: history.runs.filter((run) => run.state !== 'done' || !isEarly(run)) }
}

/**
 * The runs that this scheduler must execute or stand by for: those that operators requested, and then that of the
 * period. While runs outlast their periods, one is always due, so a requested run that came second would never start.
 */
function wantedRuns(
  plan: Plan,
  { givenUp }: Progress,
  { now, period, history, open }: Situation & { readonly open: readonly string[] },
): readonly string[] {
  const requested = history.schedule?.requested ?? []
  if (period === null || requested.includes(period.run)) return requested
  const record = recordOf(history, period.run)
  // The absence of a record is no reason to execute a run: it may have been evicted, or be older than the job.
  const isWanted =
    record === undefined
      ? hasBegun(history, period.run) || (open.includes(period.run) && now < period.start + plan.startDeadlineMs)
      : record.state !== 'done' && !givenUp.includes(record.token)
  return isWanted ? [...requested, period.run] : requested
}

/**
 * The cluster stops listing an extra run as requested when it gives the run up. The scheduler requests it once more, and
 * reports the rejection as it does for a scheduled run.
 */
function exhaustedExtraRuns(open: readonly string[], history: History): readonly string[] {
  return open.filter((name) => isExtraName(name) && recordOf(history, name)?.state === 'given_up')
}

/** Sorts the runs that are no longer requested by what became of them. Runs that were done in time are left out. */
function classify(names: readonly string[], history: History): Record<'running' | 'late' | 'early', readonly string[]> {
  const records = new Map(history.runs.map((run) => [run.name, run]))
  // Other schedulers have executed many runs since, so they have also accounted for the runs before those.
  const times = history.runs.filter(({ name }) => isScheduledName(name)).map(timeOf)
  const knownFrom = history.isPartial && times.length > 0 ? Math.min(...times) : -Infinity
  const result = { running: [] as string[], late: [] as string[], early: [] as string[] }
  for (const name of names.toSorted((a, b) => Date.parse(a) - Date.parse(b))) {
    const run = records.get(name)
    if (run?.state === 'running') result.running.push(name)
    else if (run?.state === 'done') {
      if (isEarly(run)) result.early.push(name)
    } else if (run !== undefined || Date.parse(name) >= knownFrom) result.late.push(name)
  }
  return result
}

/** Separates the runs that were missed before a pause from those whose periods it has overlapped. */
function splitAtPause({ timetable }: Plan, { pause }: History, missed: MissedRuns): readonly MissedRuns[] {
  if (pause === undefined || missed.runs.length === 0) return [missed]
  const from = latestTime(timetable, Date.parse(pause.pausedAt)) ?? -Infinity
  const skipped = missed.runs.filter((name) => Date.parse(name) >= from)
  const earlier = missed.runs.filter((name) => Date.parse(name) < from)
  return [
    { ...missed, runs: earlier, isAbridged: missed.isAbridged && skipped.length === 0 },
    { ...missed, runs: skipped, pause },
  ]
}

function runsIn({ timetable, namedMax = runsNamedMax }: Plan, { after, until }: Gap): RunList {
  const runs: string[] = []
  if (after >= until) return { runs, isAbridged: false }
  let time = timetable(after)
  for (; time !== null && time <= until && runs.length < namedMax; time = timetable(time)) runs.push(runNameOf(time))
  const isAbridged = time !== null && time <= until
  return { runs: isAbridged ? runs.with(-1, runNameOf(latestTime(timetable, until) ?? until)) : runs, isAbridged }
}

/** The scheduled runs since the last that was completed. */
function unfinishedRuns({ runs }: History, now: number): readonly string[] {
  const due = runs.filter((run) => isScheduledName(run.name) && timeOf(run) <= now)
  const doneUntil = Math.max(...due.filter(({ state }) => state === 'done').map(timeOf))
  return due.filter((run) => timeOf(run) > doneUntil).map(({ name }) => name)
}

/** The time after which earlier schedulers expected runs that did not begin, or null if they are not known to have. */
function expectedAfter(plan: Plan, history: History): number | null {
  // An extra run may have overtaken the scheduled run, which must then be reported. That run is not executed, because
  // the history looks the same if the extra run has made up for it.
  const runs = history.runs.filter(({ name }) => !isExtraName(name))
  const reopened = history.reopened?.filter((name) => !isExtraName(name)) ?? []
  const dueAt = unmetDueAt(plan, { ...history, runs, reopened }, plan.startedAt)
  if (dueAt !== null) return plannedFor(plan, dueAt) - 1
  // Older clusters and schedulers announce nothing, but a run that outlasted its period has displaced later ones.
  const planned = latestTime(plan.timetable, plan.startedAt)
  if (planned === null) return null
  const before = runBefore(planned, history.runs)
  return before !== undefined && endOf(before) >= planned - handoverMs ? timeOf(before) : null
}

/** Whether a scheduler that starts at `startedAt` executes the period's run although that has not begun. */
function isHandedOver(plan: Plan, { planned, start }: Period, history: History, startedAt: number): boolean {
  const { catchUpMs } = plan
  if (catchUpMs !== undefined && startedAt - start < catchUpMs) return true
  const before = runBefore(planned, history.runs)
  if (before !== undefined && endOf(before) >= planned) return true
  // Earlier schedulers were waiting for the resume, and a deployment during the pause must not cost their run.
  const isWithheld = history.pause !== undefined && Date.parse(history.pause.pausedAt) <= start
  if (isWithheld && (announcedAt(history) ?? Infinity) <= start) return true
  const isInOperation = before !== undefined || announcedAt(history) === start
  return isInOperation && catchUpMs === undefined && startedAt - start <= handoverMs
}

/** The announced time, if it has passed and no run has begun since. It stays announced, so the job stays overdue. */
function unmetDueAt(plan: Plan, history: History, now: number): number | null {
  const dueAt = announcedAt(history)
  if (dueAt === null || dueAt > now) return null
  const planned = plannedFor(plan, dueAt)
  // After a change of the schedule, an earlier run may stand for one of this schedule's times.
  const isOwn = latestTime(plan.timetable, planned) === planned
  const earliest = isOwn ? Math.min(planned, Date.parse(runFor(plan, planned, history.runs))) : planned
  const meets = (name: string): boolean => Date.parse(name) >= earliest && Date.parse(name) <= now
  return history.runs.some((run) => meets(run.name)) || history.reopened?.some(meets) === true ? null : dueAt
}

/** Removes the jitter from an announced time. Another schedule may have announced a time that this one lacks. */
function plannedFor({ timetable, startOf }: Plan, dueAt: number): number {
  const planned = latestTime(timetable, dueAt)
  return planned !== null && startOf(planned) === dueAt ? planned : dueAt
}

/** When the next run starts. An earlier schedule, or hosts whose clocks are slightly ahead, may already have begun some. */
function nextStart(plan: Plan, { runs }: History, now: number): number | null {
  const { timetable, startOf } = plan
  const begun = runs.filter((run) => isScheduledName(run.name) && !isEarly(run)).map(timeOf)
  const next = timetable(Math.max(now, ...begun))
  const planned = next === null || runFor(plan, next, runs) === runNameOf(next) ? next : timetable(next)
  return planned === null ? null : startOf(planned)
}

function announcedAt({ schedule }: History): number | null {
  return schedule === undefined || schedule === null ? null : Date.parse(schedule.dueAt)
}

function recordOf({ runs }: History, name: string): RunInfo | undefined {
  return runs.find((run) => run.name === name)
}

function hasBegun(history: History, name: string): boolean {
  return recordOf(history, name) !== undefined || history.reopened?.includes(name) === true
}

/** Whether the name is that of a run from `run-now`. */
function isExtraName(name: string): boolean {
  return isSchedulerName(name) && !isScheduledName(name)
}

function timeOf({ name }: RunInfo): number {
  return Date.parse(name)
}

function endOf({ endedAt }: RunInfo): number {
  return endedAt === undefined ? Infinity : Date.parse(endedAt)
}

function isEarly(run: RunInfo): boolean {
  return Date.parse(run.startedAt) < timeOf(run) - earlyMs
}
