// Implements `schedule`. While a scheduler is up, each due run is completed by some process or reported to `onError`.
//
// At each scheduled time, every process requests the run named after that time. One executes it and the others stand
// by. The wall clock only decides when a process sends its request, so a late process still names the same run.
//
// The loop here reads the job, asks `decide` what to do, and does it. It never waits for the work, so work that
// hangs cannot keep the scheduler from reporting the runs that it displaces.
import { once } from 'node:events'
import { setImmediate } from '../../../base/real-timers.ts'
import {
  closeRun,
  decide,
  gapsOf,
  initialProgress,
  jobCheckMs,
  upcomingStarts,
} from '../../../scheduling/jobs/decision.ts'
import type { Decision, MissedRuns, Observation, Progress } from '../../../scheduling/jobs/decision.ts'
import { runsNamedMax } from '../../../scheduling/jobs/gaps.ts'
import { announcedAt } from '../../../scheduling/jobs/history.ts'
import type { History } from '../../../scheduling/jobs/history.ts'
import { describeMissed } from '../../../scheduling/jobs/missed-runs.ts'
import { jitterOf, latestTime } from '../../../scheduling/jobs/periods.ts'
import type { Plan } from '../../../scheduling/jobs/plan.ts'
import { describeWarning } from '../../../scheduling/jobs/warnings.ts'
import { isNameMismatch } from '../../calls/name-check.ts'
import { whenLost } from '../../leases/lock.ts'
import type { ClientContext } from '../../leases/context.ts'
import { callingWork } from '../../leases/running-work.ts'
import type { RunningWork } from '../../leases/running-work.ts'
import { backoffMs } from '../../runtime/backoff.ts'
import { elapsedMs } from '../../runtime/clock.ts'
import type { Instant } from '../../runtime/clock.ts'
import { categoryOf, closed, HoldfastError, isHoldfastError, isPermanent } from '../../types/errors.ts'
import type { RunWork, Schedule, ScheduledWork, ScheduleOptions, When } from '../../types/jobs.ts'
import { retryDefaultMs } from '../../settings/lock-options.ts'
import { report, warn } from '../../runtime/report.ts'
import { listenTo, sleep, Stopper } from '../../runtime/stop-signal.ts'
import type { StopSignal } from '../../runtime/stop-signal.ts'
import type { CallOptions } from '../../types/locks.ts'
import { Drain } from './drain.ts'
import { readHistory } from './history.ts'
import { runOnce } from './once.ts'
import { ScheduleRegistry } from './schedule-registry.ts'
import { StartQueue } from './start-queue.ts'
import { createStoredParser, expressionOf, inTimeZone, SharedTimetables, timetableOf } from './timetable.ts'

export interface ScheduleRequest {
  readonly name: string
  readonly when: When
  readonly work: ScheduledWork
  readonly options: ScheduleOptions
}

/** How often the wall clock is checked, because timers notice neither clock changes nor a suspended machine. */
const clockCheckMs = 1000
/** The least time between a failed call or attempt and the next. */
const retryMinMs = 1000
/** How long a stopping scheduler waits to learn what became of its open runs. */
const lastReadMs = 1000
/** How long after the end of a wait its grant is still accepted. */
const lateGrantMs = 250
/** How many scheduled times are computed in one turn of the event loop. Each takes about 0.1 ms. */
const timesPerTurn = 20
/** The longest delay of a Node.js timer, with a margin. */
const timerMaxMs = 2 ** 30

/** What the schedules of one client share. */
interface Scheduling {
  readonly registry: ScheduleRegistry<RunningSchedule>
  readonly timetables: SharedTimetables
  readonly starts: StartQueue
}

const schedulings = new WeakMap<ClientContext, Scheduling>()

/** This scheduler's request for a run. It ends with its work, or when the work loses its lock. */
interface Attempt {
  readonly run: string
  /** Aborts only the wait for the lock. */
  readonly waiting: AbortController
  /** Null while the attempt waits for the lock. */
  work: RunningWork | null
}

export class RunningSchedule implements Schedule {
  readonly name: string
  readonly #context: ClientContext
  readonly #job: ScheduleRequest
  readonly #plan: Plan
  readonly #stopping = new AbortController()
  /** Tells the work to stop. */
  readonly #interruption = new AbortController()
  readonly #loopEnded: Promise<void>
  /** The next scheduled time after each key, computed ahead for the next decision. */
  readonly #precomputed = new Map<number, number>()
  #drain: Drain | null = null
  /** The loop sets it first. */
  #progress!: Progress
  #history: History | null = null
  /** The earliest due time that the cluster may have for the job, as far as this scheduler knows. */
  #announcedAt = Infinity
  /** The run that this scheduler last requested, and when. Null once that run has been reported as missed. */
  #lastRequest: { readonly run: string; readonly at: number } | null = null
  /** Aborts when the first read of the job has succeeded or failed. */
  readonly #firstRead = new AbortController()
  /** The warnings of the last decision that knew the job's history. */
  #warnings: readonly string[] = []
  #attempt: Attempt | null = null
  #attemptEnded = Promise.resolve()
  /** Work that has lost its lock and has not returned yet, with the time of the loss. */
  readonly #lostWork = new Map<Promise<void>, Instant>()
  /** The consecutive failures at one run, and the time before which it is not requested again. */
  #retry: { readonly run: string; readonly failures: number; readonly notBefore: number } | null = null
  /** Ends the loop's sleep, because an attempt has started or ended. */
  #wakeUp = new Stopper()
  /** The kinds of calls whose rejection has been reported, and that have not succeeded since. */
  readonly #rejected = new Set<'read' | 'announce'>()

  /** Throws `invalid_option` or `closed`. */
  constructor(context: ClientContext, request: ScheduleRequest) {
    context.scope.throwIfEnded()
    const { name, when, options } = request
    const { catchUpMs, jitterMs = 0, startDeadlineMs = Infinity } = options
    this.name = name
    this.#context = context
    this.#job = request
    const startedAt = this.#now()
    const zoned = inTimeZone(when, options.timeZone)
    const scheduling = RunningSchedule.#schedulingOf(context)
    const next = timetableOf(zoned, Math.max(0, startedAt - Math.ceil(catchUpMs ?? 0)), scheduling.timetables)
    // The loop starts by asking about the past, and a function that fails there must be rejected at once.
    if (typeof when === 'function') latestTime(next, startedAt)
    const timetable = (after: number): number | null => this.#precomputed.get(after) ?? next(after)
    const startOf = (planned: number): number => planned + jitterOf(timetable, name, { planned, jitterMs })
    this.#plan = {
      timetable,
      expression: expressionOf(zoned),
      parse: createStoredParser(),
      startOf,
      startedAt,
      catchUpMs,
      startDeadlineMs,
    }
    scheduling.registry.add(this)
    this.#loopEnded = this.#loop(scheduling)
  }

  get next(): Date | null {
    return this.#upcoming(1)[0] ?? null
  }

  async stop(): Promise<void> {
    this.#beginStop()
    const isInside = callingWork().some((work) => work === this.#attempt?.work)
    await this.#loopEnded
    if (isInside) return
    await this.#attemptEnded
    for (const [ended, lostAt] of this.#lostWork) await this.#awaitCleanup(ended, lostAt)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  /** For the CLI: resolves when the schedule has been stopped, or no runs remain. */
  static async whenEnded(schedule: Schedule): Promise<void> {
    if (#loopEnded in schedule) await schedule.#loopEnded
  }

  /** For the CLI: stops the schedule, and tells a run in progress to stop instead of letting it drain. */
  static interrupt(schedule: Schedule, reason: unknown): void {
    if (!(#interruption in schedule)) return
    schedule.#beginStop()
    schedule.#interruption.abort(reason)
  }

  /** For the CLI: when the next runs are due. It waits for the first read, because recorded runs can change that. */
  static async upcoming(schedule: Schedule, count: number): Promise<readonly Date[]> {
    if (!(#firstRead in schedule)) return []
    const { signal } = schedule.#firstRead
    if (!signal.aborted) await Promise.race([once(signal, 'abort'), schedule.#loopEnded])
    return schedule.#upcoming(count)
  }

  /** Stops the client's own schedules of the job first, because they would announce its next run again. */
  static async retire(context: ClientContext, name: string, { signal, timeoutMs }: CallOptions): Promise<void> {
    const own = schedulings.get(context)?.registry.ofJob(name) ?? []
    for (const schedule of own) schedule.#beginStop()
    await Promise.all(own.map((schedule) => schedule.#loopEnded))
    const { operations, scope } = context
    await scope.run(signal, (stop) => operations.announceSchedule(name, { dueAt: null, timeoutMs, signal: stop }))
  }

  /** The drains that a closing client must wait for. */
  static drainsOf(context: ClientContext): readonly Drain[] {
    const schedules = schedulings.get(context)?.registry.all() ?? []
    return schedules.flatMap((schedule) => (schedule.#drain?.hasEnded === false ? [schedule.#drain] : []))
  }

  static #schedulingOf(context: ClientContext): Scheduling {
    return schedulings.getOrInsertComputed(context, () => ({
      registry: new ScheduleRegistry<RunningSchedule>((each) => !each.#isStopped()),
      timetables: new SharedTimetables(),
      starts: new StartQueue(context.environment),
    }))
  }

  #upcoming(count: number): readonly Date[] {
    if (this.#isStopped()) return []
    return upcomingStarts(this.#plan, this.#history, { now: this.#now(), count }).map((time) => new Date(time))
  }

  #beginStop(): void {
    if (this.#stopping.signal.aborted) return
    this.#stopping.abort()
    const { drainMs = Infinity } = this.#job.options
    const interrupt = (reason: unknown): void => this.#interruption.abort(reason)
    const { run, work } = this.#attempt ?? {}
    if (run === undefined || !work || drainMs === 0) {
      if (this.#context.closing.aborted) work?.locks[0].interrupt(closed('the client'))
      return interrupt(this.#job.options.signal?.reason)
    }
    const drained = { job: this.name, run, work, ended: this.#attemptEnded, interrupt }
    this.#drain = new Drain(this.#context.environment, drained, drainMs)
  }

  async #loop({ registry, starts }: Scheduling): Promise<void> {
    const { resources, closing } = this.#context
    const { signal } = this.#job.options
    const stops = signal === undefined ? [closing] : [closing, signal]
    const unsubscribes = stops.map((stop) => listenTo(stop, () => this.#beginStop()))
    // `client.close()` waits for the last report.
    const resource = { what: 'request', name: this.name, ttlMs: 0, end: () => this.#loopEnded } as const
    resources.add(resource)
    try {
      await starts.awaitTurn(this.#stopping.signal)
      this.#progress = initialProgress(this.#plan)
      for (let wakeAt = this.#plan.timetable(this.#now()) ?? Infinity; !this.#isStopped();) {
        this.#wakeUp = new Stopper()
        const history = await this.#read(wakeAt)
        this.#firstRead.abort()
        if (this.#isStopped()) break
        // The history is outdated after a slow computation.
        if (await this.#precompute(history)) continue
        const decision = this.#decide(history)
        wakeAt = decision.wakeAt
        // During an outage, no run is requested, but a wait that has begun may still succeed.
        if (history !== 'unavailable' && this.#attempt?.run !== decision.request?.run) this.#attempt?.waiting.abort()
        const retryAt = this.#request(decision.request)
        if (decision.announce !== undefined) await this.#announce(decision.announce, wakeAt)
        const isSettled = this.#progress.open.length === 0 && history !== 'unavailable'
        if (wakeAt === Infinity && isSettled && this.#attempt === null && !this.#wakeUp.aborted) return
        await this.#sleep(Math.min(wakeAt, retryAt), history === 'unavailable' ? retryMinMs : jobCheckMs)
      }
      await this.#reportAtStop()
    } catch (error) {
      // Only the user's `when` function can throw here, and without it no further run can be scheduled.
      this.#report(error)
    } finally {
      this.#beginStop()
      resources.remove(resource)
      void this.#attemptEnded.then(() => registry.delete(this))
      for (const unsubscribe of unsubscribes) unsubscribe()
    }
  }

  #decide(history: Observation['history']): Decision {
    const decision = decide(this.#plan, this.#progress, { now: this.#now(), history, isStopping: this.#isStopped() })
    this.#progress = decision.progress
    this.#precomputed.clear()
    for (const missed of decision.missed) {
      if (this.#lastRequest !== null && missed.runs.includes(this.#lastRequest.run)) this.#lastRequest = null
      this.#report(missedError(this.name, missed))
    }
    if (typeof history !== 'string') this.#logNewWarnings(decision)
    return decision
  }

  #logNewWarnings({ warnings }: Decision): void {
    const messages = warnings.map((warning) => describeWarning(this.name, warning))
    for (const message of messages) if (!this.#warnings.includes(message)) warn(message)
    this.#warnings = messages
  }

  /** Computes the times of missed runs without blocking the event loop. Returns whether that took several turns. */
  async #precompute(history: Observation['history']): Promise<boolean> {
    let computed = 0
    for (const gap of gapsOf(this.#plan, this.#progress, { now: this.#now(), history })) {
      let after = gap.after
      for (let count = 0; after < gap.until && count <= runsNamedMax; count++) {
        if (!this.#precomputed.has(after) && ++computed % timesPerTurn === 0) await this.#nextTurn()
        const time = this.#plan.timetable(after)
        if (time === null) break
        this.#precomputed.set(after, time)
        after = time
      }
    }
    return computed >= timesPerTurn
  }

  /** Virtual time waits only for timers, but does not advance while a test awaits `stop`. */
  async #nextTurn(): Promise<void> {
    const { scope, environment } = this.#context
    await scope
      .run(this.#stopping.signal, (signal) => sleep(environment, { delayMs: 0, signal }))
      .catch(() => new Promise((resolve) => setImmediate(resolve)))
  }

  /** Reads the job only if a run is unresolved or still announced. The run whose work is in progress here is left to that work. */
  async #reportAtStop(): Promise<void> {
    if (this.#attempt !== null && this.#attempt.work !== null)
      this.#progress = closeRun(this.#progress, this.#attempt.run)
    const { open, checkedUntil } = this.#progress
    const next = this.#plan.timetable(checkedUntil) ?? Infinity
    // The due time of a missed run stays announced, and so does one after the last request, whose run has not begun here.
    const requestedAt = this.#lastRequest?.at ?? -Infinity
    const isStillAnnounced = this.#announcedAt <= Math.min(requestedAt, this.#now())
    if (open.length === 0 && next > this.#now() && !isStillAnnounced) return
    const history = await this.#read(this.#now() + lastReadMs)
    await this.#precompute(history)
    const { announce } = this.#decide(history)
    if (announce !== undefined) await this.#announce(announce, this.#now() + lastReadMs)
  }

  /** Starts to wait for the run, unless work is in progress. Returns when to try again, if a backoff prevents it. */
  #request(request: Decision['request']): number {
    if (this.#attempt !== null || request === null || this.#isStopped()) return Infinity
    if (this.#retry?.run === request.run && this.#retry.notBefore > this.#now()) return this.#retry.notBefore
    const attempt: Attempt = { run: request.run, waiting: new AbortController(), work: null }
    this.#attempt = attempt
    this.#lastRequest = { run: request.run, at: this.#now() }
    this.#attemptEnded = this.#execute(attempt, Math.max(0, request.until - this.#now())).then(() => {
      this.#attempt = null
      this.#wakeUp.stop()
    })
    return Infinity
  }

  /** Never rejects. Resolves without waiting for work that has lost its lock, because that work may never return. */
  async #execute(attempt: Attempt, waitMs: number): Promise<void> {
    const { name, options } = this.#job
    const { run, waiting } = attempt
    const stopWaiting = (): void => waiting.abort()
    const leave = listenTo(this.#stopping.signal, stopWaiting)
    // During an outage, an acquire may be granted up to `timeoutMs` after `waitMs`, which is too late for this run.
    const timer = waitMs < timerMaxMs ? this.#context.environment.setTimer(waitMs + lateGrantMs, stopWaiting) : null
    try {
      await new Promise((resolve, reject) => {
        const work: RunWork<unknown> = (held) => {
          whenLost(held.lock, (reason) => {
            this.#lostWork.set(ended, this.#context.environment.clock.now())
            void ended.then(() => this.#lostWork.delete(ended))
            reject(reason)
          })
          this.#wakeUp.stop()
          attempt.work = callingWork().at(-1) ?? null
          return this.#job.work({ plannedAt: new Date(run), ...held })
        }
        const { signal } = this.#interruption
        const request = { method: 'schedule', name, run, work, options: { ...options, waitMs, signal } } as const
        const ended = runOnce(this.#context, request, waiting.signal).then(resolve, reject)
      })
      this.#progress = closeRun(this.#progress, run)
    } catch (error) {
      this.#handleFailure(attempt, error)
    } finally {
      timer?.cancel()
      leave()
    }
  }

  /** Gives work `timeoutMs` from the loss of its lock to clean up and return. */
  async #awaitCleanup(ended: Promise<void>, stoppedAt: Instant): Promise<void> {
    const { environment, options } = this.#context
    const { timeoutMs = options.timeoutMs } = this.#job.options
    const delayMs = timeoutMs - elapsedMs({ from: stoppedAt, to: environment.clock.now() })
    if (delayMs <= 0) return
    const returned = new Stopper()
    void ended.then(() => returned.stop())
    await sleep(environment, { delayMs, signal: returned }).catch(() => {})
  }

  #handleFailure({ run, work }: Attempt, error: unknown): void {
    const hasStarted = work !== null
    const { maxAttempts, retryMs = retryDefaultMs } = this.#job.options
    const category = categoryOf(error)
    if (!hasStarted && (category === 'busy' || category === 'canceled')) return
    // A shutdown is no failure, unless it uses the only attempt of an at-most-once run.
    if (this.#isStopped() && category === 'canceled' && maxAttempts !== 1) return
    this.#report(error)
    if (!hasStarted && isHoldfastError(error) && error.code === 'attempts_exhausted') {
      this.#progress = closeRun(this.#progress, run, error.details.run?.token)
      return
    }
    const failures = this.#retry?.run === run ? this.#retry.failures : 0
    // The cluster enforces the backoff after an attempt, and lets an operator end it.
    const delayMs = hasStarted ? 0 : backoffMs({ firstMs: retryMs, maxMs: 64 * retryMs }, failures)
    this.#retry = { run, failures: failures + 1, notBefore: this.#now() + Math.max(retryMinMs, delayMs) }
  }

  /** A read that is denied must not keep the run from being requested. */
  async #read(until: number): Promise<Observation['history']> {
    const { operations } = this.#context
    const read = (limit: number) => this.#call(until, (options) => operations.job(this.name, { limit, ...options }))
    try {
      this.#history = await readHistory(read, this.#history)
      this.#announcedAt = announcedAt(this.#history) ?? Infinity
      this.#rejected.delete('read')
      return this.#history
    } catch (error) {
      const isUnsupported = isPermanent(error) || (isHoldfastError(error) && error.code === 'not_found')
      const isLasting = categoryOf(error) === 'denied' || isUnsupported || isNameMismatch(error)
      if (this.#isStopped() || !isLasting) return 'unavailable'
      this.#reportOnce('read', error)
      return 'denied'
    }
  }

  /** Tells the cluster when to expect the next run. After a failure, the next decision asks for it again. */
  async #announce(dueAt: number | null, until: number): Promise<void> {
    const { operations } = this.#context
    const { expression } = this.#plan
    // A call that fails may have taken effect.
    this.#announcedAt = Math.min(this.#announcedAt, dueAt ?? Infinity)
    try {
      await this.#call(until, (options) => operations.announceSchedule(this.name, { dueAt, expression, ...options }))
      this.#announcedAt = dueAt ?? Infinity
      this.#rejected.delete('announce')
    } catch (error) {
      if (!this.#isStopped() && categoryOf(error) !== 'outage') this.#reportOnce('announce', error)
    }
  }

  /** Makes a call that ends by `until`, if that is still ahead, and when the schedule is stopped. */
  #call<Result>(
    until: number,
    send: (options: { timeoutMs: number; signal?: StopSignal }) => Promise<Result>,
  ): Promise<Result> {
    const now = this.#now()
    const leftMs = (until > now ? until : (this.#plan.timetable(now) ?? Infinity)) - now
    const { timeoutMs: limitMs = this.#context.options.timeoutMs } = this.#job.options
    const timeoutMs = Math.min(limitMs, Math.max(retryMinMs, leftMs))
    if (this.#isStopped()) return send({ timeoutMs })
    return this.#context.scope.run(this.#stopping.signal, (signal) => send({ timeoutMs, signal }))
  }

  /** Sleeps until the wall clock shows `wakeAt` or is set back, until something happens, or for `maxMs`. */
  async #sleep(wakeAt: number, maxMs: number): Promise<void> {
    const { scope, environment } = this.#context
    const wakeUp = this.#wakeUp
    const leave = listenTo(this.#stopping.signal, () => wakeUp.stop())
    for (let leftMs = maxMs; leftMs > 0 && !wakeUp.aborted && !this.#isStopped(); leftMs -= clockCheckMs) {
      const now = this.#now()
      if (now >= wakeAt || now < this.#progress.checkedUntil) break
      const delayMs = Math.min(wakeAt - now, clockCheckMs)
      await scope.run(wakeUp, (signal) => sleep(environment, { delayMs, signal })).catch(() => {})
    }
    leave()
  }

  #reportOnce(call: 'read' | 'announce', error: unknown): void {
    if (!this.#rejected.has(call)) this.#report(error)
    this.#rejected.add(call)
  }

  #report(error: unknown): void {
    report(`the scheduled job ${this.name} failed`, error, this.#job.options.onError)
  }

  #isStopped(): boolean {
    return this.#stopping.signal.aborted || this.#context.closing.aborted || this.#job.options.signal?.aborted === true
  }

  #now(): number {
    return Math.floor(this.#context.environment.wallClock())
  }
}

function missedError(job: string, missed: MissedRuns): HoldfastError {
  const { runs, pause } = missed
  const details = { lock: job, runs, ...(pause !== undefined && { pause }) }
  return new HoldfastError('run_missed', describeMissed(job, missed), { details })
}
