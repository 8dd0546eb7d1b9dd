// Why a request for several locks is refused where one for a single lock would not be: too many wait in this way, or it
// was granted before and holds only some of its locks now. It is never answered with those (H56).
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

/** For a new request that would have to wait for these locks. */
export function refusedAsTooMany(state: LockState, names: readonly LockName[]): Refused | null {
  const { severalPerLockMax, severalAwaitedMax } = severalLimits
  if (state.severalWaits.count + names.length > severalAwaitedMax)
    return quotaExceeded('severalAwaited', severalAwaitedMax)
  const locks = names.flatMap((name) => state.locks.get(name) ?? [])
  const isFull = locks.some((lock) => severalWaitsFor(state, lock).length >= severalPerLockMax)
  return isFull ? quotaExceeded('severalPerLock', severalPerLockMax) : null
}

/** For the repeat of a request that holds its first lock. */
export function refusedAsPartial(state: LockState, request: Request): Refused | null {
  const place = lostPlace(state, request)
  if (place === null) return null
  const lock = request.terms.others?.[place]
  assert(lock !== undefined, 'a request has lost one of its own locks')
  return alreadyReleased(state, request.id, lock, asToken(tokenOf(request) + place + 1))
}

/** For a request that looks new: its first part may have ended so long ago that only a further one tells of it. */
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
