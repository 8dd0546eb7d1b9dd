// Implements `schedule`. While a scheduler is up, each due run is completed by some process or reported to `onError`.
//
// At each scheduled time, every process requests the run named after that time. One executes it and the others stand
// by. The wall clock only decides when a process sends its request, so a late process still names the same run. A run
// is retried only until the next is due, so outages and slow work cause no backlog.
//
// The duty to finish a run must not depend on the processes that were up at its scheduled time, because a deployment
// replaces them all. Between runs, a scheduler therefore reads the job and joins its latest run if that is unfinished.
import type { limits } from '../../api/limits.ts'
import type { JobStatus } from '../calls/responses.ts'
import { HoldfastError, isHoldfastError } from '../shared/errors.ts'
import type { ErrorCode } from '../shared/errors.ts'
import type { RunWork, Schedule, ScheduledWork, ScheduleOptions, When } from '../shared/job-types.ts'
import { isPermanent } from '../locks/election.ts'
import type { ClientContext, OpenResource } from '../locks/context.ts'
import { retryDefaultMs } from '../shared/lock-options.ts'
import { listenTo, pause } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import { runOnce } from './once.ts'
import { jitterOf, latestTime, runBefore, runTimeFor } from './periods.ts'
import { lastDue, runNameOf, timetableOf } from './timetable.ts'
import type { Timetable } from './timetable.ts'

export interface ScheduleRequest {
  readonly name: string
  readonly when: When
  readonly work: ScheduledWork
  readonly options: ScheduleOptions
}

/** How often the wall clock is checked, because timers notice neither clock changes nor a suspended machine. */
const clockCheckMs = 1000
/** How often the job is read between runs, to find a run that was reopened or that another process left unfinished. */
const jobCheckMs = 30_000
/** The default catch-up of a job in regular operation. It covers the clock skew between an old and a new process. */
const handoverMs = 30_000
const retryMinMs = 1000
/** How long a stopping scheduler waits to learn whether the run that it awaited has begun. */
const lastReadMs = 1000
/** How long after the end of a wait its grant is still accepted. */
const lateGrantMs = 250
/** The longest delay of a Node.js timer, with a margin. */
const timerMaxMs = 2 ** 30
const runAttemptsDefault: typeof limits.runAttemptsDefault = 3
const retryDoublingsMax = 6
/** The most runs that are read at once, and the most whose outcome is tracked. */
const runsMax = 100

const deniedCodes: ReadonlySet<string> = new Set<ErrorCode>(['unauthenticated', 'forbidden', 'not_found'])

type History = Pick<JobStatus, 'runs' | 'reopened'>

/** Stands for the history of a job that this client is not allowed to read. */
const deniedHistory: History = { runs: [] }

export class RunningSchedule implements Schedule {
  readonly name: string
  readonly #context: ClientContext
  readonly #job: ScheduleRequest
  readonly #timetable: Timetable
  readonly #stopping = new AbortController()
  readonly #ended: Promise<void>
  readonly #startedAt: number
  /** The names of due runs that this process has not seen completed and has not reported. */
  readonly #unresolved = new Set<string>()
  /** The latest period that this process took part in; null before the first. */
  #joined: number | null = null
  #hasInherited = false
  /** The token of the last attempt at the latest run that this process reported as given up. */
  #givenUpToken: number | undefined
  /** Makes `client.close()` wait for the last report about a run. It is not registered once the work has started. */
  readonly #waiting: OpenResource

  /** Throws `invalid_option` or `closed`. */
  constructor(context: ClientContext, request: ScheduleRequest) {
    context.scope.throwIfEnded()
    this.name = request.name
    this.#context = context
    this.#job = request
    this.#startedAt = this.#now()
    this.#waiting = { what: 'request', name: this.name, ttlMs: 0, end: () => this.#ended }
    const from = Math.max(0, this.#startedAt - Math.ceil(request.options.catchUpMs ?? 0))
    this.#timetable = timetableOf(request.when, from)
    this.#ended = this.#loop(from)
  }

  get next(): Date | null {
    const next = this.#isStopped() ? null : this.#timetable(this.#now())
    return next === null ? null : new Date(next)
  }

  stop(): Promise<void> {
    this.#stopping.abort()
    return this.#ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #loop(from: number): Promise<void> {
    const { resources } = this.#context
    const { signal, jitterMs = 0 } = this.#job.options
    const leave = signal === undefined ? () => {} : listenTo(signal, () => this.#stopping.abort())
    try {
      // A run is still ahead if its scheduled time has passed but its jitter has not.
      const latest = jitterMs === 0 ? null : latestTime(this.#timetable, from)
      const after = latest !== null && this.#startOf(latest) > from ? latest - 1 : from
      for (let due = await this.#due(after); due !== null; due = await this.#due(due)) {
        resources.add(this.#waiting)
        await this.#run(due).finally(() => resources.remove(this.#waiting))
      }
      if (!this.#isStopped() && this.#unresolved.size > 0) this.#resolve(await this.#read(runsMax))
    } catch (error) {
      // Only the user's `when` function can throw here, and without it no further run can be scheduled.
      this.#report(error)
    } finally {
      this.#stopping.abort()
      leave()
    }
  }

  /**
   * Waits for a scheduled time after `last` and returns the latest one that is due, or returns an earlier one whose run
   * needs a scheduler. Returns null when the schedule has ended.
   */
  async #due(last: number): Promise<number | null> {
    let after = last
    let first = this.#timetable(after)
    let checkInMs = this.#joined === null || this.#unresolved.size > 0 ? 0 : jobCheckMs
    while (first !== null && !this.#isStopped()) {
      const now = this.#now()
      if (first <= now) return this.#skipToLatest(first, now)
      // The clock was set back, so recompute the next time. Otherwise a clock that was a year ahead would stall the job.
      if (now < after) [after, first] = [now, this.#timetable(now)]
      else if (checkInMs > 0) {
        await this.#pause(Math.min(first - now, clockCheckMs))
        checkInMs -= clockCheckMs
      } else {
        const unfinished = await this.#findUnfinished(after, first - now)
        if (unfinished !== null) return unfinished
        checkInMs = jobCheckMs
      }
    }
    return null
  }

  /** Returns the latest due time. Earlier ones since the start are missed, unless another process executed them. */
  #skipToLatest(first: number, now: number): number {
    const due = lastDue(this.#timetable, { first, now })
    this.#trackBetween(Math.max(first - 1, this.#startedAt), due)
    return due
  }

  /** Tracks the runs that were scheduled between two times, excluding both. */
  #trackBetween(after: number, before: number): void {
    let time = this.#timetable(after)
    for (; time !== null && time < before && this.#unresolved.size < runsMax; time = this.#timetable(time))
      this.#unresolved.add(runNameOf(time))
  }

  /** Returns the scheduled time of the period that contains `time`, if this process must join its run. */
  async #findUnfinished(time: number, withinMs: number): Promise<number | null> {
    const isStarting = this.#joined === null
    const isShort = !isStarting && this.#unresolved.size === 0
    let history = await this.#read(isShort ? 2 : runsMax, withinMs)
    // Records are in order of their last change, so the latest run is not in a short page if earlier ones were forgotten.
    if (isShort && !this.#isStopped() && history?.runs.some(({ name }) => Date.parse(name) === this.#joined) === false)
      history = await this.#read(runsMax, withinMs)
    if (history === null) return null
    this.#resolve(history)
    const { runs, reopened = [] } = history
    const planned = runs.length + reopened.length === 0 ? null : latestTime(this.#timetable, time)
    if (planned === null) return null
    if (reopened.includes(runNameOf(planned))) return planned
    this.#inherit(planned, history)
    const name = runNameOf(isStarting ? runTimeFor(this.#timetable, planned, runs) : planned)
    const run = runs.find((each) => each.name === name)
    if (run === undefined) return isStarting && this.#isHandedOver(planned, history, this.#startedAt) ? planned : null
    // Even a run that this process saw completed can be unfinished, if it was reopened and another process started it.
    if (run.token === this.#givenUpToken) return null
    return run.state === 'done' ? null : planned
  }

  /**
   * Once after the start: if the previous run outlasted its period, tracks it and the runs that it displaced, because
   * their schedulers may be gone.
   */
  #inherit(planned: number, history: History): void {
    if (this.#hasInherited || history === deniedHistory) return
    this.#hasInherited = true
    const before = runBefore(planned, history.runs)
    if (before === undefined) return
    const endedAt = before.endedAt === undefined ? Infinity : Date.parse(before.endedAt)
    if (endedAt < planned - handoverMs) return
    if (before.state !== 'done') this.#unresolved.add(before.name)
    this.#trackBetween(Date.parse(before.name), planned)
  }

  /** Whether a scheduler that starts at `startedAt` takes over a run that has not begun from its predecessors. */
  #isHandedOver(planned: number, { runs }: History, startedAt: number): boolean {
    const { catchUpMs } = this.#job.options
    if (catchUpMs !== undefined && startedAt - planned < catchUpMs) return true
    const before = runBefore(planned, runs)
    if (before === undefined) return false
    if (before.endedAt === undefined || Date.parse(before.endedAt) >= planned) return true
    return catchUpMs === undefined && startedAt - this.#startOf(planned) <= handoverMs
  }

  /** After a stop: reports the awaited run if it has not begun and a successor would not execute it. */
  async #reportAbandoned(planned: number): Promise<void> {
    const name = runNameOf(planned)
    const history = await this.#read(runsMax, lastReadMs)
    if (history !== null && (hasBegun(history, name) || this.#isHandedOver(planned, history, this.#now()))) return
    this.#reportMissed([name], 'may have missed', 'the scheduler stopped before the run could start')
  }

  /** Takes part in the period that starts at `planned`, until its run is settled or the period is over. */
  async #run(planned: number): Promise<void> {
    const { retryMs = retryDefaultMs, startDeadlineMs = Infinity } = this.#job.options
    const [start, end] = [this.#startOf(planned), this.#timetable(planned) ?? Infinity]
    // Only the first period after a start can overlap with a period of an earlier schedule.
    const mayHaveChanged = this.#joined === null || this.#joined <= this.#startedAt
    const isRejoining = this.#joined === planned
    this.#joined = planned
    while (this.#now() < start && this.#now() >= planned && !this.#isStopped())
      await this.#pause(Math.min(start - this.#now(), clockCheckMs))
    let time = planned
    let isAwaited = false
    let hasReachedCluster = this.#isStopped()
    for (let failures = 0; this.#now() < end && !this.#isStopped();) {
      const limit = mayHaveChanged || isRejoining || this.#unresolved.size > 0 ? runsMax : 2
      const history = await this.#read(limit, end - this.#now())
      if (history === null) {
        if (!this.#isStopped()) this.#resolve(null)
        await this.#pause(Math.min(end - this.#now(), retryMinMs))
        continue
      }
      hasReachedCluster = true
      if (mayHaveChanged) time = runTimeFor(this.#timetable, planned, history.runs)
      const name = runNameOf(time)
      this.#inherit(planned, history)
      this.#unresolved.delete(name)
      this.#resolve(history)
      isAwaited = !hasBegun(history, name)
      const until = isAwaited ? Math.min(end, start + startDeadlineMs) : end
      if (until <= this.#now()) break
      const result = await this.#attempt(time, until - this.#now())
      if (result === 'over') return
      if (result === 'again') continue
      // The cluster enforces the backoff. This pause matters for other errors, and for older clusters.
      const delayMs = Math.max(retryMinMs, retryMs * 2 ** Math.min(failures++, retryDoublingsMax))
      await this.#pause(Math.min(end - this.#now(), delayMs))
    }
    this.#unresolved.add(runNameOf(time))
    // A successor cannot know about a run that never reached the cluster.
    if (this.#isStopped() && !hasReachedCluster) this.#resolve(null)
    else if (this.#isStopped() && isAwaited) await this.#reportAbandoned(time)
  }

  async #attempt(planned: number, waitMs: number): Promise<'over' | 'failed' | 'again'> {
    const { name, work: scheduled, options } = this.#job
    const seen = { attempt: 0 }
    const work: RunWork<unknown> = (attempt) => {
      seen.attempt = attempt.run.attempt
      this.#context.resources.remove(this.#waiting)
      return scheduled({ plannedAt: new Date(planned), ...attempt })
    }
    // During an outage, an acquire may be granted up to `timeoutMs` after `waitMs`, which is too late for this run.
    const waiting = new AbortController()
    const leave = listenTo(this.#stopping.signal, () => waiting.abort())
    const isTimed = waitMs < timerMaxMs
    const timer = isTimed ? this.#context.environment.setTimer(waitMs + lateGrantMs, () => waiting.abort()) : null
    try {
      const request = { name, run: runNameOf(planned), work, options: { ...options, waitMs } }
      await runOnce(this.#context, request, waiting.signal)
      return 'over'
    } catch (error) {
      const code = isHoldfastError(error) ? error.code : null
      const hasStarted = seen.attempt > 0
      if (this.#isStopped() && (code === 'closed' || code === 'aborted')) {
        // A shutdown uses the only attempt of an at-most-once run.
        if (hasStarted && options.maxAttempts === 1) this.#report(error)
        return hasStarted ? 'over' : 'again'
      }
      if (!hasStarted && (code === 'wait_timeout' || code === 'lock_held' || code === 'aborted')) return 'again'
      this.#report(error)
      if (isHoldfastError(error) && error.code === 'attempts_exhausted') this.#givenUpToken = error.details.run?.token
      if (!hasStarted) return code === 'attempts_exhausted' || isPermanent(error) ? 'over' : 'failed'
      return seen.attempt >= (options.maxAttempts ?? runAttemptsDefault) ? 'again' : 'failed'
    } finally {
      timer?.cancel()
      leave()
    }
  }

  /** Reports the unresolved runs that are neither done nor in progress. Without a history, it reports them all. */
  #resolve(history: History | null): void {
    const runs = history?.runs ?? []
    const missed: string[] = []
    for (const name of this.#unresolved) {
      const state = runs.find((run) => run.name === name)?.state
      if (state === 'running') continue
      this.#unresolved.delete(name)
      const isBeyondPage = state === undefined && runs.length >= runsMax && runs.every((run) => run.name > name)
      if (state !== 'done' && !isBeyondPage) missed.push(name)
    }
    if (missed.length === 0) return
    if (history === null) this.#reportMissed(missed, 'may have missed', 'the cluster did not respond')
    else this.#reportMissed(missed, 'missed', 'no process completed the work in time')
  }

  #reportMissed(runs: readonly string[], what: 'missed' | 'may have missed', why: string): void {
    const which = runs.length === 1 ? `run ${runs[0]}` : `${runs.length} runs from ${runs[0]} to ${runs.at(-1)}`
    const details = { lock: this.name, runs }
    this.#report(new HoldfastError('run_missed', `job ${this.name} ${what} ${which}: ${why}`, { details }))
  }

  /** Returns null after a transient error. A read that is denied must not keep the run from being requested. */
  async #read(limit: number, withinMs = Infinity): Promise<History | null> {
    const { scope, operations, options } = this.#context
    const timeoutMs = Math.max(1, Math.min(withinMs, this.#job.options.timeoutMs ?? options.timeoutMs))
    const read = (signal?: StopSignal) => operations.job(this.name, { limit, signal, timeoutMs })
    try {
      return await (this.#isStopped() ? read() : scope.run(this.#stopping.signal, read))
    } catch (error) {
      const isDenied = isPermanent(error) || (isHoldfastError(error) && deniedCodes.has(error.code))
      return isDenied && !this.#isStopped() ? deniedHistory : null
    }
  }

  #startOf(planned: number): number {
    return planned + jitterOf(this.#timetable, this.name, { planned, jitterMs: this.#job.options.jitterMs ?? 0 })
  }

  /** Passes an error to `onError`. An exception from that callback must not end the schedule. */
  #report(error: unknown): void {
    const { onError = (unheard) => warn(this.name, unheard) } = this.#job.options
    try {
      onError(error)
    } catch (thrown) {
      warn(this.name, thrown)
    }
  }

  /** Sleeps for `delayMs`, or until the schedule ends. */
  async #pause(delayMs: number): Promise<void> {
    const { scope, environment } = this.#context
    await scope.run(this.#stopping.signal, (signal) => pause(environment, { delayMs, signal })).catch(() => {})
  }

  #isStopped(): boolean {
    return this.#stopping.signal.aborted || this.#context.scope.hasEnded || this.#job.options.signal?.aborted === true
  }

  #now(): number {
    return Math.floor(this.#context.environment.wallClock())
  }
}

function hasBegun({ runs, reopened = [] }: History, name: string): boolean {
  return runs.some((run) => run.name === name) || reopened.includes(name)
}

function warn(job: string, error: unknown): void {
  const why = error instanceof Error ? (error.stack ?? error.message) : String(error)
  process.emitWarning(`the scheduled job ${job} failed: ${why}`, 'HoldfastWarning')
}
