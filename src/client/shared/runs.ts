import type { limits } from '../../api/limits.ts'
import type { EndedBy, RunOutcome, RunState } from '../../base/enums.ts'
import { invalid, mustBe } from './invalid.ts'
import type { CallOptions, ShareOptions } from './types.ts'

/** Options for acquiring a lock for one run of a job. They require cluster version 4. */
export interface RunOptions {
  /**
   * The name of a run of the job that this lock represents, such as a date: 1 to 128 bytes. The lock is granted for
   * this run until one holder completes it. After that, the call rejects with `already_done`.
   */
  readonly once?: string | undefined
  /**
   * After this many failed or lost attempts at the run, calls reject with `attempts_exhausted`. 1 to 1000. Default: 3.
   */
  readonly maxAttempts?: number | undefined
}

export interface ReleaseOptions extends CallOptions {
  /**
   * The outcome of the run, for a lock acquired with `once`. Default: `done`. An explicit `done` is sent even if the
   * lock was lost, and is accepted unless the next attempt has started.
   */
  readonly outcome?: RunOutcome | undefined
}

/** The job run for which a lock is held. */
export interface HeldRun {
  readonly name: string
  /** The attempt number, starting at 1. On a later attempt, an earlier holder may have done some or all of the work. */
  readonly attempt: number
}

/** A job run and its latest attempt, at the time of the response. */
export interface RunInfo extends HeldRun {
  /** The state of the run. A later cluster version may add states. */
  readonly state: RunState
  readonly maxAttempts: number
  readonly owner: string | null
  readonly token: number
  /** When the attempt started, as an ISO 8601 string in UTC. For display only: it comes from a node's clock. */
  readonly startedAt: string
  /** When the attempt ended. This and `endedBy` are absent while it is running. */
  readonly endedAt?: string | undefined
  readonly endedBy?: EndedBy | undefined
}

export const runAttemptsMax: (typeof limits)['runAttemptsMax'] = 1000
const runBytesMax = 128

/** Extracts the run from a grant or holder in an API response; null if it has none. */
export function heldRunIn({
  run,
  attempt,
}: {
  run?: string | undefined
  attempt?: number | undefined
}): HeldRun | null {
  return run === undefined || attempt === undefined ? null : { name: run, attempt }
}

/** Throws `invalid_option` if `once` or `maxAttempts` is invalid or conflicts with the lock mode. */
export function checkRun({ once, maxAttempts, mode = 'exclusive', limit }: RunOptions & ShareOptions): void {
  if (once === undefined) {
    if (maxAttempts !== undefined) throw invalid('maxAttempts', 'makes sense only with `once`')
    return
  }
  checkRunName(once)
  if (mode !== 'exclusive' || limit !== undefined)
    throw invalid('once', 'needs the lock alone: a run has one holder at a time')
  if (
    maxAttempts !== undefined &&
    !(Number.isInteger(maxAttempts) && maxAttempts >= 1 && maxAttempts <= runAttemptsMax)
  )
    throw mustBe('maxAttempts', `a whole number from 1 to ${runAttemptsMax}`, maxAttempts)
}

export function checkRunName(name: unknown): void {
  const isText = typeof name === 'string' && name !== '' && name === name.trim()
  if (isText && Buffer.byteLength(name) <= runBytesMax && !/[\p{Cc}\p{Cs}\ufeff]/u.test(name)) return
  const rule = `the name of a run (1 to ${runBytesMax} bytes, no control characters, no white space at either end)`
  throw mustBe('once', rule, name)
}
