import { isPermanent, leaderMetadata, pauseBeforeCampaign } from './campaign.ts'
import type { ClientContext } from './client-context.ts'
import { isHoldfastError } from '../shared/errors.ts'
import type { LeadOptions, ClientWork } from '../shared/types.ts'
import { withLock } from './with-lock.ts'

export interface Leading {
  readonly name: string
  readonly options: LeadOptions
  readonly work: ClientWork<unknown>
}

/**
 * Runs `work` during each leadership term. If it fails, the client steps down, backs off and queues again. Resolves
 * when the work returns while still leading, or when the caller or the client stops the campaign.
 */
export async function lead(context: ClientContext, { name, options, work }: Leading): Promise<void> {
  const { signal, onError = warn } = options
  const asked = { ...options, waitMs: Infinity, metadata: leaderMetadata(options) }
  const isOver = (): boolean => context.scope.isOver || signal?.aborted === true
  for (let failures = 0; !isOver(); failures++) {
    let hasBegun = false
    try {
      const term: ClientWork<unknown> = (held) => {
        hasBegun = true
        return work(held)
      }
      return void (await withLock(context, { name, options: asked, work: term }))
    } catch (error) {
      if (isOver()) return
      if (!hasBegun && isPermanent(error)) throw error
      if (hasBegun) failures = 0
      // Losing leadership is not reported as an error of the work.
      const wasLost = isHoldfastError(error) && error.code === 'lock_lost' && error.details.lock === name
      if (hasBegun && !wasLost) onError(error)
    }
    await pauseBeforeCampaign(context, { failures, signal })
  }
}

function warn(error: unknown): void {
  const why = error instanceof Error ? (error.stack ?? error.message) : String(error)
  process.emitWarning(`work as a leader failed, and another candidate may lead now: ${why}`, 'HoldfastWarning')
}
