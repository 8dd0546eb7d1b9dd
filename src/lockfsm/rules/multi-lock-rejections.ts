// The rejections that only multi-lock requests get: their quotas, and retries after a part has ended.
import { assert } from '../../base/assert.ts'
import { asToken } from '../../base/ids.ts'
import type { LockName, RequestId, Token } from '../../base/ids.ts'
import { findRequestTombstone } from '../dedup/tombstones.ts'
import type { Acquire } from '../state/command.ts'
import type { Rejection } from '../state/outcome.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState, Request, Session } from '../state/state.ts'
import { endDetailsOf } from './grants.ts'
import { lostPartIndex, multiLockLimits, multiLockWaitsFor, partId } from './multi-lock.ts'
import { quotaExceeded, rejected, tokenOf } from './results.ts'

/** Returns a rejection if another multi-lock waiter for these locks would exceed a quota. */
export function checkMultiLockQuotas(state: LockState, names: readonly LockName[]): Rejection | null {
  const { perLockMax, awaitedMax } = multiLockLimits
  if (state.multiLockWaits.count + names.length > awaitedMax) return quotaExceeded('severalAwaited', awaitedMax)
  const locks = names.flatMap((name) => state.locks.get(name) ?? [])
  const isFull = locks.some((lock) => multiLockWaitsFor(state, lock).length >= perLockMax)
  return isFull ? quotaExceeded('severalPerLock', perLockMax) : null
}

/** Rejects the retry of a granted multi-lock request that has lost a lock. A partial grant is never returned (H56). */
export function partialGrantRejection(state: LockState, request: Request): Rejection | null {
  const index = lostPartIndex(state, request)
  if (index === null) return null
  const lock = request.options.others?.[index]
  assert(lock !== undefined, 'a request has lost one of its own locks')
  return alreadyReleased(state, request.id, lock, asToken(tokenOf(request) + index + 1))
}

/** Rejects a multi-lock retry that looks new because its first part's tombstone expired, if another part is known. */
export function orphanedPartRejection(
  state: LockState,
  session: Session | null,
  { lock, requestId, others }: Acquire,
): Rejection | null {
  if (others === null) return null
  for (const index of others.keys()) {
    const key = { session: session?.id ?? null, requestId: partId(requestId, index) }
    const token =
      (requestsOf(state, session).get(key.requestId) ?? findRequestTombstone(state.tombstones, key))?.token ?? null
    if (token !== null) return alreadyReleased(state, requestId, lock, asToken(token - index - 1))
  }
  return null
}

function alreadyReleased(state: LockState, requestId: RequestId, lock: LockName, token: Token): Rejection {
  return rejected({ code: 'already_released', requestId, token, endedBy: endDetailsOf(state, lock, token).endedBy })
}
