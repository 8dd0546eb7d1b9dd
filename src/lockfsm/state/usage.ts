// Accounts for the table's usage: the number of records per identity, for quotas, and the estimated bytes, for the
// memory limit. Both depend only on the records, so a member that loaded a checkpoint agrees with one that replayed the
// log.
import { costs, textBytes } from '../collections/memory-costs.ts'
import { defaultStoredOptions, isDefault, storedOptions } from './lock-options.ts'
import type { RunRecord } from './record-types.ts'
import { assert } from '../../base/assert.ts'
import type { LockState, Request, Session } from './state.ts'
import type { StoredOptions } from './lock-options.ts'

/** Returns the identity that owns the session or request, or null if it has none. */
export function identityOf(item: Session | Request): string | null {
  return item.kind === 'session' ? item.identity : item.options.identity
}

/** Returns the options with `identity` as their owner, reusing the account's shared object if possible. */
export function optionsWithOwner(
  { accounts }: LockState,
  options: StoredOptions,
  identity: string | null,
): StoredOptions {
  if (identity === null) return options
  return (
    (options === defaultStoredOptions ? accounts.get(identity)?.defaultOptions : undefined) ??
    storedOptions(options, identity)
  )
}

/** Returns the record's weight in quotas and budgets. A multi-lock waiter counts once per lock. */
export function weightOf(item: Session | Request): number {
  return item.kind === 'request' && item.token === null ? 1 + (item.options.others?.length ?? 0) : 1
}

export function addToAccount({ accounts }: LockState, item: Session | Request): void {
  const identity = identityOf(item)
  if (identity === null) return
  const account = accounts.get(identity)
  if (account === undefined)
    accounts.set(identity, { count: weightOf(item), defaultOptions: storedOptions(defaultStoredOptions, identity) })
  else account.count += weightOf(item)
}

export function removeFromAccount({ accounts }: LockState, item: Session | Request): void {
  const identity = identityOf(item)
  if (identity === null) return
  const account = accounts.get(identity)
  assert(account !== undefined, 'the owner of a record has an account')
  account.count -= weightOf(item)
  if (account.count === 0) accounts.delete(identity)
}

export function usedBy({ accounts }: LockState, identity: string): number {
  return accounts.get(identity)?.count ?? 0
}

/** Counts the sessions and requests that were created without an identity. */
export function countOwnerless({ accounts, sessions, held, waiting, multiLockWaits }: LockState): number {
  let count = sessions.size + held + waiting - multiLockWaits.requests + multiLockWaits.count
  for (const account of accounts.values()) count -= account.count
  return count
}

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
  const { identity, once, revocation, key } = options
  const texts = textBytes(identity) + textBytes(once?.run ?? null) + textBytes(revocation?.reason ?? null)
  return costs.options + texts + textBytes(key?.value ?? null)
}
