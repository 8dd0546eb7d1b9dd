// The permission that an operation requires, and the rules that decide whether a caller has it. The rules are pure.
import type { Standing } from '../../access/access.ts'
import type { Identity } from '../../access/policy.ts'
import type { Rights } from '../../access/rights.ts'
import type { Right } from '../../access/rights.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import type { Input } from '../core/responder.ts'

/**
 * The decoded names of the locks that a call addresses. For a prefix, a permission on any lock under it is enough, and
 * the response must omit the other locks.
 */
export type Target = string | readonly string[] | { readonly prefix: string }

export interface Permission<In = Input> {
  readonly right: Right
  /** With `someLock`, a permission on any lock is enough, and the response must omit the locks that are not readable. */
  readonly on: 'someLock' | 'allLocks' | ((input: In) => Target)
  /**
   * The call acquires nothing new: it only keeps or ends an existing grant. That needs no identity if the grant was made
   * without one. A revoked key may still end the grants of its identity.
   */
  readonly only?: 'keeps' | 'ends'
}

export const administer = { right: 'administer', on: 'allLocks' } as const

export function addressedLock({ params }: { readonly params: { readonly lock: string } }): string {
  return params.lock
}

export function queriedPrefix({ query }: { readonly query: { readonly prefix?: string } }): Target {
  return { prefix: query.prefix ?? '' }
}

const scopesNamedMax = 5

/** Null if the call is allowed. `hasOwnerless` says whether any session or request without an identity exists. */
export function denialFor(
  standing: Standing,
  permission: Permission,
  input: Input,
  hasOwnerless: () => boolean,
): ProblemDetails | null {
  if (standing.kind === 'proven' || (standing.kind === 'revoked' && permission.only === 'ends')) {
    const missing = missingScope(standing.identity.rights, permission, input)
    return missing === null ? null : forbidden(standing.identity, permission.right, missing)
  }
  // The lock table restricts an anonymous command to grants that have no owner.
  if (standing.kind === 'none' && permission.only !== undefined && hasOwnerless()) return null
  return unauthenticated(standing)
}

export function unauthenticated({ kind, why }: Exclude<Standing, { kind: 'proven' }>): ProblemDetails {
  return { code: kind === 'unchecked' ? 'overloaded' : 'unauthenticated', detail: `nothing was done: ${why}` }
}

/** Whether the call may act on another identity's grants. A session can hold any lock, so it needs all locks. */
export function mayOperate(standing: Standing, { on }: Permission, input: Input): boolean {
  if (standing.kind !== 'proven' || !standing.identity.rights.onSome('operate')) return false
  return (
    missingScope(standing.identity.rights, { right: 'operate', on: on === 'someLock' ? 'allLocks' : on }, input) ===
    null
  )
}

/** Describes the locks on which the permission is missing, or returns null if it is granted. */
function missingScope(rights: Rights, { right, on }: Permission, input: Input): string | null {
  if (on === 'someLock') return rights.onSome(right) ? null : 'any lock'
  if (on === 'allLocks') return rights.onAll(right) ? null : right === 'administer' ? 'the cluster' : 'all locks'
  const target = on(input)
  if (typeof target === 'string') return rights.on(right, target) ? null : describeLock(rights, right, target)
  if ('prefix' in target) {
    const { prefix } = target
    return rights.within(right, prefix).length > 0
      ? null
      : `any lock${prefix === '' ? '' : ` that begins with ${JSON.stringify(prefix)}`}`
  }
  if (!rights.onSome(right)) return 'any lock'
  const lock = target.find((each) => !rights.on(right, each))
  return lock === undefined ? null : describeLock(rights, right, lock)
}

/** Points out a name that looks like a permitted one but differs in Unicode normalization. */
function describeLock(rights: Rights, right: Right, lock: string): string {
  const form = ['NFC', 'NFD'].find((each) => rights.on(right, lock.normalize(each)))
  return `${JSON.stringify(lock)}${form === undefined ? '' : ` (its right is on the same letters in the Unicode form ${form})`}`
}

function forbidden({ name, rights }: Identity, right: Right, where: string): ProblemDetails {
  const scopes = rights.scopes(right)
  const named = scopes.slice(0, scopesNamedMax).map((scope) => JSON.stringify(scope))
  const only = named.length === 0 ? '' : `, only ${named.join(', ')}${scopes.length > named.length ? ', ..' : ''}`
  return { code: 'forbidden', detail: `nothing was done: ${name} may not ${right} ${where}${only}` }
}
