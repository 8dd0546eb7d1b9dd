// Who holds is who may release. The table knows no keys and no rights: the node that took a call has judged it, and has
// written into the command for whom it acts (`Actor`). Here that name is only compared with the name on what the command
// touches. That cannot be left to the node, whose table may be behind the log.
import { unreachable } from '../../base/assert.ts'
import type { LockName, RequestId, SessionId, Token } from '../../base/ids.ts'
import { usedBy } from '../state/accounts.ts'
import type { Actor, Command } from '../state/command.ts'
import { isRequestOver, isSessionOver } from '../state/due.ts'
import type { Refused } from '../state/outcome.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState, Request, Session } from '../state/state.ts'
import { refused } from './answers.ts'
import type { Step } from './answers.ts'
import { settleLock } from './queue.ts'
import { grantOf } from './sharing.ts'
import { ownerOfAttempt } from './runs.ts'
import { scanCost, spend } from './work.ts'

/** Another identity than the actor's that owns what the command touches; null if there is none. */
export function otherOwner(state: LockState, command: Command, { identity }: Actor): string | null {
  const owner = ownerOfTouched(state, command, identity)
  return owner === identity ? null : owner
}

/**
 * Must be called before owners are compared. A command that finds a holder past its deadline grants the lock to the
 * next, whose token it may have guessed.
 */
export function settleNamed(step: Step, command: Command): void {
  if (command.kind === 'releaseAll') for (const { lock } of command.grants) settleLock(step, lock)
  else if ('token' in command && (command.token ?? 0) >= step.state.nextToken) settleLock(step, command.lock)
}

/** Returns false if the entry has no budget left for comparing the owners of all requests of a session. */
export function spendOnOwners(step: Step, command: Command): boolean {
  const { kind } = command
  if (kind !== 'closeSession' && kind !== 'revokeSession' && kind !== 'revokeRenewals') return true
  const session = step.state.sessions.get(command.session)
  const cost = session?.identity === null ? Math.floor(session.requests.size * scanCost) : 0
  return cost === 0 || spend(step, cost)
}

function ownerOfTouched(state: LockState, command: Command, actor: string | null): string | null {
  switch (command.kind) {
    case 'openSession':
      return ownerOfSession(state, state.openings.get(command.requestId))
    case 'closeSession':
    case 'revokeSession':
    case 'revokeRenewals':
      return ownerOfClosed(state, state.sessions.get(command.session), actor)
    case 'acquire':
    case 'cancelRequest':
      return ownerOfNamed(state, command)
    case 'release':
      return ownerOfGrant(state, command) ?? ownerOfAttempt(state, command)
    case 'releaseFailed':
    case 'renewGrant':
    case 'downgrade':
    case 'proclaim':
      return ownerOfGrant(state, command)
    case 'releaseAll':
      return (
        command.grants.map((grant) => ownerOfGrant(state, grant)).find((owner) => owner !== null && owner !== actor) ??
        null
      )
    // Each session is renewed or refused by itself (sessions.ts).
    case 'renewSessions':
    // These are made only for operators, or by the nodes themselves.
    case 'revokeLock':
    case 'breakLock':
    case 'forgetRuns':
    case 'endWaits':
    case 'nodeStarted':
    case 'nodeLost':
    case 'nodeCapacity':
    case 'withdraw':
      return null
    default:
      return unreachable(command)
  }
}

// What is past its deadline is nobody's, whether or not it has been removed yet.

function ownerOfSession({ time }: LockState, session: Session | undefined): string | null {
  return session === undefined || isSessionOver(session, time) ? null : session.identity
}

/** A session from before there were identities stays nobody's, but what is taken in it later has an owner. */
function ownerOfClosed(state: LockState, session: Session | undefined, actor: string | null): string | null {
  if (session?.identity !== null || isSessionOver(session, state.time)) return ownerOfSession(state, session)
  let first: string | null = null
  for (const request of session.requests.values()) {
    const owner = ownerOfRequest(state, request)
    // By name, because a replica that has loaded the requests may have them in another order.
    if (owner !== null && owner !== actor && (first === null || owner < first)) first = owner
  }
  return first
}

function ownerOfRequest({ time }: LockState, request: Request | null): string | null {
  return request === null || isRequestOver(request, time) ? null : request.terms.identity
}

function ownerOfGrant(state: LockState, named: { lock: LockName; token: Token }): string | null {
  const lock = state.locks.get(named.lock)
  return lock === undefined ? null : ownerOfRequest(state, grantOf(lock, named.token))
}

function ownerOfNamed(state: LockState, named: { session: SessionId | null; requestId: RequestId }): string | null {
  const session = named.session === null ? null : state.sessions.get(named.session)
  if (session === undefined) return null
  if (session !== null && session.identity !== null) return ownerOfSession(state, session)
  return ownerOfRequest(state, requestsOf(state, session).get(named.requestId) ?? null)
}

/** Whose a new request is. All in a session belong to its owner, also what an operator has added. */
export function ownerOfNew(session: Session | null, by: Actor | undefined): string | null {
  return session?.identity ?? by?.identity ?? null
}

/** The refusal if the actor has no room for `added` more sessions or requests. */
export function overLimit(state: LockState, by: Actor | undefined, added = 1): Refused | null {
  if (by === undefined || by.identity === null || by.limit === null) return null
  if (usedBy(state, by.identity) + added <= by.limit) return null
  return refused({ code: 'quota_exceeded', limit: 'identity', max: by.limit, identity: by.identity })
}
