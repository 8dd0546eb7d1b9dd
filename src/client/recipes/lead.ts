// Implements `lead`, which runs a function during each term of leadership until the function has finished.
import { leftMs } from '../runtime/clock.ts'
import type { Period } from '../runtime/clock.ts'
import { categoryOf, closed, isHoldfastError } from '../types/errors.ts'
import { report, runGuarded } from '../runtime/report.ts'
import { listenTo } from '../runtime/stop-signal.ts'
import type { AcquireOptions, ClientWork, LeadOptions } from '../types/locks.ts'
import { campaignFailed, leaderMetadata, runCampaign } from './campaign.ts'
import type { TermEnd } from './campaign.ts'
import type { ClientContext } from '../leases/context.ts'
import { rejectLazyResult } from './lazy-work.ts'
import type { HeldLock } from '../leases/lock.ts'
import type { Nested } from '../leases/scope.ts'
import { runUnderLock } from './with-lock.ts'
import type { WorkContext } from './with-lock.ts'

export interface LeadRequest {
  readonly name: string
  readonly options: LeadOptions
  readonly work: ClientWork<unknown>
}

/** Waits until a term starts. The signal of `options` ends the wait. */
export type EnterTerm = (name: string, options: Nested<AcquireOptions>) => Promise<HeldLock>

/** The scope and the resources are those of the client or session that the campaign ends with. */
type LeadContext = WorkContext & Pick<ClientContext, 'closing'>

type ErrorReporter = (subject: string, error: unknown) => void

/**
 * Resolves when the work returns while still leading, or when the caller or the client stops the campaign. If `onError`
 * throws or rejects, that stops the campaign in the same way, and this call rejects.
 */
export async function lead(
  context: LeadContext,
  { name, options: given, work }: LeadRequest,
  enter: EnterTerm,
): Promise<void> {
  const { signal: caller, onError } = given
  if (caller?.aborted === true || context.closing.aborted) return
  const stopping = new AbortController()
  const leave = caller === undefined ? null : listenTo(caller, () => stopping.abort(caller.reason))
  let leadership: HeldLock | null = null
  const leaveClient = listenTo(context.closing, () => {
    leadership?.interrupt(closed('the client'))
    stopping.abort()
  })
  const options = { ...given, signal: stopping.signal, waitMs: Infinity, metadata: leaderMetadata(given) }
  const callbackErrors: unknown[] = []
  const onCallbackError = (error: unknown): void => {
    if (stopping.signal.aborted) return report(`onError of the election ${name} failed`, error)
    callbackErrors.push(error)
    stopping.abort(error)
  }
  // The campaign does not wait for the callback, which may be slow or may itself wait for the campaign to end.
  const reportError: ErrorReporter = (subject, error) =>
    onError === undefined ? report(subject, error) : void runGuarded(() => onError(error), onCallbackError)
  try {
    await runCampaign(context, {
      signal: stopping.signal,
      enter: (stop) => enter(name, { ...options, signal: stop }),
      serve: (lock) => serveTerm(context, (leadership = lock), { name, options, work }, reportError),
      onError: (error) => reportError(campaignFailed(name), error),
    })
  } finally {
    leave?.()
    leaveClient()
    stopping.abort()
  }
  if (callbackErrors.length > 0) throw callbackErrors[0]
}

async function serveTerm(
  context: LeadContext,
  lock: HeldLock,
  request: LeadRequest,
  reportError: ErrorReporter,
): Promise<TermEnd> {
  const { name, options } = request
  const { clock } = context.environment
  let hasFinished = false
  let remaining: Period = { from: clock.now(), ms: 0 }
  const work: ClientWork<unknown> = async (held) => {
    const result = await request.work(held)
    rejectLazyResult('lead', name, result)
    remaining = { from: clock.now(), ms: lock.remainingMs() }
    hasFinished = lock.loss === null && lock.revocation === null
    return result
  }
  try {
    await runUnderLock(context, lock, { method: 'lead', name, options, work })
    return 'finished'
  } catch (error) {
    if (isHoldfastError(error) && error.code === 'lock_lost' && error.details.lock === name) {
      const { endedBy } = error.details
      // If another caller has ended the lock before its deadline, the work may have returned without leadership.
      const wasTaken = endedBy === 'broken' || leftMs(remaining, clock.now()) > 0
      // The signal of unfinished work has already reported the loss.
      if (hasFinished ? wasTaken : lock.loss !== null || endedBy !== undefined) return 'lost'
    }
    const subject = hasFinished
      ? `the work of lead() has finished, but the release of the election ${name} failed`
      : `the work of lead() failed, so this client stepped down in the election ${name}`
    if (!context.scope.hasEnded && options.signal?.aborted !== true) reportError(subject, error)
    // Libraries have their own errors for an abort, so a failure during a shutdown is only a warning.
    else if (categoryOf(error) !== 'canceled') report(subject, error)
    return hasFinished ? 'finished' : 'failed'
  }
}
