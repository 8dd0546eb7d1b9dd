// The public types of `once` and `schedule`. The conventions in locks.ts apply here too.
import type { HeldRun, RunInfo } from './status.ts'
import type { ClientLock, WithLockOptions } from './locks.ts'

/** The options of `once`. */
export interface OnceOptions extends Omit<WithLockOptions, 'once' | 'mode' | 'limit' | 'permits'> {
  /**
   * How long to wait as a standby while another client executes the run. Default: until it is done or out of attempts.
   */
  readonly waitMs?: number | undefined
}

/** The argument that the work of `once` and `schedule` receives. */
export interface RunAttempt {
  /** The job's lock, which is held during the attempt. */
  readonly lock: ClientLock
  /** The fencing token of this attempt. */
  readonly token: number
  /**
   * Aborts when the work must stop. Work that returns after that may be incomplete, so its run does not count as done.
   */
  readonly signal: AbortSignal
  /** The name of the run and the number of this attempt. */
  readonly run: HeldRun
}

/** The work of one attempt at a run. Returning completes the run, and throwing fails the attempt. */
export type RunWork<Result> = (attempt: RunAttempt) => Promise<Result> | Result

/**
 * The result of `once`: either this call executed the work, or another had completed the run, which `run` describes.
 */
export type OnceResult<Result> =
  | { readonly ran: true; readonly result: Result }
  | { readonly ran: false; readonly run: RunInfo }

/**
 * The schedule of a job, in one of three forms:
 *
 * - a cron expression with an IANA time zone, such as `{ cron: '30 2 * * *', timeZone: 'Europe/Berlin' }`;
 * - a cron expression alone, which is evaluated in the `timeZone` option or else in UTC, never in the machine's zone;
 * - a function that returns the first scheduled time later than `after`, or null if there is none. It must return the
 *   same times on every machine, whenever it is called.
 */
export type When = string | { readonly cron: string; readonly timeZone: string } | ((after: Date) => Date | null)

/** The work of a scheduled job. `plannedAt` is the scheduled time of the run, or when an operator requested an extra one. */
export type ScheduledWork = (attempt: RunAttempt & { readonly plannedAt: Date }) => unknown

/** The options of `schedule`. */
export interface ScheduleOptions extends Omit<OnceOptions, 'waitMs' | 'onQueued'> {
  /** The IANA time zone of a cron expression that is given alone, such as `Europe/Berlin`. Default: UTC. */
  readonly timeZone?: string | undefined
  /**
   * On startup, also executes the latest run that was due within this time, unless it is already done. A run that
   * has begun is joined in any case. Default: 30,000 if the job executed the run before it, and otherwise 0.
   */
  readonly catchUpMs?: number | undefined
  /**
   * Delays each run by a pseudorandom time below this, and by at most half the time to the next run. All processes
   * compute the same delay. Default: 0.
   */
  readonly jitterMs?: number | undefined
  /**
   * A run whose first attempt cannot start within this time after its scheduled time and jitter is missed. At least
   * 1,000. Default: until the next run is due.
   */
  readonly startDeadlineMs?: number | undefined
  /**
   * How long a run in progress may continue after `stop()`, `signal` or `client.close()`, before its work is asked to
   * stop. Its lease is renewed meanwhile. 0 asks it at once. Default: no limit.
   */
  readonly drainMs?: number | undefined
  /** Stops the schedule when it aborts, like `stop`. A run in progress may finish; see `drainMs`. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called when an attempt of this client fails, as soon as its work loses the lock (`lock_lost`), when a run is given up
   * (`attempts_exhausted`), and when runs are missed or skipped during a pause (`run_missed`). Default: a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** A running schedule. It keeps the process alive until it is stopped, its client is closed, or no runs remain. */
export interface Schedule extends AsyncDisposable {
  /** The name of the job. */
  readonly name: string
  /**
   * When the next run is due, including its jitter; null if there will be none. Once the scheduler has read the job,
   * this skips a run that a run of the previous schedule stands in for.
   */
  readonly next: Date | null
  /**
   * Stops starting new runs. Resolves when any running work has finished, unless that work makes the call. If the
   * work loses its lock, the wait ends at most `timeoutMs` later.
   */
  stop(): Promise<void>
}
