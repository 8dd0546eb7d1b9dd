// How much memory the lock table counts for what it holds. The count follows from the records alone, so a member that
// has loaded them has the same as one that lived through the history.
import { costs, textBytes } from '../memory/costs.ts'
import type { LockState, Request, Session } from './state.ts'
import { alone, isOrdinary } from './terms.ts'
import type { HeldTerms } from './terms.ts'
import type { RunRecord } from './jobs.ts'

export function usedBytes({ livingBytes, waiting, remembered, endedTokens, jobs }: LockState): number {
  const endedBytes = remembered.count * costs.remembered + remembered.nameBytes + endedTokens.bytes
  return livingBytes + waiting * costs.call + jobs.byName.size * costs.job + endedBytes
}

/** Added to `livingBytes` when it is made or loaded, and subtracted when it ends. */
export function bytesOf(item: Session | Request): number {
  if (item.kind === 'session') return sessionBytes(item)
  const texts = textBytes(item.id) + textBytes(item.lock.name) + textBytes(item.owner) + textBytes(item.metadata)
  const bytes = costs.request + termsBytes(item.terms) + texts
  const { others } = item.terms
  if (others === null) return bytes
  const names = others.reduce((sum, name) => sum + costs.otherLock + textBytes(name), 0)
  // A wait for several locks counts as the grants that it may become, each with one of the names.
  return item.token === null ? (1 + others.length) * bytes + 2 * names : bytes + names
}

function sessionBytes({ requestId, name, identity, metadata, taken, revocation }: Session): number {
  const texts = textBytes(requestId) + textBytes(name) + textBytes(identity) + textBytes(metadata)
  const takenBytes = taken?.reduce((sum, { reason }) => sum + costs.takenGrant + textBytes(reason), 0) ?? 0
  return costs.session + texts + takenBytes + textBytes(revocation?.reason ?? null)
}

/** The same for a run of a job. */
export function runBytes({ lock, name, requestId, owner, identity }: RunRecord): number {
  return costs.run + textBytes(lock) + textBytes(name) + textBytes(requestId) + textBytes(owner) + textBytes(identity)
}

/** Requests that ask for nothing special share their terms, with or without an identity. */
function termsBytes(terms: HeldTerms): number {
  if (terms === alone || isOrdinary(terms)) return 0
  const { identity, once, revocation } = terms
  return costs.terms + textBytes(identity) + textBytes(once?.run ?? null) + textBytes(revocation?.reason ?? null)
}
