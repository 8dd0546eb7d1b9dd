import type { LockGrant, NamedGrant } from '../calls/acquisition.ts'
import type { LeaseHandle } from '../renewal/lease-manager.ts'
import { leftMs, marginMs } from '../shared/clock.ts'
import { howEnded, lockLost } from '../shared/endings.ts'
import type { HoldfastError } from '../shared/errors.ts'
import type { OnLost } from '../shared/types.ts'
import type { ClientContext } from './client-context.ts'
import type { LockLease } from './lock.ts'

interface MaxHoldGrant extends NamedGrant {
  readonly granted: Pick<LockGrant, 'sentAt' | 'maxValidForMs'>
  /** Determines the safety margin. It is at most the maximum hold time. */
  readonly ttlMs: number
  readonly onLost: OnLost
}

/** Whether the grant arrived so late that no more than the safety margin is left of its maximum hold time. */
export function isMaxHoldSpent({ environment }: ClientContext, { sentAt, maxValidForMs }: LockGrant, ttlMs: number): boolean {
  return (
    maxValidForMs !== undefined &&
    leftMs({ from: sentAt, ms: maxValidForMs }, environment.clock.now()) <= marginMs(ttlMs)
  )
}

/**
 * Adds the grant's maximum hold time, if it has one, as a second deadline. No renewal extends it, and session renewals
 * do not report it (H58). It is registered as a lease that is never renewed, so `onLost` works even if the event loop
 * is blocked.
 */
export function withMaxHold(
  { leases, environment: { clock } }: ClientContext,
  lease: LockLease,
  { lock, token, granted, ttlMs, onLost }: MaxHoldGrant,
): LockLease {
  if (granted.maxValidForMs === undefined) return lease
  const maxHold = { from: granted.sentAt, ms: granted.maxValidForMs }
  const overdue = (): HoldfastError =>
    lockLost({ what: `lock ${lock}`, lock, token, ...howEnded({ endedBy: 'max_hold' }, '') })
  let bound: LeaseHandle | null = null
  return {
    ...lease,
    hold: ({ lost, revoked }, validity) => {
      // The lock's own lease expires at the same moment and may report it first. Attribute that to the maximum hold
      // time.
      const isOver = (): boolean => leftMs(maxHold, clock.now()) <= 2 * marginMs(ttlMs)
      const renewed = lease.hold(
        { lost: (reason) => lost(isOver() && !('endedBy' in reason.details) ? overdue() : reason), revoked },
        validity,
      )
      // Count from now, so that no renewal falls due before the renewer learns that this lease is not to be renewed.
      const sentAt = clock.now()
      const what = { kind: 'lock', lock, token } as const
      const last = leases.hold({
        what,
        ttlMs,
        sentAt,
        validForMs: leftMs(maxHold, sentAt),
        onLost,
        lost: () => lost(overdue()),
      })
      last.letExpire()
      bound = last
      return {
        remainingMs: () => Math.min(last.remainingMs(), renewed.remainingMs()),
        valid: () => renewed.valid(),
        letExpire: () => renewed.letExpire(),
        forget: () => {
          last.forget()
          renewed.forget()
        },
      }
    },
    ended: (held) => {
      // With `exit` or `kill`, keep the deadline, because the process must still end by then.
      if (onLost === 'abort') bound?.forget()
      lease.ended(held)
    },
  }
}
