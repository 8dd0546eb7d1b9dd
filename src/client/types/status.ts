// The public types in which the cluster reports the state of a lock: its holders, waiters, job runs and pause. Results,
// events and the details of errors all use them. The conventions in locks.ts apply here too.
import type { EndedBy, HolderMode, Mode, RunState, WaitsFor, WithheldBy } from '../../base/enums.ts'
import type { Pause } from '../../base/pause-text.ts'

export type { Pause }

/** The type of a holder's metadata, unless the caller names a more specific one. */
export type UntypedMetadata = Readonly<Record<string, unknown>>

/** A holder of a lock, at the time of the response. */
export interface Holder<Metadata = UntypedMetadata> {
  /** The ID of the session that keeps the grant alive; null if the grant has its own TTL. */
  readonly session: string | null
  /** The `owner` label that the holder chose. It is not authenticated. */
  readonly owner: string | null
  /** The authenticated identity that acquired the lock; absent if no access key or JWT was used. */
  readonly identity?: string | undefined
  /** The mode in which the lock is held. A later cluster version may add modes. */
  readonly mode: HolderMode
  /** The fencing token of the grant. */
  readonly token: number
  /** The sequence number of the request that was granted. */
  readonly sequence: number
  /** The time since the grant. */
  readonly heldMs: number
  /** The time until the grant expires unless it is renewed. For display only: it can be up to a second too long. */
  readonly expiresInMs: number
  /** True if a Redis client holds the lock as a key. */
  readonly redisKey?: boolean | undefined
  /** True for a Redis key without a TTL. `expiresInMs` is then 100 years. */
  readonly neverExpires?: boolean | undefined
  /** The time since the last renewal. Only `inspect` reports it. */
  readonly silentMs?: number | undefined
  /** Whether the last renewal was at most half a TTL ago. Only `inspect` reports it. */
  readonly alive?: boolean | undefined
  /**
   * The time until a maximum hold time, revocation or cooldown ends the grant in any case. Only `inspect` reports it.
   */
  readonly endsInMs?: number | undefined
  /** True if the grant was revoked. It cannot be renewed, and ends when it is released or reaches its deadline. */
  readonly revoked?: boolean | undefined
  /** The reason that was given for revoking the grant. */
  readonly reason?: string | undefined
  /** The metadata that the holder supplied or last proclaimed; null if there is none. */
  readonly metadata: Metadata | null
  /** For a shared lock: the fencing number that all its current holders have in common. */
  readonly fence?: number | undefined
  /** For a semaphore: the number of permits that this holder has. */
  readonly permits?: number | undefined
  /** For a semaphore: its total number of permits. */
  readonly limit?: number | undefined
  /** For a lock acquired with `once`: the name of the run. */
  readonly run?: string | undefined
  /** For a lock acquired with `once`: the attempt number, starting at 1. */
  readonly attempt?: number | undefined
}

/** A request that is waiting in a lock's queue. */
export interface Waiter {
  /** The queue position, where 1 is next. */
  readonly position: number
  /** The sequence number of the request. Later requests have higher numbers. */
  readonly sequence: number
  /** The ID of the request's session; null if it has none. */
  readonly session: string | null
  /** The `owner` label that the waiting client chose. */
  readonly owner: string | null
  /** How long the request has been waiting. */
  readonly waitedMs: number
  /** What is blocking the request. */
  readonly waitsFor?: WaitsFor | undefined
  /** The reason if `waitsFor` is `rest`. */
  readonly withheldBy?: WithheldBy | undefined
  /** The time until the wait times out. */
  readonly waitEndsInMs?: number | undefined
  /** Whether a call is currently waiting for the response to this request. */
  readonly attended?: boolean | undefined
  /** The requested mode. */
  readonly mode?: Mode | undefined
  /** For a semaphore: the number of permits requested. */
  readonly permits?: number | undefined
  /** For a semaphore: its total number of permits. */
  readonly limit?: number | undefined
}

/** What `onQueued` receives. */
export interface QueuePosition {
  /** The sequence number of the request, which its grant will also have. The lowest number is served first. */
  readonly sequence: number
  /** The queue position, where 1 is next. It is null for a multi-lock, which waits outside the queues. */
  readonly position: number | null
}

/** A waiting multi-lock request, as made by `acquireAll`. */
export interface MultiLockWaiter extends Waiter {
  /** All locks that the request wants. */
  readonly locks: readonly string[]
  /** The requested locks that are currently unavailable. */
  readonly busy: readonly string[]
}

/** A lock as `listLocks` yields it: its holders and the number of its waiters, at the time of the response. */
export interface LockSummary<Metadata = UntypedMetadata> {
  /** The name of the lock. */
  readonly lock: string
  /** All current holders; empty if the lock is free. */
  readonly holders: readonly Holder<Metadata>[]
  /** The number of holders that share the lock; absent if it is not shared. */
  readonly holderCount?: number | undefined
  /**
   * The number of grants that block the lock although their callers have not received them; absent if there are none.
   * `holders` omits them, and they end within 30 seconds.
   */
  readonly unclaimedCount?: number | undefined
  /** The total number of waiters in the queue. */
  readonly queueLength: number
  /** The number of multi-lock requests that are waiting for this lock; absent if there are none. */
  readonly severalCount?: number | undefined
  /** Why the lock is not granted even when it is free. */
  readonly withheldBy?: WithheldBy | undefined
  /** Set if an operator has paused the lock. */
  readonly pause?: Pause | undefined
}

/** The holders and waiters of a lock, at the time of the response. */
export interface LockInfo<Metadata = UntypedMetadata> extends LockSummary<Metadata> {
  /** All waiters in queue order. */
  readonly queue: readonly Waiter[]
  /** The multi-lock requests that are waiting for this lock; absent if there are none. */
  readonly waitingForSeveral?: readonly MultiLockWaiter[] | undefined
}

/** The job run for which a lock is held. */
export interface HeldRun {
  /** The name of the run, such as a date. */
  readonly name: string
  /** The attempt number, starting at 1. On a later attempt, an earlier holder may have done some or all of the work. */
  readonly attempt: number
}

/** A job run and its latest attempt, at the time of the response. */
export interface RunInfo extends HeldRun {
  /** The state of the run. A later cluster version may add states. */
  readonly state: RunState
  /** The number of attempts after which the run is abandoned. */
  readonly maxAttempts: number
  /** The `owner` label of the client that made the latest attempt. */
  readonly owner: string | null
  /** The fencing token of the latest attempt. */
  readonly token: number
  /** When the attempt started, as an ISO 8601 string in UTC. For display only: it comes from a node's clock. */
  readonly startedAt: string
  /** When the attempt ended. This and `endedBy` are absent while it is running. */
  readonly endedAt?: string | undefined
  /** How the latest attempt's grant ended. */
  readonly endedBy?: EndedBy | undefined
  /** The last 20 attempts that did not complete the run, oldest first; absent if there are none. */
  readonly failures?: readonly RunFailure[] | undefined
  /** During a backoff: the time until the next attempt can start. */
  readonly retryInMs?: number | undefined
  /** True if the run is never evicted from the history. */
  readonly keep?: boolean | undefined
  /** True while the run is granted to a client that has yet to confirm the grant and start the work. */
  readonly unconfirmed?: boolean | undefined
}

/** An attempt that did not complete its run. */
export interface RunFailure {
  /** The attempt number. An attempt that was not counted shares it with the next. */
  readonly attempt: number
  /** The `owner` label of the client that made the attempt. */
  readonly owner: string | null
  /** When the attempt ended, as an ISO 8601 string in UTC. */
  readonly endedAt: string
  /** How the attempt's grant ended. */
  readonly endedBy: EndedBy
  /** The cause that the holder reported, or the reason for revoking or breaking its lock; null if there is none. */
  readonly cause: string | null
  /** False for an orderly shutdown that used no attempt. */
  readonly counted: boolean
}
