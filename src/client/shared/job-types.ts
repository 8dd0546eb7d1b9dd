// The types that users of `client.once` and `client.schedule` see. What types.ts says of all types holds here, too.
import type { HeldRun, RunInfo } from './runs.ts'
import type { ClientLock, WithLockOptions } from './types.ts'

export interface OnceOptions extends Omit<WithLockOptions, 'once' | 'mode' | 'limit' | 'permits'> {
  /** How long to stand by while others are at it. Default: until the run is done or given up. */
  readonly waitMs?: number | undefined
}

export interface RunAttempt {
  readonly lock: ClientLock
  readonly token: number
  /** Work that returns after this has aborted may have stopped halfway, so its run does not count as done. */
  readonly signal: AbortSignal
  readonly run: HeldRun
}

/** The run is done when this returns, and the attempt has failed when it throws. */
export type RunWork<Result> = (attempt: RunAttempt) => Promise<Result> | Result

/** The run is done: by this call, or as `run` says. */
export type Ran<Result> =
  | { readonly ran: true; readonly result: Result }
  | { readonly ran: false; readonly run: RunInfo }

/**
 * When a job is due:
 *
 * - a cron expression with an IANA time zone, such as `{ cron: '30 2 * * *', timeZone: 'Europe/Berlin' }`;
 * - a cron expression alone, which is in UTC, whatever the zone of the machine;
 * - a function that returns the first planned time later than `after`, or null if there is none. It must plan the same
 *   times on every machine, whenever it is asked.
 */
export type When = string | { readonly cron: string; readonly timeZone: string } | ((after: Date) => Date | null)

export type ScheduledWork = (attempt: RunAttempt & { readonly plannedAt: Date }) => unknown

export interface ScheduleOptions extends Omit<OnceOptions, 'waitMs'> {
  /** A new schedule begins with the last run that was due within so long before, unless that is done. Default: 0. */
  readonly catchUpMs?: number | undefined
  /** How long this client pauses before it tries a run again; twice as long each time. Default: 10,000. */
  readonly retryMs?: number | undefined
  /** Ends the schedule, and asks work under way to stop. */
  readonly signal?: AbortSignal | undefined
  /** Called when an attempt of this client has failed, or a run was given up. Default: a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Keeps the process alive until it is stopped, its client is closed, or no more runs are planned. */
export interface Schedule extends AsyncDisposable {
  readonly name: string
  /** When the next run is due; null if there will be none. */
  readonly next: Date | null
  /** Begins nothing more. Resolves when work under way has ended by itself, so that work must not wait for it. */
  stop(): Promise<void>
}
