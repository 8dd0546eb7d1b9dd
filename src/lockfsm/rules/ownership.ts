// Ownership checks: only the identity that created a session or request, or an operator, may change it. The table knows
// no keys or permissions. The node that received the call has authorized it and attached an `Actor` to the command. The
// owner is compared here because that node's table may lag behind the log.
import type { LockName, RequestId, SessionId, Token } from '../../base/ids.ts'
import type { Actor, ChangeLocks, Command, OpenSession, ReleaseAll } from '../state/command.ts'
import { hasRequestEnded, hasSessionEnded } from '../state/deadlines.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState, Request, Session } from '../state/state.ts'
import type { ApplyContext } from './work-budget.ts'
import { refreshLock } from './queue.ts'
import { grantOf } from './holders.ts'
import { isConditionMet, liveKey } from './key-conditions.ts'
import { idsSearched } from './request-scope.ts'
import { scanCost, spend } from './work-budget.ts'

/**
 * Expires overdue holders of the named locks. Call it before comparing owners: otherwise the command itself could pass
 * the lock to the next waiter and then act on that grant with a guessed token.
 */
export function expireNamedLocks(step: ApplyContext, command: Command): void {
  if (command.kind === 'releaseAll') for (const { lock } of command.grants) refreshLock(step, lock)
  else if ('token' in command && (command.token ?? 0) >= step.state.nextToken) refreshLock(step, command.lock)
}

/**
 * Charges the budget for checking the owner of every request in a session, or for a search of all identities for a
 * request id (request-scope.ts). Returns false if the budget is used up.
 */
export function spendOnOwnerCheck(step: ApplyContext, command: Command): boolean {
  const cost = Math.floor((requestsScanned(step.state, command) + idsSearched(step.state, command)) * scanCost)
  return cost === 0 || spend(step, cost)
}

function requestsScanned(state: LockState, command: Command): number {
  const { kind, by } = command
  if (by === undefined) return 0
  if (kind !== 'closeSession' && kind !== 'forceCloseSession' && kind !== 'revokeRenewals') return 0
  const session = state.sessions.get(command.session)
  return session?.identity === null ? session.requests.size : 0
}

// A record that is past its deadline has no owner, even if it has not been removed yet.

export function ownerOfSession({ time }: LockState, session: Session | undefined): string | null {
  return session === undefined || hasSessionEnded(session, time) ? null : session.identity
}

export function ownerOfOpening(state: LockState, { requestId }: OpenSession): string | null {
  return ownerOfSession(state, state.openings.get(requestId))
}

/** A session opened before authentication was enabled has no owner, but its later requests do, so check those. */
export function ownerOfSessionToClose(
  state: LockState,
  named: { session: SessionId },
  actor: string | null,
): string | null {
  const session = state.sessions.get(named.session)
  if (session?.identity !== null || hasSessionEnded(session, state.time)) return ownerOfSession(state, session)
  let first: string | null = null
  for (const request of session.requests.values()) {
    const owner = ownerOfRequest(state, request)
    // Pick the smallest name, because a replica that loaded a checkpoint may iterate the requests in another order.
    if (owner !== null && owner !== actor && (first === null || owner < first)) first = owner
  }
  return first
}

function ownerOfRequest({ time }: LockState, request: Request | null): string | null {
  return request === null || hasRequestEnded(request, time) ? null : request.options.identity
}

export function ownerOfGrant(state: LockState, named: { lock: LockName; token: Token }): string | null {
  const lock = state.locks.get(named.lock)
  return lock === undefined ? null : ownerOfRequest(state, grantOf(lock, named.token))
}

export function ownerOfGrants(state: LockState, { grants }: ReleaseAll, actor: string | null): string | null {
  return grants.map((grant) => ownerOfGrant(state, grant)).find((owner) => owner !== null && owner !== actor) ?? null
}

/** A command whose conditions fail changes no key, so it must get `conflict` and not a final rejection. */
export function ownerOfChangedKeys(state: LockState, { keys }: ChangeLocks, actor: string | null): string | null {
  for (const { lock, change } of keys) {
    const owner = change === null ? null : ownerOfRequest(state, liveKey(state, lock))
    if (owner !== null && owner !== actor) return keys.every((key) => isConditionMet(state, key)) ? owner : null
  }
  return null
}

export function ownerOfNamedRequest(
  state: LockState,
  named: { session: SessionId | null; requestId: RequestId },
): string | null {
  const session = named.session === null ? null : state.sessions.get(named.session)
  if (session === undefined) return null
  if (session !== null && session.identity !== null) return ownerOfSession(state, session)
  return ownerOfRequest(state, requestsOf(state, session).get(named.requestId) ?? null)
}

/** Returns the owner of a new request. The session's owner takes precedence, even if an operator adds the request. */
export function ownerOfNew(session: Session | null, by: Actor | undefined): string | null {
  return session?.identity ?? by?.identity ?? null
}
