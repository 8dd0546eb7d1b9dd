import { costs, textBytes } from '../memory/costs.ts'
import type { LockState, Request, Session } from './state.ts'
import { defaultStoredOptions, isDefault } from './terms.ts'
import type { StoredOptions } from './terms.ts'
import type { RunRecord } from './record-types.ts'

/** Returns the estimated size of the table, which is compared with the memory limit. */
export function usedBytes({ liveBytes, waiting, tombstones, endedTokens, jobs }: LockState): number {
  const endedBytes = tombstones.count * costs.tombstone + tombstones.nameBytes + endedTokens.bytes
  return liveBytes + waiting * costs.call + jobs.byName.size * costs.job + endedBytes
}

/** The estimated size of a record. It is added to `liveBytes` on creation or load, and subtracted at its end. */
export function bytesOf(item: Session | Request): number {
  if (item.kind === 'session') return sessionBytes(item)
  const texts = textBytes(item.id) + textBytes(item.lock.name) + textBytes(item.owner) + textBytes(item.metadata)
  const bytes = costs.request + optionsBytes(item.options) + texts
  const { others } = item.options
  if (others === null) return bytes
  const names = others.reduce((sum, name) => sum + costs.otherLock + textBytes(name), 0)
  // A multi-lock waiter counts as the grants that it may become, each with one of the lock names.
  return item.token === null ? (1 + others.length) * bytes + 2 * names : bytes + names
}

function sessionBytes({ requestId, name, identity, metadata, taken, revocation }: Session): number {
  const texts = textBytes(requestId) + textBytes(name) + textBytes(identity) + textBytes(metadata)
  const takenBytes = taken?.reduce((sum, { reason }) => sum + costs.takenGrant + textBytes(reason), 0) ?? 0
  return costs.session + texts + takenBytes + textBytes(revocation?.reason ?? null)
}

/** The estimated size of a job run's record. */
export function runBytes({ lock, name, requestId, owner, identity }: RunRecord): number {
  return costs.run + textBytes(lock) + textBytes(name) + textBytes(requestId) + textBytes(owner) + textBytes(identity)
}

/** Default options cost nothing, because requests share one object for them, with or without an identity. */
function optionsBytes(options: StoredOptions): number {
  if (options === defaultStoredOptions || isDefault(options)) return 0
  const { identity, once, revocation } = options
  return costs.options + textBytes(identity) + textBytes(once?.run ?? null) + textBytes(revocation?.reason ?? null)
}
