// What a caller without an identity may do while permissions are enforced: keep or end the locks and sessions that were
// created before that. All other commands get the same denial before they reach the log, so the caller learns nothing
// about locks that have an owner. A TTL cannot be raised, so that these leftovers end soon after their clients do.
import type { KeyStep } from '../../lockfsm/state/command.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { ownerlessGrant, ownerlessKey, ownerlessRequest, ownerlessSession } from '../../lockfsm/views/ownerless.ts'
import type { UnstampedCommand } from '../../node/commands/submission.ts'

/** Returns the command, with TTLs capped at the current ones, or null if its target is not ownerless. */
export function restrictToOwnerless(state: LockState, command: UnstampedCommand): UnstampedCommand | null {
  if (command.kind === 'renewGrant') {
    const grant = ownerlessGrant(state, command)
    return grant === null ? null : { ...command, ttlMs: capped(command.ttlMs, grant.ttlMs) }
  }
  if (command.kind === 'renewSessions') {
    const sessions = command.renewals.map(({ session }) => ownerlessSession(state, session))
    if (sessions.every((session) => session === null)) return null
    // The lock table rejects the other sessions of a batch one by one.
    const renewals = command.renewals.map(({ session, ttlMs }, at) => ({
      session,
      ttlMs: capped(ttlMs, sessions[at]?.ttlMs ?? null),
    }))
    return { ...command, renewals }
  }
  return isOwnerless(state, command) ? command : null
}

function isOwnerless(state: LockState, command: UnstampedCommand): boolean {
  if (command.kind === 'releaseAll') return command.grants.every((grant) => ownerlessGrant(state, grant) !== null)
  if (command.kind === 'changeLocks') return command.keys.every((step) => isOwnerlessKey(state, step))
  if (command.kind === 'cancelRequest') return ownerlessRequest(state, command) !== null
  if ('token' in command && command.token !== null)
    return ownerlessGrant(state, { lock: command.lock, token: command.token }) !== null
  return 'session' in command && command.session !== null && ownerlessSession(state, command.session) !== null
}

/** A Redis client relies on the TTL that it asked for, so a higher one is denied instead of capped. */
function isOwnerlessKey(state: LockState, { lock, change }: KeyStep): boolean {
  const key = ownerlessKey(state, lock)
  if (key === null) return false
  if (change?.kind !== 'update' || change.ttlMs === 'keep') return true
  return (change.ttlMs ?? Infinity) <= (key.ttlMs ?? Infinity)
}

function capped(askedMs: number | null, currentMs: number | null): number | null {
  return askedMs === null || currentMs === null ? askedMs : Math.min(askedMs, currentMs)
}
