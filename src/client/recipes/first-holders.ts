// Derives the first holder of a lock from its events, for `observe` and `holdfast watch`.
import type { StreamReader } from '../calls/stream-reader.ts'
import type { Holder } from '../types/status.ts'

export interface FirstHolder {
  /** The longest-standing holder; null if the lock is free. */
  readonly holder: Holder | null
  readonly queueLength: number
}

/**
 * Yields a lock's first holder initially and whenever it or its metadata changes. The gap in a handover to the next
 * waiter is not reported, because no client could have found the lock free. But waiters do not prove a handover, because
 * the lock may be withheld from them. If no further event has arrived, a read of the lock decides.
 */
export async function* firstHolders(reader: StreamReader): AsyncGenerator<FirstHolder, void> {
  let holders = new Map<number, Holder>()
  let queueLength = 0
  let isSynced = false
  let lastYielded: string | null = null
  for await (const batch of reader) {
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
      const now = JSON.stringify([holder?.token, holder?.metadata])
      if (!isSynced || now === lastYielded) continue
      const next = batch[index + 1]
      if (holder === null && next?.type === 'resting') continue
      if (holder === null && queueLength > 0 && (next !== undefined || (await reader.isHeld()))) continue
      lastYielded = now
      yield { holder, queueLength }
    }
  }
}
