// An operation declares its role once. Everything that it may do under load, beyond a quota or without a valid key
// follows from this table (L5).
import type { Priority } from '../../node/commands/submission.ts'

export type Role =
  /** Keeps a lease. */
  | 'renewal'
  /** Ends a grant or a session. */
  | 'release'
  /** Ends a request, which may have been granted. */
  | 'cancellation'
  /** Changes an existing grant, and neither acquires nor stores anything. */
  | 'grantUpdate'
  /** Tells a holder which of its grants it still has. */
  | 'holderRead'
  /** Reports whether the node is alive or ready. */
  | 'probe'
  | 'ordinary'

export interface WithRole {
  /** Default: `ordinary`. */
  readonly role?: Role | undefined
}

interface Treatment {
  /** The priority of its command on the way to the log. */
  readonly priority: Priority
  /** Under load, it starts before the calls that wait (time-slice.ts). */
  readonly isUrgent: boolean
  /** A holder needs it for what it already has, so it is served beyond the connection quota, and for ownerless grants. */
  readonly servesHolder: boolean
}

const treatments: Readonly<Record<Role, Treatment>> = {
  renewal: { priority: 'renewal', isUrgent: true, servesHolder: true },
  release: { priority: 'release', isUrgent: false, servesHolder: true },
  cancellation: { priority: 'cancellation', isUrgent: false, servesHolder: true },
  grantUpdate: { priority: 'ordinary', isUrgent: false, servesHolder: true },
  holderRead: { priority: 'ordinary', isUrgent: false, servesHolder: true },
  probe: { priority: 'ordinary', isUrgent: true, servesHolder: false },
  ordinary: { priority: 'ordinary', isUrgent: false, servesHolder: false },
}

export function treatmentOf({ role = 'ordinary' }: WithRole): Treatment {
  return treatments[role]
}

/** A release, which includes a cancellation, takes effect even if its caller has disconnected, or has a revoked key. */
export function isRelease({ role }: WithRole): boolean {
  return role === 'release' || role === 'cancellation'
}
