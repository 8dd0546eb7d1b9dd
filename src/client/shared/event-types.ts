// What users of the client see of events. docs/events.md says when each happens.
import type { EndedBy, HolderEventType, WaiterEventType } from '../../base/enums.ts'
import type { Holder } from './errors.ts'
import type { Waiter } from './types.ts'

/** The name of one lock, or how the names of many begin. */
export type Watched = string | { readonly prefix: string }

export interface ObserveOptions {
  /** Ends the loop, without an error. */
  readonly signal?: AbortSignal | undefined
}

export interface WatchOptions extends ObserveOptions {
  /** The `id` of the last event of an earlier watch, to go on after it. Default: begin with a `reset`. */
  readonly after?: string | null | undefined
  /** Whether a `reset` is followed by the present state, as `held` and `waiting`. Default: true. */
  readonly state?: boolean | undefined
}

export type WatchEvent = HolderEvent | WaiterEvent | SyncEvent

interface Identified {
  /** The same at every node. Null where a watch cannot go on: from `reset` until `synced`. */
  readonly id: string | null
}

export interface HolderEvent extends Identified {
  readonly type: HolderEventType
  readonly lock: string
  /** After the event. */
  readonly queueLength: number
  readonly holder: Holder
  /** Present if the grant has ended. */
  readonly endedBy?: EndedBy | undefined
  /** The reason that was given for revoking or breaking the lock. */
  readonly reason?: string | undefined
}

export interface WaiterEvent extends Identified {
  readonly type: WaiterEventType
  readonly lock: string
  /** After the event. */
  readonly queueLength: number
  readonly waiter: Pick<Waiter, 'sequence' | 'session' | 'owner' | 'waitedMs' | 'mode' | 'permits' | 'limit'>
}

export interface SyncEvent extends Identified {
  /** `reset`: events were missed, so forget what you knew. `synced`: the watch has caught up, at its start or again. */
  readonly type: 'reset' | 'synced'
}
