// Cooldown: a period after a grant ends during which the lock is not granted again. It follows a grant with a minimum
// hold time, however that ended, and a grant with a lock delay whose holder did not release it and may still be
// working. The grant itself has ended: its token is stale, it has a tombstone, and it no longer belongs to its session.
// Waiters stay queued and their deadlines keep running. For a shared lock or semaphore, only that grant's share cools
// down.
//
// A cooldown is stored as a placeholder grant, with a request id that clients cannot use. It ends at its deadline, or
// by its token, which the views show like any other.
import { asClusterTime, asRequestId } from '../../base/ids.ts'
import type { ClusterTime } from '../../base/ids.ts'
import type { GrantEndReason } from '../../base/enums.ts'
import { trackCreation } from '../state/changes.ts'
import { scheduleRequest } from '../state/deadlines.ts'
import { noAttempts, noAnsweredAttempts, takeSequence, takeToken } from '../state/state.ts'
import type { LockState, Request } from '../state/state.ts'
import { storedOptions } from '../state/lock-options.ts'
import { addHolder } from './holders.ts'

/** The owner that views report for a cooldown. */
const cooldownOwner = 'the lock is resting'

/** Call after a grant has ended and left its lock. Returns the placeholder grant, or null if no cooldown applies. */
export function startCooldown(state: LockState, grant: Request, endedBy: GrantEndReason): Request | null {
  const { minHoldMs, lockDelayMs } = grant.options
  const delayMs = isVoluntaryEnd(endedBy) ? 0 : lockDelayMs
  const until = asClusterTime(Math.max(grant.since + minHoldMs, state.time + delayMs))
  if (until <= state.time) return null
  const cooldown = createCooldown(state, grant, until)
  addHolder(state, cooldown)
  state.sessionless.set(cooldown.id, cooldown)
  state.held += 1
  trackCreation(state, cooldown)
  scheduleRequest(state, cooldown)
  return cooldown
}

/** A holder that released the lock or closed its session has stopped working, so the lock delay does not apply. */
function isVoluntaryEnd(endedBy: GrantEndReason): boolean {
  return endedBy === 'released' || endedBy === 'session_closed'
}

function createCooldown(state: LockState, { lock, options }: Request, until: ClusterTime): Request {
  const token = takeToken(state)
  const ttlMs = until - state.time
  return {
    kind: 'request',
    id: asRequestId(`#${token}`),
    lock,
    session: null,
    sequence: takeSequence(state),
    owner: cooldownOwner,
    metadata: null,
    askedTtlMs: ttlMs,
    options: storedOptions(
      { ...options, minHoldMs: 0, maxHoldMs: 0, lockDelayMs: 0, once: null, others: null, revocation: null },
      options.identity,
    ),
    ttlMs,
    attempts: noAttempts,
    answeredAttempts: noAnsweredAttempts,
    token,
    since: state.time,
    deadline: until,
    reclaimAt: null,
    claimed: true,
    isMultiplexed: false,
    heapPosition: null,
    digested: 0,
    changedIndex: 0,
  }
}
