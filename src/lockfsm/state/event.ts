// The events that watchers of a lock receive. Each describes one request, identified by lock and sequence number, and
// contains its full visible state. A watcher that keeps the last event of each live request therefore knows all holders
// and waiters. Renewals emit no events.
import type { LockName, Sequence, SessionId, Token } from '../../base/ids.ts'
import type { GrantEndReason, HolderEventType, Mode, WaiterEventType } from '../../base/enums.ts'
import type { HolderView, IdentityField, ModeFields } from './outcome.ts'
import type { StoredOptions } from './lock-options.ts'

export type LockEvent = HolderEvent | WaiterEvent

export interface HolderEvent {
  readonly type: HolderEventType
  readonly lock: LockName
  /** The queue length after the event. */
  readonly queueLength: number
  readonly holder: HolderView
  /** Null unless the grant has ended. */
  readonly endedBy: GrantEndReason | null
  /** The reason that was given for revoking or breaking the lock. */
  readonly reason: string | null
  /** Present if the holder's session was closed by force or by another identity. */
  readonly forced?: true
}

export interface WaiterEvent {
  readonly type: WaiterEventType
  readonly lock: LockName
  readonly queueLength: number
  readonly waiter: Waiter
}

interface Waiter extends IdentityField, Pick<ModeFields, 'permits' | 'limit'> {
  readonly sequence: Sequence
  readonly session: SessionId | null
  readonly owner: string | null
  readonly mode: Mode
  readonly waitedMs: number
}

/**
 * The internal form of an event: flat and always of one shape, so that it is cheap to create and copy. Most events have
 * no watcher and are never converted to a `LockEvent`.
 */
export interface RawEvent {
  type: LockEvent['type']
  lock: LockName
  queueLength: number
  sequence: Sequence
  session: SessionId | null
  owner: string | null
  options: StoredOptions
  /** How long the request has held the lock, or waited for it. */
  ageMs: number
  /** Null for a waiter, in which case the fields below are unused. */
  token: Token | null
  /** Infinity for a key that never expires. */
  expiresInMs: number
  metadata: string | null
  endedBy: GrantEndReason | null
  reason: string | null
  isForced: boolean
}
