// A lock with a longest hold has a second deadline, which no renewal moves, and of which the renewals of a session know
// nothing (H58). It is watched like the first, as a lease that runs out, so `onLost` works with a blocked event loop, too.
import type { LockGrant, NamedGrant } from '../calls/acquisition.ts'
import type { LeaseHandle } from '../renewal/lease-manager.ts'
import { leftMs, marginMs } from '../shared/clock.ts'
import { howEnded, lockLost } from '../shared/endings.ts'
import type { HoldfastError } from '../shared/errors.ts'
import type { OnLost } from '../shared/types.ts'
import type { ClientContext } from './client-context.ts'
import type { LockLease } from './lock.ts'

interface Bounded extends NamedGrant {
  readonly granted: Pick<LockGrant, 'sentAt' | 'maxValidForMs'>
  /** At most the longest hold. It decides the margin. */
  readonly ttlMs: number
  readonly onLost: OnLost
}

/** Whether nothing certain is left of the longest hold, because the answer was so late. */
export function isUsedUp({ environment }: ClientContext, { sentAt, maxValidForMs }: LockGrant, ttlMs: number): boolean {
  return (
    maxValidForMs !== undefined &&
    leftMs({ from: sentAt, ms: maxValidForMs }, environment.clock.now()) <= marginMs(ttlMs)
  )
}

/** `lease` itself if the grant has no longest hold. */
export function withLongestHold(
  { leases, environment: { clock } }: ClientContext,
  lease: LockLease,
  { lock, token, granted, ttlMs, onLost }: Bounded,
): LockLease {
  if (granted.maxValidForMs === undefined) return lease
  const longest = { from: granted.sentAt, ms: granted.maxValidForMs }
  const overdue = (): HoldfastError =>
    lockLost({ what: `lock ${lock}`, lock, token, ...howEnded({ endedBy: 'max_hold' }, '') })
  let bound: LeaseHandle | null = null
  return {
    ...lease,
    hold: ({ lost, revoked }, validity) => {
      // Renewals of the lock itself end at the same moment, and may notice it first.
      const isOver = (): boolean => leftMs(longest, clock.now()) <= 2 * marginMs(ttlMs)
      const renewed = lease.hold(
        { lost: (reason) => lost(isOver() && !('endedBy' in reason.details) ? overdue() : reason), revoked },
        validity,
      )
      // Counted from now, so that no renewal is due before the renewer has heard that there are none.
      const sentAt = clock.now()
      const what = { kind: 'lock', lock, token } as const
      const last = leases.hold({
        what,
        ttlMs,
        sentAt,
        validForMs: leftMs(longest, sentAt),
        onLost,
        lost: () => lost(overdue()),
      })
      last.letRunOut()
      bound = last
      return {
        remainingMs: () => Math.min(last.remainingMs(), renewed.remainingMs()),
        valid: () => renewed.valid(),
        letRunOut: () => renewed.letRunOut(),
        forget: () => {
          last.forget()
          renewed.forget()
        },
      }
    },
    ended: (held) => {
      // Otherwise the process still has to end by that deadline.
      if (onLost === 'abort') bound?.forget()
      lease.ended(held)
    },
  }
}
