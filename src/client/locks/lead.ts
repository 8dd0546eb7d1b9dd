import { isPermanent, leaderMetadata, backOffCampaign } from './campaign.ts'
import type { ClientContext } from './client-context.ts'
import { isHoldfastError } from '../shared/errors.ts'
import type { LeadOptions, ClientWork } from '../shared/types.ts'
import { withLock } from './with-lock.ts'

export interface LeadRequest {
  readonly name: string
  readonly options: LeadOptions
  readonly work: ClientWork<unknown>
}

/**
 * Runs `work` during each leadership term. If it fails, the client steps down, backs off and queues again. Resolves
 * when the work returns while still leading, or when the caller or the client stops the campaign.
 */
export async function lead(context: ClientContext, { name, options, work }: LeadRequest): Promise<void> {
  const { signal, onError = warn } = options
  const acquireOptions = { ...options, waitMs: Infinity, metadata: leaderMetadata(options) }
  const isStopped = (): boolean => context.scope.hasEnded || signal?.aborted === true
  for (let failures = 0; !isStopped(); failures++) {
    let hasStarted = false
    try {
      const term: ClientWork<unknown> = (held) => {
        hasStarted = true
        return work(held)
      }
      return void (await withLock(context, { name, options: acquireOptions, work: term }))
    } catch (error) {
      if (isStopped()) return
      if (!hasStarted && isPermanent(error)) throw error
      if (hasStarted) failures = 0
      // Losing leadership is not reported as an error of the work.
      const wasLost = isHoldfastError(error) && error.code === 'lock_lost' && error.details.lock === name
      if (hasStarted && !wasLost) onError(error)
    }
    await backOffCampaign(context, { failures, signal })
  }
}

function warn(error: unknown): void {
  const why = error instanceof Error ? (error.stack ?? error.message) : String(error)
  process.emitWarning(`work as a leader failed, and another candidate may lead now: ${why}`, 'HoldfastWarning')
}
