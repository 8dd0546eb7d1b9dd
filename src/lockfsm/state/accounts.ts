// How much each identity has in the table. It follows from the records, each of which carries the name of its owner.
import { assert } from '../../base/assert.ts'
import type { LockState, Request, Session } from './state.ts'
import { alone, heldTerms } from './terms.ts'
import type { HeldTerms } from './terms.ts'

/** Exists while its identity has anything. */
export interface Account {
  /** Its sessions, and its requests that hold, rest or wait. */
  count: number
  /** The terms that nearly all its requests share, so that an owner takes no memory either. */
  readonly alone: HeldTerms
}

/** Whose it is; null if it was taken without an identity. */
export function identityOf(item: Session | Request): string | null {
  return item.kind === 'session' ? item.identity : item.terms.identity
}

/** These terms, for a request of `identity`. */
export function ownedTerms({ accounts }: LockState, terms: HeldTerms, identity: string | null): HeldTerms {
  if (identity === null) return terms
  return (terms === alone ? accounts.get(identity)?.alone : undefined) ?? heldTerms(terms, identity)
}

/** A wait for several locks counts as the grants that it may become. */
export function weightOf(item: Session | Request): number {
  return item.kind === 'request' && item.token === null ? 1 + (item.terms.others?.length ?? 0) : 1
}

export function countIn({ accounts }: LockState, item: Session | Request): void {
  const identity = identityOf(item)
  if (identity === null) return
  const account = accounts.get(identity)
  if (account === undefined) accounts.set(identity, { count: weightOf(item), alone: heldTerms(alone, identity) })
  else account.count += weightOf(item)
}

export function countOut({ accounts }: LockState, item: Session | Request): void {
  const identity = identityOf(item)
  if (identity === null) return
  const account = accounts.get(identity)
  assert(account !== undefined, 'whoever has something has an account')
  account.count -= weightOf(item)
  if (account.count === 0) accounts.delete(identity)
}

export function usedBy({ accounts }: LockState, identity: string): number {
  return accounts.get(identity)?.count ?? 0
}

/** How many sessions and requests were taken without an identity. */
export function ownerless({ accounts, sessions, held, waiting, severalWaits }: LockState): number {
  let count = sessions.size + held + waiting - severalWaits.requests + severalWaits.count
  for (const account of accounts.values()) count -= account.count
  return count
}
