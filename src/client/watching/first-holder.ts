import type { Holder } from '../shared/errors.ts'
import type { Batch } from './subscription.ts'

export interface FirstHolder {
  /** The longest-standing holder; null if the lock is free. */
  readonly holder: Holder | null
  readonly queueLength: number
}

/**
 * Yields a lock's first holder initially and whenever it or its metadata changes. The gap in a handover to the next
 * waiter is not reported, because no client could have found the lock free.
 */
export async function* firstHolders(batches: AsyncIterable<Batch>): AsyncGenerator<FirstHolder, void> {
  let holders = new Map<number, Holder>()
  let queueLength = 0
  let isSynced = false
  let lastYielded: string | null = null
  for await (const batch of batches) {
    for (const [index, event] of batch.entries()) {
      if ('lock' in event) queueLength = event.queueLength
      if ('holder' in event) {
        if (event.endedBy === undefined) holders.set(event.holder.token, event.holder)
        else holders.delete(event.holder.token)
      } else if (event.type === 'reset') {
        holders.clear()
        queueLength = 0
        isSynced = false
      } else if (event.type === 'synced') {
        // Sort by token, because new grants may have been interleaved with the events of the initial state.
        holders = new Map([...holders].sort(([a], [b]) => a - b))
        isSynced = true
      }
      const [holder = null] = holders.values()
      const isPassedOn = holder === null && (queueLength > 0 || batch[index + 1]?.type === 'resting')
      const now = JSON.stringify([holder?.token, holder?.metadata])
      if (!isSynced || isPassedOn || now === lastYielded) continue
      lastYielded = now
      yield { holder, queueLength }
    }
  }
}
