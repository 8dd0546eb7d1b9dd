// The permission that an operation requires, and the rules that decide whether a caller has it. The rules are pure.
import type { AuthnResult } from '../../access/access.ts'
import type { Identity } from '../../access/policy.ts'
import type { Permissions } from '../../access/permissions.ts'
import type { Permission } from '../../access/permissions.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { scopeText } from '../../lockfsm/views/pauses.ts'
import type { NameScope } from '../../lockfsm/state/scopes.ts'
import type { Input } from '../core/responder.ts'
import { isRelease, treatmentOf } from '../core/roles.ts'
import type { WithRole } from '../core/roles.ts'

/**
 * The decoded names of the locks that a call addresses. For a prefix, a permission on any lock under it is enough, and
 * the response must omit the other locks. A `whole` scope needs the permission on every lock that it can have.
 */
export type Target = string | readonly string[] | { readonly prefix: string } | { readonly whole: NameScope }

export interface Requirement<In = Input> {
  readonly permission: Permission
  /** With `someLock`, a permission on any lock is enough, and the response must omit the locks that are not readable. */
  readonly on: 'someLock' | 'allLocks' | ((input: In) => Target)
  /**
   * Keeping or ending a grant needs no identity if the grant was made without one. An operation with such a role
   * (core/roles.ts) must set this if it also reads or acquires other locks.
   */
  readonly needsIdentity?: true
}

export const administer = { permission: 'administer', on: 'allLocks' } as const

export function addressedLock({ params }: { readonly params: { readonly lock: string } }): string {
  return params.lock
}

export function queriedPrefix({ query }: { readonly query: { readonly prefix?: string } }): Target {
  return { prefix: query.prefix ?? '' }
}

const scopesNamedMax = 5

/** Null if the call is allowed. `hasOwnerless` says whether any session or request without an identity exists. */
export function denialFor(
  authentication: AuthnResult,
  operation: WithRole & { readonly requires: Requirement },
  input: Input,
  hasOwnerless: () => boolean,
): ProblemDetails | null {
  const { requires } = operation
  if (authentication.kind === 'proven' || (authentication.kind === 'revoked' && isRelease(operation))) {
    const missing = missingScope(authentication.identity.permissions, requires, input)
    return missing === null ? null : forbidden(authentication.identity, requires.permission, missing)
  }
  // The command is then restricted to the ownerless ones (ownerless.ts).
  if (reliesOnOwnerless(authentication, operation) && hasOwnerless()) return null
  return unauthenticated(authentication)
}

/** Whether the call is allowed only while a session or a request without an identity exists. */
export function reliesOnOwnerless(
  { kind }: AuthnResult,
  operation: WithRole & { readonly requires: Requirement | null },
): boolean {
  return kind === 'none' && treatmentOf(operation).servesHolder && operation.requires?.needsIdentity !== true
}

export function unauthenticated({ kind, why }: Exclude<AuthnResult, { kind: 'proven' }>): ProblemDetails {
  const detail = `nothing was done: ${why}`
  // Clients retry `overloaded` at another node. The field tells them that the credential is the cause, and not the load.
  return kind === 'unchecked'
    ? { code: 'overloaded', detail, field: 'authorization' }
    : { code: 'unauthenticated', detail }
}

/** Whether the call may act on another identity's grants. A session can hold any lock, so it needs all locks. */
export function mayOperate(authentication: AuthnResult, { on }: Requirement, input: Input): boolean {
  if (authentication.kind !== 'proven' || !authentication.identity.permissions.onSome('operate')) return false
  return (
    missingScope(
      authentication.identity.permissions,
      { permission: 'operate', on: on === 'someLock' ? 'allLocks' : on },
      input,
    ) === null
  )
}

/** Describes the locks on which the permission is missing, or returns null if it is granted. */
function missingScope(permissions: Permissions, { permission, on }: Requirement, input: Input): string | null {
  if (on === 'someLock') return permissions.onSome(permission) ? null : 'any lock'
  if (on === 'allLocks')
    return permissions.onAll(permission) ? null : permission === 'administer' ? 'the cluster' : 'all locks'
  const target = on(input)
  if (typeof target === 'string')
    return permissions.on(permission, target) ? null : describeLock(permissions, permission, target)
  if ('whole' in target) {
    const { name, isPrefix } = target.whole
    if (!isPrefix) return permissions.on(permission, name) ? null : describeLock(permissions, permission, name)
    return permissions.onPrefix(permission, name) ? null : `all of ${JSON.stringify(scopeText(target.whole))}`
  }
  if ('prefix' in target) {
    const { prefix } = target
    return permissions.within(permission, prefix).length > 0
      ? null
      : `any lock${prefix === '' ? '' : ` that begins with ${JSON.stringify(prefix)}`}`
  }
  if (!permissions.onSome(permission)) return 'any lock'
  const lock = target.find((each) => !permissions.on(permission, each))
  return lock === undefined ? null : describeLock(permissions, permission, lock)
}

/** Points out a name that looks like a permitted one but differs in Unicode normalization. */
function describeLock(permissions: Permissions, permission: Permission, lock: string): string {
  const form = ['NFC', 'NFD'].find((each) => permissions.on(permission, lock.normalize(each)))
  return `${JSON.stringify(lock)}${form === undefined ? '' : ` (it has permission for the same name in Unicode form ${form})`}`
}

function forbidden({ name, permissions }: Identity, permission: Permission, where: string): ProblemDetails {
  const scopes = permissions.scopes(permission)
  const named = scopes.slice(0, scopesNamedMax).map((scope) => JSON.stringify(scope))
  const only = named.length === 0 ? '' : `, only ${named.join(', ')}${scopes.length > named.length ? ', ..' : ''}`
  return { code: 'forbidden', detail: `nothing was done: ${name} may not ${permission} ${where}${only}` }
}
