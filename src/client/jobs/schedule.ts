// Implements `once` and `schedule`: jobs that many processes request and only one executes.
//
// At each scheduled time, every process requests the run named after that time. One executes it and the others stand
// by. The wall clock only decides when a process sends its request, so a late process still names the same run. A run
// is retried only until the next is due. Outages and slow work therefore cause no backlog, and no process requests a
// run so old that the cluster has dropped its record.
import type { HeldLock } from '../locks/lock.ts'
import { acquireLock } from '../locks/session.ts'
import { runUnderLock } from '../locks/with-lock.ts'
import { isHoldfastError, lockLost } from '../shared/errors.ts'
import type {
  OnceOptions,
  OnceResult,
  RunWork,
  Schedule,
  ScheduledWork,
  ScheduleOptions,
  When,
} from '../shared/job-types.ts'
import { isPermanent } from '../locks/election.ts'
import type { ClientContext } from '../locks/context.ts'
import { listenTo, pause } from '../shared/stop-signal.ts'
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
const retryDefaultMs = 10_000
const retryDoublingsMax = 6

export class RunningSchedule implements Schedule {
  readonly name: string
  readonly #context: ClientContext
  readonly #job: ScheduleRequest
  readonly #timetable: Timetable
  readonly #stopping = new AbortController()
  readonly #ended: Promise<void>

  /** Throws `invalid_option` or `closed`. */
  constructor(context: ClientContext, request: ScheduleRequest) {
    context.scope.throwIfEnded()
    this.name = request.name
    this.#context = context
    this.#job = request
    const from = Math.max(0, this.#now() - Math.ceil(request.options.catchUpMs ?? 0))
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
    const { signal } = this.#job.options
    const leave = signal === undefined ? () => {} : listenTo(signal, () => this.#stopping.abort())
    try {
      for (let due = await this.#due(from); due !== null; due = await this.#due(due)) await this.#run(due)
    } catch (error) {
      // Only the user's `when` function can throw here, and without it no further run can be scheduled.
      this.#report(error)
    } finally {
      this.#stopping.abort()
      leave()
    }
  }

  /**
   * Waits for a scheduled time after `last` and returns the latest one that is due; null when the schedule has ended.
   */
  async #due(last: number): Promise<number | null> {
    let after = last
    let first = this.#timetable(after)
    while (first !== null && !this.#isStopped()) {
      const now = this.#now()
      if (first <= now) return lastDue(this.#timetable, { first, now })
      if (now >= after) await this.#pause(Math.min(first - now, clockCheckMs))
      // The clock was set back, so recompute the next time. Otherwise a clock that was a year ahead would stall the
      // job.
      else [after, first] = [now, this.#timetable(now)]
    }
    return null
  }

  async #run(planned: number): Promise<void> {
    const { retryMs = retryDefaultMs } = this.#job.options
    const until = this.#timetable(planned) ?? Infinity
    const leftMs = (): number => Math.max(0, until - this.#now())
    for (let failures = 0; leftMs() > 0 && !this.#isStopped(); failures++) {
      if ((await this.#attempt(planned, leftMs())) === 'over') return
      await this.#pause(Math.min(leftMs(), retryMs * 2 ** Math.min(failures, retryDoublingsMax)))
    }
  }

  async #attempt(planned: number, waitMs: number): Promise<'over' | 'again'> {
    const { name, work: scheduled, options } = this.#job
    let hasStarted = false
    const work: RunWork<unknown> = (attempt) => {
      hasStarted = true
      return scheduled({ plannedAt: new Date(planned), ...attempt })
    }
    try {
      const request = { name, run: runNameOf(planned), work, options: { ...options, waitMs } }
      await runOnce(this.#context, request, this.#stopping.signal)
      return 'over'
    } catch (error) {
      const code = isHoldfastError(error) ? error.code : null
      const wasStopped = this.#isStopped() && (code === 'closed' || code === 'aborted')
      // It is not an error of this client if another process is still working when the next run is due.
      if (wasStopped || (!hasStarted && (code === 'wait_timeout' || code === 'lock_held'))) return 'over'
      this.#report(error)
      return !hasStarted && (code === 'attempts_exhausted' || isPermanent(error)) ? 'over' : 'again'
    }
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

function warn(job: string, error: unknown): void {
  const why = error instanceof Error ? (error.stack ?? error.message) : String(error)
  process.emitWarning(`the scheduled job ${job} failed: ${why}`, 'HoldfastWarning')
}

export interface RunRequest<Result> {
  readonly name: string
  readonly run: string
  readonly work: RunWork<Result>
  readonly options: OnceOptions
}

/** Executes one run of a job, or waits as a standby until another client has. `waitSignal` aborts only the wait. */
export async function runOnce<Result>(
  context: ClientContext,
  { name, run, work, options }: RunRequest<Result>,
  waitSignal = options.signal,
): Promise<OnceResult<Result>> {
  const { waitMs = Infinity } = options
  let lock: HeldLock
  // Catch `already_done` only from the wait. If the work throws it, it concerns another job and must propagate.
  try {
    lock = await acquireLock(context, name, { ...options, once: run, waitMs, signal: waitSignal })
  } catch (error) {
    if (!isHoldfastError(error) || error.code !== 'already_done' || error.details.run === undefined) throw error
    return { ran: false, run: error.details.run }
  }
  const held = lock.run ?? { name: run, attempt: 1 }
  const result = await runUnderLock(context, lock, { name, options, work: (given) => work({ run: held, ...given }) })
  if (lock.outcome === 'failed')
    throw lockLost({
      what: `lock ${name}`,
      why: 'the job released it with the outcome "failed"',
      lock: name,
      token: lock.token,
    })
  return { ran: true, result }
}
