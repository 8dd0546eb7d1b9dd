// Implements `lead`, which runs a function during each term of leadership until the function has finished.
import { leftMs } from '../runtime/clock.ts'
import type { Period } from '../runtime/clock.ts'
import { closed, isHoldfastError } from '../types/errors.ts'
import type { AcquireOptions, ClientWork, LeadOptions } from '../types/locks.ts'
import { campaignFailed, leaderMetadata } from './campaign.ts'
import type { TermEnd } from './campaign.ts'
import type { ClientContext } from '../leases/context.ts'
import { rejectLazyResult } from './lazy-work.ts'
import type { HeldLock } from '../leases/lock.ts'
import type { Nested } from '../leases/scope.ts'
import { superviseCampaign } from './supervisor.ts'
import type { Supervisor } from './supervisor.ts'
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

/** Resolves when the work returns while still leading. It also ends as `superviseCampaign` describes. */
export function lead(
  context: LeadContext,
  { name, options: given, work }: LeadRequest,
  enter: EnterTerm,
): Promise<void> {
  let leadership: HeldLock | null = null
  const supervision = {
    signal: given.signal,
    onError: given.onError,
    subject: `the election ${name}`,
    onClientClosing: () => leadership?.interrupt(closed('the client')),
  }
  return superviseCampaign<HeldLock>(context, supervision, (supervisor) => {
    const options = { ...given, signal: supervisor.signal, waitMs: Infinity, metadata: leaderMetadata(given) }
    return {
      enter: (stop) => enter(name, { ...options, signal: stop }),
      serve: (lock) => {
        leadership = lock
        lock.leaderMetadata = options.metadata
        return serveTerm(context, lock, { name, options, work }, supervisor)
      },
      onError: (error) => supervisor.reportError(campaignFailed(name), error),
    }
  })
}

async function serveTerm(
  context: LeadContext,
  lock: HeldLock,
  request: LeadRequest,
  supervisor: Supervisor,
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
      // The signal of unfinished work has already reported the loss, which may be that of its session's member lock.
      const wasReported = lock.loss !== null || endedBy !== undefined || context.scope.hasEnded
      if (hasFinished ? wasTaken : wasReported) return 'lost'
    }
    const subject = hasFinished
      ? `the work of lead() has finished, but the release of the election ${name} failed`
      : `the work of lead() failed, so this client stepped down in the election ${name}`
    supervisor.reportFailedTerm(subject, error)
    return hasFinished ? 'finished' : 'failed'
  }
}
