import { assert } from '../../base/assert.ts'
import { asToken } from '../../base/ids.ts'
import type { LockName, RequestId, Token } from '../../base/ids.ts'
import { recallRequest } from '../memory/remembered.ts'
import type { Acquire } from '../state/command.ts'
import type { Refused } from '../state/outcome.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState, Request, Session } from '../state/state.ts'
import { quotaExceeded, refused, tokenOf } from './answers.ts'
import { endOf } from './grants.ts'
import { lostPlace, partId, severalLimits, severalWaitsFor } from './several.ts'

/** Returns a rejection if another multi-lock waiter for these locks would exceed a quota. */
export function refusedAsTooMany(state: LockState, names: readonly LockName[]): Refused | null {
  const { severalPerLockMax, severalAwaitedMax } = severalLimits
  if (state.severalWaits.count + names.length > severalAwaitedMax)
    return quotaExceeded('severalAwaited', severalAwaitedMax)
  const locks = names.flatMap((name) => state.locks.get(name) ?? [])
  const isFull = locks.some((lock) => severalWaitsFor(state, lock).length >= severalPerLockMax)
  return isFull ? quotaExceeded('severalPerLock', severalPerLockMax) : null
}

/** Rejects the retry of a granted multi-lock request that has lost a lock. A partial grant is never returned (H56). */
export function refusedAsPartial(state: LockState, request: Request): Refused | null {
  const place = lostPlace(state, request)
  if (place === null) return null
  const lock = request.terms.others?.[place]
  assert(lock !== undefined, 'a request has lost one of its own locks')
  return alreadyReleased(state, request.id, lock, asToken(tokenOf(request) + place + 1))
}

/** Rejects a multi-lock retry that looks new because its first part's tombstone expired, if another part is known. */
export function refusedAsForgotten(
  state: LockState,
  session: Session | null,
  { lock, requestId, others }: Acquire,
): Refused | null {
  if (others === null) return null
  for (const place of others.keys()) {
    const key = { session: session?.id ?? null, requestId: partId(requestId, place) }
    const token = (requestsOf(state, session).get(key.requestId) ?? recallRequest(state.remembered, key))?.token ?? null
    if (token !== null) return alreadyReleased(state, requestId, lock, asToken(token - place - 1))
  }
  return null
}

function alreadyReleased(state: LockState, requestId: RequestId, lock: LockName, token: Token): Refused {
  return refused({ code: 'already_released', requestId, token, endedBy: endOf(state, lock, token).endedBy })
}
