// The public types of `watch` and `observe`. docs/guides/events.md describes when each event occurs.
import type { EndedBy, HolderEventType, WaiterEventType } from '../../base/enums.ts'
import type { Holder, UntypedMetadata, Waiter } from './status.ts'

/** The locks to watch: one lock by name, or all locks whose names start with `prefix`. */
export type WatchTarget = string | { readonly prefix: string }

/** The options of `observe`. */
export interface ObserveOptions {
  /** Ends the iteration without an error when it aborts. */
  readonly signal?: AbortSignal | undefined
}

/** The options of `watch`. */
export interface WatchOptions extends ObserveOptions {
  /** Resumes an earlier watch after the event with this `id`. By default the watch starts with a `reset`. */
  readonly after?: string | null | undefined
  /** Whether each `reset` is followed by the current state, as `held` and `waiting` events. Default: true. */
  readonly state?: boolean | undefined
}

/** An event that `watch` yields. Checking `type` narrows it. */
export type WatchEvent<Metadata = UntypedMetadata> = HolderEvent<Metadata> | WaiterEvent | SyncEvent

interface Identified {
  /** A cursor for `after`, valid at every node. It is null from `reset` until `synced`, where a watch cannot resume. */
  readonly id: string | null
}

/** An event about a holder of a lock, such as a grant or a release. */
export interface HolderEvent<Metadata = UntypedMetadata> extends Identified {
  readonly type: HolderEventType
  readonly lock: string
  /** The number of waiters after the event. */
  readonly queueLength: number
  readonly holder: Holder<Metadata>
  /** How the grant ended; present only if it has. */
  readonly endedBy?: EndedBy | undefined
  /** The reason that was given for revoking or breaking the lock. */
  readonly reason?: string | undefined
}

/** An event about a request in a lock's queue. */
export interface WaiterEvent extends Identified {
  readonly type: WaiterEventType
  readonly lock: string
  /** The number of waiters after the event. */
  readonly queueLength: number
  readonly waiter: Pick<Waiter, 'sequence' | 'session' | 'owner' | 'waitedMs' | 'mode' | 'permits' | 'limit'>
}

/** An event about the state of the watch itself. */
export interface SyncEvent extends Identified {
  /**
   * `reset`: events may have been missed, so discard your state. `synced`: the watch has caught up after a start or
   * reset.
   */
  readonly type: 'reset' | 'synced'
}
