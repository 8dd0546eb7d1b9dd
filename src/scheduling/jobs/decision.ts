// Decides what a scheduler does next. `decide` is a pure function of the job's history and the time, and the
// scheduler carries out its decisions. The Node.js client calls it itself, and nodes call it for all other clients.
//
// A scheduler accounts for every run that becomes due while it is up. The run stays *open* until the scheduler has seen
// it done or has reported it. It is requested only during its period, so outages and slow work cause no backlog.
//
// A deployment or a crash replaces the processes that had a run open. With its first read, a scheduler therefore also
// inherits what they may have left: the unfinished runs, and the runs that the cluster expected but never saw begin.
// The announced due time is the only trace of those, so it must never pass a run that may leave no record.
//
// During a pause, a scheduler waits for each run as it does behind slow work, so a resume starts only the latest.
// changes.ts has the rules for a job whose schedule has changed.
import type { Pause } from '../../base/pause-text.ts'
import { isScheduledName, isSchedulerName } from '../../base/run-names.ts'
import { isSameExpression } from '../../base/schedule-expression.ts'
import { hasOtherExpression, isOwnDueTime, movedFrom, nextTimeOfOther, runTimeFor } from './changes.ts'
import { outlastsRollout, trackDisagreement } from './disagreement.ts'
import type { Disagreement } from './disagreement.ts'
import { knownFrom, partsOf, pausedFrom, runsIn } from './gaps.ts'
import type { Gap, ListedRun } from './gaps.ts'
import { announcedAt } from './history.ts'
import type { History, RunInfo } from './history.ts'
import { latestTime, runBefore } from './periods.ts'
import type { Plan } from './plan.ts'
import { runNameOf } from './timetable.ts'
import type { ScheduleWarning } from './warnings.ts'

/** The default catch-up of a job in regular operation. It covers the clock skew between an old and a new process. */
const handoverMs = 30_000
/** A run that began this long before its scheduled time was executed by a host with a wrong clock. */
const earlyMs = 5 * 60_000
/** How often the job is read, to find a run that an operator requested or that another process left unfinished. */
export const jobCheckMs = 10_000

/** What a scheduler remembers between decisions. */
export interface Progress {
  /** Each run that is scheduled up to this time is open, done or reported, or was due before the scheduler started. */
  readonly checkedUntil: number
  /** The names of the runs that are not yet known to be done, and have not been reported. */
  readonly open: readonly string[]
  /** The tokens of the last attempts at the runs that were most recently reported as given up. */
  readonly givenUp: readonly number[]
  readonly hasInherited: boolean
  readonly disagreement: Disagreement | null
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
  /** A warning repeats while it applies, so the scheduler logs those that its previous decision did not have. */
  readonly warnings: readonly ScheduleWarning[]
  /** The run to request now, and when to stop waiting for it. */
  readonly request: { readonly run: string; readonly until: number } | null
  /** When the cluster should expect a run to begin, if it must be told. Null means never again. */
  readonly announce?: number | null
  /** When the time alone changes the decision; Infinity if it never does. */
  readonly wakeAt: number
}

/** The time from the latest scheduled time to the next. */
interface Period {
  readonly planned: number
  readonly start: number
  /** The run that stands for the period. It has another time in its name only after a change of the schedule. */
  readonly run: string
}

const noHistory: History = { runs: [], isPartial: false }

export function initialProgress({ timetable, startOf, startedAt, catchUpMs = 0 }: Plan): Progress {
  // Even without a catch-up, a run is still ahead if its scheduled time has passed but its jitter has not.
  const latest = latestTime(timetable, startedAt)
  const open = latest !== null && startOf(latest) > startedAt - catchUpMs ? [runNameOf(latest)] : []
  return { checkedUntil: startedAt, open, givenUp: [], hasInherited: false, disagreement: null }
}

/** Notes that a request found its run done, or given up after the attempt with this token, which was then reported. */
export function closeRun(progress: Progress, run: string, givenUpToken?: number): Progress {
  const givenUp = givenUpToken === undefined ? progress.givenUp : [...progress.givenUp.slice(-15), givenUpToken]
  return { ...progress, open: progress.open.filter((name) => name !== run), givenUp }
}

export function decide(plan: Plan, before: Progress, observation: Observation): Decision {
  const { now, isStopping } = observation
  const isKnown = typeof observation.history !== 'string'
  const isInheriting = isKnown && !before.hasInherited
  const stored = isKnown ? observation.history : noHistory
  const history = isInheriting ? withNextDueTime(plan, stored) : stored
  const period = periodAt(plan, history, now)
  const next = plan.timetable(now) ?? Infinity
  const due = dueRuns(plan, before, { now, period, history, isInheriting })
  const exhausted = isStopping ? [] : exhaustedExtraRuns(due.open, history)
  const wanted = [...exhausted, ...wantedRuns(plan, before, { now, period, history, open: due.open })]
  const others = [...new Set([...due.past.map(({ name }) => name), ...due.open])].filter(
    (name) => !wanted.includes(name),
  )
  const { running, late, early } = classify(others, history)
  const isAbandoned = (name: string): boolean =>
    name === period?.run && now >= period.start && !hasBegun(history, name) && !isHandedOver(plan, period, history, now)
  const missed: MissedRuns[] = [
    ...splitAtPause(plan, history, late).map((part): MissedRuns => ({
      ...part,
      reason: isKnown ? 'late' : 'unknown',
      isAbridged: due.past.some(({ name, followsOmission }) => followsOmission && part.runs.includes(name)),
    })),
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
  const outlook = { now, period, history, isInheriting, isAwaited }
  const dueTime = dueTimeOf(plan, outlook, announcedAt(stored))
  const announce = isStopping ? finalDueTime(plan, before, outlook) : dueTime.announce
  const disagreement = trackDisagreement(plan, before.disagreement, { now, history })
  const warnings = [...changedRuns(plan, before, outlook), ...dueTime.warnings]
  if (outlastsRollout(disagreement)) warnings.push({ kind: 'disagreement', own: plan.expression })
  return {
    progress: {
      checkedUntil: now,
      open: [...wanted, ...running],
      givenUp: before.givenUp,
      hasInherited: before.hasInherited || isKnown,
      disagreement,
    },
    missed: missed.filter(({ runs }) => runs.length > 0),
    warnings: isStopping ? [] : warnings,
    request: run === undefined ? null : { run, until: deadline },
    ...(announce !== undefined && { announce }),
    wakeAt: isDelayed ? period.start : deadline,
  }
}

/** When the next runs start, without those that a run of an earlier schedule stands in for. */
export function upcomingStarts(
  plan: Plan,
  history: History | null,
  { now, count }: { readonly now: number; readonly count: number },
): readonly number[] {
  const { timetable, startOf } = plan
  const starts: number[] = []
  const latest = latestTime(timetable, now)
  let after = latest !== null && startOf(latest) > now ? latest - 1 : now
  while (starts.length < count) {
    const planned = timetable(after)
    if (planned === null) break
    if (runTimeFor(plan, history ?? noHistory, planned) === planned) starts.push(startOf(planned))
    after = planned
  }
  return starts
}

function periodAt(plan: Plan, history: History, now: number): Period | null {
  const planned = latestTime(plan.timetable, now)
  if (planned === null) return null
  const run = runNameOf(runTimeFor(plan, history, planned))
  return { planned, start: plan.startOf(planned), run }
}

interface Situation {
  readonly now: number
  readonly period: Period | null
  readonly history: History
}

interface Outlook extends Situation {
  /** Whether this is the scheduler's first decision with a history. */
  readonly isInheriting: boolean
  /** Whether the scheduler wants the period's run, and that has not begun. */
  readonly isAwaited: boolean
}

/** The runs to account for: those that this scheduler may still execute or watch, and those that it is too late for. */
function dueRuns(
  plan: Plan,
  { checkedUntil, open: earlier }: Progress,
  { now, period, history, isInheriting }: Situation & { readonly isInheriting: boolean },
): { readonly open: readonly string[]; readonly past: readonly ListedRun[] } {
  if (period === null) return { open: [], past: [] }
  const standIn = (name: string): string => (name === runNameOf(period.planned) ? period.run : name)
  // After the clock was set back, the runs that seemed due are opened again when their time comes.
  const open = earlier
    .map(standIn)
    .filter((name) => name === period.run || !isScheduledName(name) || Date.parse(name) <= now)
  if (period.planned > checkedUntil || (isInheriting && isInherited(plan, period, history))) open.push(period.run)
  const known = { history, current: [runNameOf(period.planned), period.run, ...open] }
  const skipped = runsIn(plan, { after: checkedUntil, until: period.planned - 1 }, known)
  if (!isInheriting) return { open, past: skipped }
  const unfinished = unfinishedRuns(timelyHistory(history), now).map((name) => ({ name, followsOmission: false }))
  const expected = runsIn(plan, inheritedGap(plan, history, now), known)
  return { open, past: [...unfinished, ...expected, ...skipped].map((run) => ({ ...run, name: standIn(run.name) })) }
}

/** The gaps whose runs the next decision may name. After a long outage, that takes thousands of calls of the timetable. */
export function gapsOf(
  plan: Plan,
  before: Progress,
  { now, history }: Pick<Observation, 'now' | 'history'>,
): readonly Gap[] {
  const skipped = { after: before.checkedUntil, until: now }
  if (typeof history === 'string') return [skipped]
  const gaps = before.hasInherited ? [skipped] : [skipped, inheritedGap(plan, withNextDueTime(plan, history), now)]
  return gaps.flatMap((gap) => partsOf(plan, history, gap))
}

function inheritedGap(plan: Plan, history: History, now: number): Gap {
  return { after: expectedAfter(plan, timelyHistory(history)) ?? Infinity, until: Math.min(plan.startedAt, now) }
}

/**
 * A scheduler announces the next time only after a run has begun, and may end before that. If the announced run has
 * begun, this returns the history as that scheduler would have left it.
 */
function withNextDueTime(plan: Plan, history: History): History {
  const { schedule, reopened = [] } = history
  if (schedule === undefined || schedule === null || hasUnconfirmedRun(history)) return history
  const begun = [...timelyHistory(history).runs.map(({ name }) => name), ...reopened].filter(isScheduledName)
  const last = Math.max(...begun.map(Date.parse).filter((time) => time <= plan.startedAt))
  if (last < plannedFor(plan, Date.parse(schedule.dueAt))) return history
  const isOwn = isOwnDueTime(plan, history) && !hasOtherExpression(plan, history)
  const dueAt = isOwn ? nextStart(plan, history, last) : nextTimeOfOther(plan, history, last)
  return dueAt === null ? history : { ...history, schedule: { ...schedule, dueAt: new Date(dueAt).toISOString() } }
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
  const from = knownFrom(history)
  const result = { running: [] as string[], late: [] as string[], early: [] as string[] }
  const timed = names.map((name) => ({ name, time: Date.parse(name) }))
  for (const { name, time } of timed.sort((a, b) => a.time - b.time)) {
    const run = records.get(name)
    if (run?.state === 'running') result.running.push(name)
    else if (run?.state === 'done') {
      if (isEarly(run)) result.early.push(name)
    } else if (run !== undefined || time >= from) result.late.push(name)
  }
  return result
}

/** Separates the runs that were missed before a pause from those whose periods it has overlapped. */
function splitAtPause(
  plan: Plan,
  history: History,
  runs: readonly string[],
): readonly Pick<MissedRuns, 'runs' | 'pause'>[] {
  const { pause } = history
  if (pause === undefined || runs.length === 0) return [{ runs }]
  const from = pausedFrom(plan, history)
  const skipped = runs.filter((name) => Date.parse(name) >= from)
  const earlier = runs.filter((name) => Date.parse(name) < from)
  return [{ runs: earlier }, { runs: skipped, pause }]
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
  // Even without an announcement, a run that outlasted its period has displaced later ones.
  const planned = latestTime(plan.timetable, plan.startedAt)
  if (planned === null) return null
  const before = runBefore(planned, history.runs)
  return before !== undefined && endOf(before) >= planned - handoverMs ? timeOf(before) : null
}

function isInherited(plan: Plan, period: Period, history: History): boolean {
  return period.planned <= plan.startedAt && isHandedOver(plan, period, history, plan.startedAt)
}

/** Whether a scheduler that starts at `startedAt` executes the period's run although that has not begun. */
function isHandedOver(plan: Plan, { planned, start }: Period, history: History, startedAt: number): boolean {
  const { catchUpMs } = plan
  if (catchUpMs !== undefined && startedAt - start < catchUpMs) return true
  const before = runBefore(planned, history.runs)
  if (before !== undefined && endOf(before) >= planned) return true
  // A moved run can be hours late, which an application that has turned catch-ups off does not expect.
  const oldTime = catchUpMs === 0 ? null : movedFrom(plan, history, planned)
  if (oldTime !== null && startedAt - oldTime <= (catchUpMs ?? handoverMs)) return true
  // Earlier schedulers were waiting for the resume, and a deployment during the pause must not cost their run.
  const isWithheld = history.pause !== undefined && Date.parse(history.pause.pausedAt) <= start
  if (isWithheld && (announcedAt(history) ?? Infinity) <= start) return true
  const isInOperation = before !== undefined || announcedAt(history) === start
  return isInOperation && catchUpMs === undefined && startedAt - start <= handoverMs
}

/** Warns of the runs that this scheduler skips, or executes late, because the schedule has changed. */
function changedRuns(
  plan: Plan,
  { checkedUntil, open }: Progress,
  { now, period, history, isInheriting, isAwaited }: Outlook,
): readonly ScheduleWarning[] {
  const next = plan.timetable(now)
  const upcoming = next === null ? [] : substitutionAt(plan, history, next)
  if (period === null) return upcoming
  const { planned, run } = period
  const inherits = isInheriting && isInherited(plan, period, history)
  const oldTime = isInheriting ? movedFrom(plan, history, planned) : null
  if (oldTime !== null && inherits && isAwaited) return [{ kind: 'moved', run, dueAt: oldTime }, ...upcoming]
  const isOwed = inherits || planned > checkedUntil || open.includes(runNameOf(planned))
  if (isOwed) return [...substitutionAt(plan, history, planned), ...upcoming]
  // `dueTimeOf` warns of an old time that has already passed.
  return oldTime !== null && oldTime > now ? [{ kind: 'dropped', dueAt: oldTime }, ...upcoming] : upcoming
}

function substitutionAt(plan: Plan, history: History, planned: number): readonly ScheduleWarning[] {
  const time = runTimeFor(plan, history, planned)
  return time === planned ? [] : [{ kind: 'substituted', run: runNameOf(planned), standIn: runNameOf(time) }]
}

/**
 * Decides what to announce. A time that has passed without a run stays announced, so that the job stays overdue,
 * unless it belongs to another schedule. `storedDueAt` is the time that the cluster has.
 */
function dueTimeOf(
  plan: Plan,
  { now, period, history, isInheriting, isAwaited }: Outlook,
  storedDueAt: number | null,
): Pick<Decision, 'announce' | 'warnings'> {
  if (history.schedule === undefined || hasUnconfirmedRun(history)) return { warnings: [] }
  const expected = isAwaited && period !== null ? period.start : nextStart(plan, history, now)
  // A skipped run must not make the job overdue after the resume.
  const unmet = history.pause === undefined ? unmetDueAt(plan, history, now) : null
  if (unmet !== null && !isOwnDueTime(plan, history)) {
    // A scheduler that has announced since this one started is probably up, and about to begin its run.
    if (!isInheriting && now - unmet < handoverMs) return { warnings: [] }
    const isReplaced = isAwaited && period !== null && movedFrom(plan, history, period.planned) !== null
    return { announce: expected, warnings: isReplaced ? [] : [{ kind: 'dropped', dueAt: unmet }] }
  }
  const dueAt = unmet ?? expected
  const isAnnounced = dueAt === storedDueAt && !lacksExpression(plan, history)
  return isAnnounced ? { warnings: [] } : { announce: dueAt, warnings: [] }
}

/**
 * Decides what a stopping scheduler announces. A client that stops while its confirmation is in flight withdraws the
 * grant, perhaps after another has announced the next run, so the time of an open run without a record is restored. The
 * time of a run that can no longer be withdrawn is replaced by the next, or the job would show as overdue.
 */
function finalDueTime(
  plan: Plan,
  { open }: Progress,
  { now, period, history, isAwaited }: Outlook,
): Decision['announce'] {
  // A run that stands in for the period has the due time of another schedule.
  if (period === null || period.run !== runNameOf(period.planned) || hasOtherExpression(plan, history)) return undefined
  const dueAt = announcedAt(history) ?? -Infinity
  if (isAwaited) return dueAt > period.start ? period.start : undefined
  const run = recordOf(history, period.run)
  if (run === undefined || dueAt !== period.start || hasUnconfirmedRun(history)) return undefined
  // A scheduler closes the run whose work it has begun.
  const mayBeWithdrawn = run.state === 'running' && open.includes(run.name)
  return mayBeWithdrawn ? undefined : nextStart(plan, history, now)
}

function hasUnconfirmedRun({ runs }: History): boolean {
  return runs.some(({ unconfirmed }) => unconfirmed === true)
}

/** Whether the stored schedule has another expression than this scheduler, or none. */
function lacksExpression({ expression }: Plan, { schedule }: History): boolean {
  return expression !== null && schedule?.expression !== undefined && !isSameExpression(expression, schedule.expression)
}

/** The announced time, if it has passed and no run has begun since. */
function unmetDueAt(plan: Plan, history: History, now: number): number | null {
  const dueAt = announcedAt(history)
  if (dueAt === null || dueAt > now) return null
  const planned = plannedFor(plan, dueAt)
  // After a change of the schedule, an earlier run may stand for one of this schedule's times.
  const isOwn = latestTime(plan.timetable, planned) === planned
  const earliest = isOwn ? Math.min(planned, runTimeFor(plan, history, planned)) : planned
  const meets = (name: string): boolean => Date.parse(name) >= earliest && Date.parse(name) <= now
  return history.runs.some((run) => meets(run.name)) || history.reopened?.some(meets) === true ? null : dueAt
}

/** Removes the jitter from an announced time. Another schedule may have announced a time that this one lacks. */
function plannedFor({ timetable, startOf }: Plan, dueAt: number): number {
  const planned = latestTime(timetable, dueAt)
  return planned !== null && startOf(planned) === dueAt ? planned : dueAt
}

/** When the next run starts. An earlier schedule, or hosts whose clocks are slightly ahead, may already have begun some. */
function nextStart(plan: Plan, history: History, now: number): number | null {
  const { timetable, startOf } = plan
  const begun = history.runs.filter((run) => isScheduledName(run.name) && !isEarly(run)).map(timeOf)
  const next = timetable(Math.max(now, ...begun))
  const planned = next === null || runTimeFor(plan, history, next) === next ? next : timetable(next)
  return planned === null ? null : startOf(planned)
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
