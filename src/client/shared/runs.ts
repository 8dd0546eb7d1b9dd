// Runs of jobs, as far as every lock can be taken for one: the types that users see, and the checks of their options.
import type { limits } from '../../api/limits.ts'
import type { EndedBy, RunOutcome, RunState } from '../../base/enums.ts'
import { invalid, mustBe } from './invalid.ts'
import type { CallOptions, ShareOptions } from './types.ts'

/** Clusters know these from version 4 on. */
export interface RunOptions {
  /**
   * Names a run of the job that the lock stands for, such as a date: 1 to 128 bytes. The lock is granted for it until
   * one holder has done it. From then on the call rejects with `already_done`.
   */
  readonly once?: string | undefined
  /** After so many attempts that failed or were lost, calls reject with `attempts_exhausted`: 1 to 1000. Default: 3. */
  readonly maxAttempts?: number | undefined
}

export interface ReleaseOptions extends CallOptions {
  /**
   * Of a lock taken with `once`. Default: `done`. If you say `done` yourself, that is sent even when the lock was lost,
   * and counts unless the next attempt has begun.
   */
  readonly outcome?: RunOutcome | undefined
}

/** The run that a lock is held for. */
export interface HeldRun {
  readonly name: string
  /** From 1. After the first, somebody may have done a part of the work, or all of it. */
  readonly attempt: number
}

/** A run with its last attempt, at the time of the answer. */
export interface RunInfo extends HeldRun {
  /** A later version may have other states. */
  readonly state: RunState
  readonly maxAttempts: number
  readonly owner: string | null
  readonly token: number
  /** In UTC, as `toISOString` writes it. For people: it comes from the clock of a node. */
  readonly startedAt: string
  /** Both are absent while it is running. */
  readonly endedAt?: string | undefined
  readonly endedBy?: EndedBy | undefined
}

export const runAttemptsMax: (typeof limits)['runAttemptsMax'] = 1000
const runBytesMax = 128

/** The run in a grant or a holder of the API; null if it has none. */
export function heldRunIn({
  run,
  attempt,
}: {
  run?: string | undefined
  attempt?: number | undefined
}): HeldRun | null {
  return run === undefined || attempt === undefined ? null : { name: run, attempt }
}

/** Throws `invalid_option`. */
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
