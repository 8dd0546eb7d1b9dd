// Decides what a holder reports for its attempt at a job run. The client and `holdfast run` share this rule.
import { inspect } from 'node:util'
import type { RunOutcome } from '../../base/enums.ts'
import type { limits } from '../../api/limits.ts'
import { isHoldfastError } from '../types/errors.ts'

export interface AttemptReport {
  readonly outcome: RunOutcome
  readonly cause?: string | undefined
}

/** A request to stop the work before its end. */
export interface StopRequest {
  /** The process is shutting down, as opposed to having lost its lock or run out of time. */
  readonly isShutdown: boolean
  readonly cause: string
}

const causeMax: typeof limits.labelMax = 256

/**
 * Work that was told to stop may have ended halfway, so it has not completed its run even if it ended normally.
 * `failure` is null if the work returned, or exited with 0.
 */
export function reportOf(failure: string | null, stop: StopRequest | null): AttemptReport {
  if (stop !== null) return { outcome: stop.isShutdown ? 'interrupted' : 'failed', cause: stop.cause }
  return failure === null ? { outcome: 'done' } : { outcome: 'failed', cause: failure }
}

/** Interprets the reason of a lock's aborted signal. A caller's `AbortSignal.timeout` is not a shutdown. */
export function stopRequestOf(reason: unknown): StopRequest {
  const cause = describeFailure(reason)
  if (!isHoldfastError(reason)) return { isShutdown: false, cause }
  const isTimeout = reason.cause instanceof Error && reason.cause.name === 'TimeoutError'
  return { isShutdown: reason.code === 'closed' || (reason.code === 'aborted' && !isTimeout), cause }
}

/** Describes any thrown value without throwing. */
export function describeFailure(error: unknown): string {
  // The message of an error can be any value, such as a list that was copied from a response.
  const cause = error instanceof Error ? error.message || error.name : error
  return typeof cause === 'string' ? cause : inspect(cause, { depth: 1, breakLength: Infinity })
}

/** Shortens a cause to one line that the API accepts, because an invalid cause must not prevent a release. */
export function causeText(cause: unknown): string {
  const line = describeFailure(cause)
    .slice(0, 4 * causeMax)
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim()
  const short = line.length > causeMax ? `${line.slice(0, causeMax - 1)}…` : line
  return short.replaceAll(/\p{Cs}/gu, '\ufffd')
}
