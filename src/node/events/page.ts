// What a listener is sent: events of locks and notices about the stream itself, a page at a time. Listeners that want
// the same get the same page, so that it is encoded once.
import type { EventFacts, LockEvent } from '../../lockfsm/state/event.ts'

/** A place among all events, the same at every node: after the `number`-th of the entry at `index`; 0 is before its first. */
export interface Cursor {
  readonly index: number
  readonly number: number
}

export type DropReason = 'too_slow' | 'no_leader' | 'stopping' | 'access'

export type Notice =
  /** What the listener knew is void. The present state follows. */
  | { readonly type: 'reset' }
  /** It has caught up, after its start or a reset. */
  | { readonly type: 'synced' }
  /** Nothing has happened to its locks, and the node is still there. */
  | { readonly type: 'progress' }
  | { readonly type: 'dropped'; readonly reason: DropReason }

export interface Item {
  /** Where to go on after it. Null from a reset until `synced`: who has half of the state must begin again. */
  readonly cursor: Cursor | null
  readonly event: LockEvent | Notice
}

export type Page = readonly Item[]

/** A page ends with the event that fills it. A listener that does not read costs about this much memory. */
export const pageBytes = 64 * 1024

/** Roughly what an event takes, in memory as well as encoded. */
export function bytesOf({ lock, owner, metadata }: Readonly<EventFacts>): number {
  return 256 + lock.length + (owner?.length ?? 0) + (metadata?.length ?? 0)
}
