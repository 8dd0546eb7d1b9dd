// Finds grants, sessions and requests that were created without an identity. Each function returns null both if the
// record has an owner and if it does not exist.
import type { LockName, RequestId, SessionId } from '../../base/ids.ts'
import { grantOf } from '../rules/holders.ts'
import { liveKey } from '../rules/key-conditions.ts'
import type { NamedGrant } from '../state/command.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState, Request, Session } from '../state/state.ts'

export function ownerlessGrant(state: LockState, named: NamedGrant): Request | null {
  const lock = state.locks.get(named.lock)
  return ifOwnerless(lock && grantOf(lock, named.token))
}

export function ownerlessKey(state: LockState, lock: LockName): Request | null {
  return ifOwnerless(liveKey(state, lock))
}

export function ownerlessSession(state: LockState, id: SessionId): Session | null {
  const session = state.sessions.get(id)
  return session?.identity === null ? session : null
}

export function ownerlessRequest(
  state: LockState,
  named: { readonly session: SessionId | null; readonly requestId: RequestId },
): Request | null {
  const session = named.session === null ? null : ownerlessSession(state, named.session)
  if (session === null && named.session !== null) return null
  return ifOwnerless(requestsOf(state, session).get(named.requestId))
}

function ifOwnerless(request: Request | null | undefined): Request | null {
  return request?.options.identity === null ? request : null
}
