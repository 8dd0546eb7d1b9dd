// What has happened to a lock, as its observers are told. An event is about one request, which its lock and its sequence
// identify, and has all that is shown of it at that moment. So whoever keeps the last event of each request, and forgets
// those that have ended, knows who holds and who waits. Renewals are no events.
import type { LockName, Sequence, SessionId, Token } from '../../base/ids.ts'
import type { GrantEnding, HolderEventType, Mode, WaiterEventType } from '../../base/enums.ts'
import type { HolderView, Owned, Share } from './outcome.ts'
import type { HeldTerms } from './terms.ts'

export type LockEvent = HolderEvent | WaiterEvent

export interface HolderEvent {
  readonly type: HolderEventType
  readonly lock: LockName
  /** After the event. */
  readonly queueLength: number
  readonly holder: HolderView
  /** Null unless the grant has ended. */
  readonly endedBy: GrantEnding | null
  /** The reason that was given for revoking or breaking the lock. */
  readonly reason: string | null
}

export interface WaiterEvent {
  readonly type: WaiterEventType
  readonly lock: LockName
  readonly queueLength: number
  readonly waiter: Waiter
}

interface Waiter extends Owned, Pick<Share, 'permits' | 'limit'> {
  readonly sequence: Sequence
  readonly session: SessionId | null
  readonly owner: string | null
  readonly mode: Mode
  readonly waitedMs: number
}

/**
 * An event as the rules note it: flat and always of one shape, so that it is cheap to make and to copy. Most events are
 * never asked for, and only the others become a `LockEvent`.
 */
export interface EventFacts {
  type: LockEvent['type']
  lock: LockName
  queueLength: number
  sequence: Sequence
  session: SessionId | null
  owner: string | null
  terms: HeldTerms
  /** For how long the request has held, or waited. */
  ageMs: number
  /** Null while it waits, and then the rest means nothing. */
  token: Token | null
  expiresInMs: number
  metadata: string | null
  endedBy: GrantEnding | null
  reason: string | null
}
