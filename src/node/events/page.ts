// The data sent to a listener: pages of lock events and of notices about the stream itself. Listeners with the same
// selection and cursor share a page, so that it is encoded only once.
import type { RawEvent, LockEvent } from '../../lockfsm/state/event.ts'

/**
 * A position in the event stream, valid at every node: after event `number` of entry `index` (0 is before the first).
 */
export interface Cursor {
  readonly index: number
  readonly number: number
}

export type DropReason = 'too_slow' | 'no_leader' | 'stopping' | 'access'

export type Notice =
  /** The listener must discard its view of the locks. The current state follows. */
  | { readonly type: 'reset' }
  /** The listener has caught up after connecting or after a reset. */
  | { readonly type: 'synced' }
  /** A heartbeat: the selected locks have had no events. */
  | { readonly type: 'progress' }
  | { readonly type: 'dropped'; readonly reason: DropReason }

export interface PageItem {
  /** Where to resume after this item. Null between `reset` and `synced`, because a partial state cannot be resumed. */
  readonly cursor: Cursor | null
  readonly event: LockEvent | Notice
}

export type Page = readonly PageItem[]

/** A page ends with the event that reaches this size. A stalled listener costs about this much memory. */
export const pageBytes = 64 * 1024

/** The approximate size of an event, both in memory and encoded. */
export function eventBytes({ lock, owner, metadata, options }: Readonly<RawEvent>): number {
  // A key's value is never sent, but the history retains it with the options.
  return 256 + lock.length + (owner?.length ?? 0) + (metadata?.length ?? options.key?.value.length ?? 0)
}
