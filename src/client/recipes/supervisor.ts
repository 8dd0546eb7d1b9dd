// Runs a campaign on behalf of a caller, as `lead` and `runInSession` do. It stops the campaign when the caller aborts
// or the client closes, and decides which errors reach the caller's `onError`.
import type { ClientContext } from '../leases/context.ts'
import { report, runGuarded } from '../runtime/report.ts'
import { listenTo } from '../runtime/stop-signal.ts'
import { categoryOf } from '../types/errors.ts'
import type { LeadOptions } from '../types/locks.ts'
import { runCampaign } from './campaign.ts'
import type { Campaign, CampaignContext } from './campaign.ts'

export interface SupervisionOptions extends Pick<LeadOptions, 'signal' | 'onError'> {
  /** The campaign, as warnings name it. */
  readonly subject: string
  /** Called just before a closing client aborts the supervisor's signal. */
  readonly onClientClosing?: () => void
}

export interface Supervisor {
  /** Aborts when the campaign must stop. */
  readonly signal: AbortSignal
  /** Passes the error to `onError`. Without that callback, it emits a warning that starts with `subject`. */
  reportError(subject: string, error: unknown): void
  /** Like `reportError`, unless the campaign is stopping. */
  reportFailedTerm(subject: string, error: unknown): void
}

/**
 * Resolves when a term has finished, or when the caller or the client stops the campaign. If `onError` throws or rejects,
 * that stops the campaign in the same way, and this call rejects.
 */
export async function superviseCampaign<Term>(
  context: CampaignContext & Pick<ClientContext, 'closing'>,
  options: SupervisionOptions,
  createCampaign: (supervisor: Supervisor) => Omit<Campaign<Term>, 'signal'>,
): Promise<void> {
  const { signal: caller, onError } = options
  if (caller?.aborted === true || context.closing.aborted) return
  const stopping = new AbortController()
  const { signal } = stopping
  const leave = caller === undefined ? null : listenTo(caller, () => stopping.abort(caller.reason))
  const leaveClient = listenTo(context.closing, () => {
    options.onClientClosing?.()
    stopping.abort()
  })
  const callbackErrors: unknown[] = []
  const onCallbackError = (error: unknown): void => {
    if (signal.aborted) return report(`onError of ${options.subject} failed`, error)
    callbackErrors.push(error)
    stopping.abort(error)
  }
  // The campaign does not wait for the callback, which may be slow or may itself wait for the campaign to end.
  const reportError = (subject: string, error: unknown): void =>
    onError === undefined ? report(subject, error) : void runGuarded(() => onError(error), onCallbackError)
  const reportFailedTerm = (subject: string, error: unknown): void => {
    if (!context.scope.hasEnded && !signal.aborted) reportError(subject, error)
    // Libraries have their own errors for an abort, so a failure during a shutdown is only a warning.
    else if (categoryOf(error) !== 'canceled') report(subject, error)
  }
  try {
    await runCampaign(context, { ...createCampaign({ signal, reportError, reportFailedTerm }), signal })
  } finally {
    leave?.()
    leaveClient()
    stopping.abort()
  }
  if (callbackErrors.length > 0) throw callbackErrors[0]
}
