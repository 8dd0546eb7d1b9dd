// What has happened to a lock, as its observers are told. An event is about one request, which its lock and its sequence
// identify, and has all that is shown of it at that moment. So whoever keeps the last event of each request, and forgets
// those that have ended, knows who holds and who waits. Renewals are no events.
import type { LockName, Sequence, SessionId } from '../../ids.ts'
import type { GrantEnding, HolderEventType, Mode, WaiterEventType } from '../../words.ts'
import type { HolderView, Share } from './outcome.ts'

export type LockEvent = HolderEvent | WaiterEvent

export interface HolderEvent {
  readonly type: HolderEventType
  readonly lock: LockName
  /** After the event. */
  readonly queueLength: number
  readonly holder: HolderView
  /** Null unless the grant has ended. */
  readonly endedBy: GrantEnding | null
  /** What was said by whoever broke the lock. */
  readonly reason: string | null
}

export interface WaiterEvent {
  readonly type: WaiterEventType
  readonly lock: LockName
  readonly queueLength: number
  readonly waiter: Waiter
}

interface Waiter extends Pick<Share, 'permits' | 'limit'> {
  readonly sequence: Sequence
  readonly session: SessionId | null
  readonly owner: string | null
  readonly mode: Mode
  readonly waitedMs: number
}
