// Accounts for the table's usage: the number of records per identity, for quotas, and the estimated bytes, for the
// memory limit. Both depend only on the records, so a member that loaded a checkpoint agrees with one that replayed the
// log.
import { assert } from '../../base/assert.ts'
import type { LockState, Request, Session } from './state.ts'
import { defaultStoredOptions, storedOptions } from './terms.ts'
import type { StoredOptions } from './terms.ts'

/** Returns the identity that owns the session or request, or null if it has none. */
export function identityOf(item: Session | Request): string | null {
  return item.kind === 'session' ? item.identity : item.options.identity
}

/** Returns the options with `identity` as their owner, reusing the account's shared object if possible. */
export function optionsWithOwner({ accounts }: LockState, options: StoredOptions, identity: string | null): StoredOptions {
  if (identity === null) return options
  return (options === defaultStoredOptions ? accounts.get(identity)?.defaultOptions : undefined) ?? storedOptions(options, identity)
}

/** Returns the record's weight in quotas and budgets. A multi-lock waiter counts once per lock. */
export function weightOf(item: Session | Request): number {
  return item.kind === 'request' && item.token === null ? 1 + (item.options.others?.length ?? 0) : 1
}

export function addToAccount({ accounts }: LockState, item: Session | Request): void {
  const identity = identityOf(item)
  if (identity === null) return
  const account = accounts.get(identity)
  if (account === undefined) accounts.set(identity, { count: weightOf(item), defaultOptions: storedOptions(defaultStoredOptions, identity) })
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
