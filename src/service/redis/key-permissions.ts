// The permissions of a key transaction. The body may touch only locks that its caller may read. Its changes are known
// only after it has run, so they are authorized then, as if they were one native call for each kind of access: a read, an
// acquire, a renewal and a release.
import type { ProblemDetails } from '../../api/problem.ts'
import type { LockName } from '../../base/ids.ts'
import type { KeyStep } from '../../lockfsm/state/command.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { ownerlessKey } from '../../lockfsm/views/ownerless.ts'
import type { Priority } from '../../node/commands/submission.ts'
import type { Input } from '../core/responder.ts'
import { treatmentOf } from '../core/roles.ts'
import type { Role } from '../core/roles.ts'
import { AuthContext } from '../auth/authorizer.ts'
import type { Authorizer, Caller, Protected } from '../auth/authorizer.ts'
import { unauthenticated } from '../auth/permissions.ts'
import type { Requirement } from '../auth/permissions.ts'

const on = ({ body }: Input): readonly string[] => Object(body).locks
const requiring = (requires: Requirement, role?: Role): Protected => ({ name: 'keyTransaction', requires, role })

const operations = {
  login: { name: 'redisLogin', requires: null },
  begin: requiring({ permission: 'read', on: 'someLock' }, 'release'),
  store: requiring({ permission: 'hold', on }),
  extend: requiring({ permission: 'hold', on }, 'renewal'),
  delete: requiring({ permission: 'hold', on }, 'release'),
  read: requiring({ permission: 'read', on }),
} as const

type KeyAccess = keyof typeof operations

export interface KeyDenial {
  readonly auth: AuthContext
  readonly problem: ProblemDetails
}

export function keysInput(locks: readonly LockName[]): Input {
  return { params: {}, query: {}, body: { locks } }
}

export function keyAuth(
  authorizer: Authorizer,
  caller: Caller,
  access: KeyAccess,
  locks: readonly LockName[],
): AuthContext {
  return new AuthContext(authorizer, caller, operations[access], keysInput(locks))
}

/** Returns the first denial for these steps, or null. */
export function keyDenial(authorizer: Authorizer, caller: Caller, steps: readonly KeyStep[]): KeyDenial | null {
  if (authorizer.access === null) return null
  for (const access of new Set(steps.map(accessOf))) {
    const locks = steps.filter((step) => accessOf(step) === access).map(({ lock }) => lock)
    const auth = keyAuth(authorizer, caller, access, locks)
    const problem = auth.denial()
    if (problem !== null) return { auth, problem }
  }
  return null
}

/**
 * Whether the body may see this lock. A revoked key has the scopes of its identity here, and an anonymous caller sees keys
 * without an owner, because both have to compare a value before they release it.
 */
export function mayTouch(auth: AuthContext, table: LockState, lock: LockName): boolean {
  return auth.isAnonymous ? ownerlessKey(table, lock) !== null : auth.permissions.on('read', lock)
}

/** The denial for a lock that the body may not touch. It does not depend on what the body meant to do with it. */
export function readDenial(authorizer: Authorizer, caller: Caller, lock: LockName): KeyDenial | null {
  return keyDenial(authorizer, caller, [{ lock, expected: 'free', change: null }])
}

/** Checks the password of a Redis connection, and records a denial. A revoked key passes, so that it can release. */
export function loginDenial(authorizer: Authorizer, caller: Caller): ProblemDetails | null {
  if (authorizer.access === null) return null
  const auth = keyAuth(authorizer, caller, 'login', [])
  const { authentication } = auth
  if (authentication.identity !== undefined) return null
  const problem = unauthenticated(authentication)
  auth.recordDenial(problem)
  return authorizer.isEnforced ? problem : null
}

const writesByRisingPriority = ['store', 'delete', 'extend'] as const

/** A transaction has the lowest priority of its changes, so that no other write can pass as a renewal. */
export function priorityOfSteps(steps: readonly KeyStep[]): Priority {
  const lowest = writesByRisingPriority.find((access) => steps.some((step) => accessOf(step) === access))
  return treatmentOf(operations[lowest ?? 'read']).priority
}

function accessOf({ change }: KeyStep): KeyAccess {
  if (change === null) return 'read'
  if (change.kind === 'delete') return 'delete'
  return change.value === null ? 'extend' : 'store'
}

/** Redis clients treat a key's value as proof of holding it, so only a caller that may release the key sees it. */
export function maySeeValue(auth: AuthContext, lock: LockName, owner: string | null): boolean {
  const { permissions, identity } = auth
  if (owner === null && identity === null) return true
  return permissions.on(owner === null || owner === identity ? 'hold' : 'operate', lock)
}
