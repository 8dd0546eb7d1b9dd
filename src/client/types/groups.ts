// The public types of group membership: sessions that reopen, and views of a group's members. The conventions in locks.ts
// apply here too.
import type { ClientLock, LockSession, SessionOptions } from './locks.ts'
import type { UntypedMetadata } from './status.ts'

/** The options of `runInSession`. They apply to each of its sessions, and to the member lock as to any lock in those. */
export interface RunInSessionOptions extends Omit<SessionOptions, 'timeoutMs' | 'metadata' | 'signal'> {
  /**
   * The name of the member lock, such as `workers/a`. It is exclusive, and is awaited without a limit. The work runs
   * only while it is held. Default: no member lock.
   */
  readonly member?: string | undefined
  /**
   * The metadata of the member lock, at most 4 KiB as JSON. Each join starts with it, whatever `setMetadata` has
   * published before. It is valid only with `member`.
   */
  readonly metadata?: Readonly<Record<string, unknown>> | undefined
  /** Ends the call when it aborts. The work is asked to stop, and the session is closed once it has. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called when the work throws while its session is live, and when the cluster denies or rejects the session or the
   * member lock. The call continues. It also receives a failed close after finished work. If this callback throws or
   * rejects, so does the call. Default: a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** The options of a `runInSession` that joins a group. */
export interface MemberOptions extends RunInSessionOptions {
  /** The name of the member lock. */
  readonly member: string
}

/** The session of a `runInSession` that joins a group. */
export interface MemberSession extends LockSession {
  /**
   * The member lock. Its loss aborts the signal of the session and those of all its locks. Releasing it does so too, and
   * ends the call once the work has returned.
   */
  readonly member: ClientLock
}

/** The function that `runInSession` runs in each session. It must return when `session.signal` aborts. */
export type SessionWork<Given extends LockSession = LockSession> = (session: Given) => unknown

/** A holder in a `HolderView`. The object is frozen, and a change replaces it. */
export interface ViewedHolder<Metadata = UntypedMetadata> {
  /** The name of the lock. */
  readonly lock: string
  /** The fencing token of the grant. A member that joins again has a higher one. */
  readonly token: number
  /** The `owner` label that the holder chose. It is not authenticated. */
  readonly owner: string | null
  /** The ID of the session that keeps the grant alive; null if the grant has its own TTL. */
  readonly session: string | null
  /** The holder's latest metadata; null if there is none. */
  readonly metadata: Metadata | null
  /** Whether the grant was revoked. The holder is told to stop, and stays listed until its grant has ended. */
  readonly revoked: boolean
}

/** What a view reports to `onChange`. Checking `type` narrows it. */
export type ViewChange<Metadata = UntypedMetadata> = HolderChange<Metadata> | SyncChange

/** A holder has come, changed or gone. */
export interface HolderChange<Metadata = UntypedMetadata> {
  /** `changed` means that the holder has other metadata, or was revoked. */
  readonly type: 'added' | 'changed' | 'removed'
  /** The holder after the change, or as it was last listed if it is removed. */
  readonly holder: ViewedHolder<Metadata>
}

/** The view has caught up with the cluster, or has lost contact with it. The two types alternate. */
export interface SyncChange {
  readonly type: 'synced' | 'stale'
}

/** The options of `view`. */
export interface ViewOptions<Metadata = UntypedMetadata> {
  /**
   * Called synchronously after each change. It first gets `added` for each initial holder and then `synced`, before
   * `view` resolves. After an outage it gets only the differences. Its errors become process warnings.
   */
  readonly onChange?: ((change: ViewChange<Metadata>, view: HolderView<Metadata>) => void) | undefined
  /**
   * Closes the view when it aborts, even after it has opened. If `view` has not resolved yet, it rejects with `aborted`.
   * To limit only that wait, use `timeoutMs` instead of `AbortSignal.timeout`.
   */
  readonly signal?: AbortSignal | undefined
  /** How long `view` waits for the current holders before it rejects with `unreachable`. Default: no limit. */
  readonly timeoutMs?: number | undefined
}

/** A live list of the holders of a lock or prefix. It keeps the process alive until it ends. Disposing of it closes it. */
export interface HolderView<Metadata = UntypedMetadata> extends AsyncDisposable {
  /**
   * Returns the holders, ordered by lock name and then by token, without a request. The array is frozen, and is reused
   * until the next change. A view that is stale or has ended keeps its last holders.
   */
  holders(): readonly ViewedHolder<Metadata>[]
  /**
   * False from the loss of the connection until the view has caught up, and for good once it has ended. Noticing a
   * silent node takes up to ten seconds.
   */
  readonly isSynced: boolean
  /** Ends the view. `onChange` is not called again. It is safe to call more than once, and never rejects. */
  close(): Promise<void>
  /**
   * Resolves when the view or its client was closed. Rejects if the cluster has ended the view with a denial, which also
   * causes a process warning. That rejection need not be handled.
   */
  readonly closed: Promise<void>
}
