// Observes what happens to locks in the cluster, independently of what their holders are told.
import type { LockClient } from '../../../src/client/index.ts'

/** Resolves, once it is watching, to a live map from each lock to the `Fate` of its first grant. */
export function watchFates(observer: LockClient): Promise<ReadonlyMap<string, string>> {
  const fates = new Map<string, string>()
  return new Promise((resolve, reject) => {
    const watch = async () => {
      for await (const event of observer.watch({ prefix: '' })) {
        if (event.type === 'synced') resolve(fates)
        if (!('holder' in event) || (fates.get(event.lock) ?? 'kept') !== 'kept') continue
        fates.set(event.lock, event.endedBy === 'session_closed' ? 'released' : (event.endedBy ?? 'kept'))
      }
    }
    watch().catch(reject)
  })
}
