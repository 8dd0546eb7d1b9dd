// The public types of locks, sessions and elections, and their options. All durations are in milliseconds. Promises
// reject only with a `HoldfastError` (errors.ts), except that errors from the user's own functions pass through
// unchanged. An `undefined` option counts as absent, so an optional `AbortSignal` can be passed on as is, even with
// `exactOptionalPropertyTypes`.
import type { Mode, RunOutcome } from '../../base/enums.ts'
import type { HoldfastError } from './errors.ts'
import type { HeldRun, Holder, QueuePosition } from './status.ts'

/**
 * What the client does when a lock is lost, either because no renewal succeeded before its deadline or because the
 * cluster reports that it has ended. In every case the lock's `signal` aborts first.
 *
 * - `abort`: nothing else happens.
 * - `exit`: the process exits with `lostExitCode`, or is killed if its event loop stays blocked until the deadline. In
 *   a worker thread only that thread exits, as with any `process.exit` there.
 * - `kill`: the process receives SIGKILL at the deadline, from a thread that a blocked event loop cannot delay. PID 1
 *   of a container cannot be killed by a signal, so a fault ends it instead (exit code 133).
 *
 * If the cluster reports the end, the lock may already have another holder, so neither action waits for the deadline.
 * `kill` then acts immediately, and `exit` kills a blocked process within a second.
 *
 * A revoked lock aborts its `signal` at once, but is only lost if it has not been released by its deadline.
 */
export type OnLost = 'abort' | 'exit' | 'kill'

/**
 * The options of a `LockClient`. `maxHoldMs` and `lockDelayMs` are defaults for all its locks and elections, except
 * adopted locks.
 */
export interface ClientOptions extends HoldingOptions {
  /**
   * The URLs of the nodes, such as `http://10.0.0.1:7100`. One is enough, but list all so that the client can fail
   * over. The URL of a gateway may have a path prefix.
   */
  readonly endpoints: readonly string[]
  /** An access key or a JWT, for a cluster that requires authentication. Default: HOLDFAST_KEY. */
  readonly key?: string | undefined
  /**
   * A file that contains the key, as an alternative to `key`. It is reloaded when it changes. Default:
   * HOLDFAST_KEY_FILE.
   */
  readonly keyFile?: string | undefined
  /**
   * A PEM file with the only CA certificates to trust for `https://`. It is reloaded when it changes. Default:
   * HOLDFAST_CA_FILE, or else Node's CAs.
   */
  readonly caFile?: string | undefined
  /**
   * A PEM file with a client certificate for a gateway, followed by its intermediate CAs. It is reloaded when it
   * changes. Default: HOLDFAST_CLIENT_CERT_FILE, if HOLDFAST_PRESENT_CLIENT_CERT is `true`.
   */
  readonly clientCertFile?: string | undefined
  /** A PEM file with its private key, unless that is in the same file. Default: HOLDFAST_CLIENT_KEY_FILE. */
  readonly clientKeyFile?: string | undefined
  /** Extra HTTP headers for a gateway. Their values are protected like the key. Default: HOLDFAST_HEADERS. */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** A label that other clients see as the `owner` of this client's locks. Default: the host name and process ID. */
  readonly owner?: string | undefined
  /** How long a lock or session survives after its last renewal: 1000 to 86,400,000 ms. Default: 30,000. */
  readonly ttlMs?: number | undefined
  /** What the client does when a lock is lost. Default: `abort`. */
  readonly onLost?: OnLost | undefined
  /** The timeout of a call, including all retries. An acquire gets `waitMs` in addition. Default: 15,000. */
  readonly timeoutMs?: number | undefined
  /** Whether to send calls directly to the leader once a response has named it. Default: true. A path prefix disables it. */
  readonly followLeader?: boolean | undefined
  /** Called on problems that may be temporary, such as an outage, and on recovery. Default: a process warning. */
  readonly onTrouble?: ((trouble: Trouble) => void) | undefined
}

/** A problem or recovery that is reported to `onTrouble`. Later versions may add kinds. */
export interface Trouble {
  /**
   * - `unreachable`: no node has been usable for three seconds. Calls keep retrying until their timeout. This is also
   *   reported when a watch waits for a valid key in `keyFile`.
   * - `renewal_late`: two thirds of the TTL have passed since a lock or session was last renewed. It is still held.
   * - `recovered`: the cluster is responding again. It follows every outage, also if the client makes no further call.
   * - `waits_for_itself`: a call has waited almost a minute for a lock that this client holds. Either a concurrent
   *   call holds it, or the call is nested in the work under that lock. Locks are not reentrant.
   * - `partitions_differ`: another worker of a partition group has a different list, as during a deployment.
   * - `work_outlives_lock`: a lock was lost a second ago, and the work under it is still running.
   * - `paused`: a call has waited almost a minute for a lock that an operator has paused. Each pause is reported once.
   * - `waits_to_join`: `runInSession` has waited a second for its member lock, usually because another process has it.
   * - `session_lost`: `runInSession` has lost its session or member lock, and starts again once its work has returned.
   */
  readonly kind:
    | 'unreachable'
    | 'renewal_late'
    | 'recovered'
    | 'waits_for_itself'
    | 'partitions_differ'
    | 'work_outlives_lock'
    | 'paused'
    | 'waits_to_join'
    | 'session_lost'
  /** A one-sentence description, suitable for a log. */
  readonly message: string
  /** The name of the lock that is being renewed late, is waited for, or was lost. */
  readonly lock?: string
  /** The ID of the session that is being renewed late, or was lost. */
  readonly session?: string
}

/** The options that every call to the cluster accepts. */
export interface CallOptions {
  /** Cancels the call when it aborts. The call rejects with `aborted`, and anything that it acquired is released. */
  readonly signal?: AbortSignal | undefined
  /**
   * The timeout of this call, including retries. For an acquire it is added to `waitMs`. Default: the client's setting.
   */
  readonly timeoutMs?: number | undefined
}

/** Limits on how a lock is held and handed over. */
export interface HoldingOptions {
  /**
   * The maximum hold time, as a guard against work that hangs. The lock is lost this long after the grant even if it is
   * still being renewed: its `signal` aborts shortly before, and `onLost` applies. 1000 to 86,400,000, or 0 for no
   * limit. Default: the session's or client's setting, or else no limit.
   */
  readonly maxHoldMs?: number | undefined
  /**
   * If the lock ends without a release, it stays unavailable for this long. This gives delayed writes time to reach a
   * resource that cannot check fencing tokens. At most 3,600,000. Default: the session's or client's setting, or else
   * 0.
   */
  readonly lockDelayMs?: number | undefined
}

/** Options for read-write locks and semaphores. By default a lock is exclusive. */
export interface ShareOptions {
  /**
   * `exclusive` (the default) allows one holder. `shared` allows any number of shared holders, like the read side of a
   * read-write lock. `permits` makes the lock a semaphore and is implied by `limit`.
   */
  readonly mode?: Mode | undefined
  /**
   * Makes the lock a semaphore with this many permits in total. All requests for the semaphore must use the same limit.
   */
  readonly limit?: number | undefined
  /** The number of semaphore permits to acquire. Default: 1. */
  readonly permits?: number | undefined
}

/** Options for acquiring a lock for one run of a job. */
export interface RunOptions {
  /**
   * The name of a run of the job that this lock represents, such as a date: 1 to 128 bytes. The lock is granted for
   * this run until one holder completes it. After that, the call rejects with `already_done`.
   */
  readonly once?: string | undefined
  /**
   * After this many failed or lost attempts by all clients together, the run is given up, and calls reject with
   * `attempts_exhausted`. 1 to 1000. Default: 3.
   */
  readonly maxAttempts?: number | undefined
  /**
   * If this attempt fails or is lost, no client can start the next for this long. The delay doubles with each attempt,
   * up to 64 times its value or one day. Default: 15,000 for `once` and `schedule`, and otherwise 0.
   */
  readonly retryMs?: number | undefined
  /** Never evicts the run from the cluster's history. Use it for a run that is requested at every start. Default: false. */
  readonly keep?: boolean | undefined
}

/** The options that describe the requested grant. They are sent to the cluster under these names. */
export interface LockOptions extends HoldingOptions, ShareOptions, RunOptions {
  /** A label that other clients see as the lock's `owner`. Default: the client's setting. */
  readonly owner?: string | undefined
  /** Data that other clients see with the holder. At most 4 KiB as JSON. */
  readonly metadata?: Readonly<Record<string, unknown>> | undefined
  /**
   * The minimum hold time. The lock stays unavailable for at least this long after the grant, even if it is released
   * earlier or this process exits. Use it for jobs that must not run twice within a period.
   */
  readonly minHoldMs?: number | undefined
}

/** The options of `acquire`. All durations are in milliseconds. */
export interface AcquireOptions extends CallOptions, LockOptions {
  /**
   * How long to wait in the queue. 0 fails at once if the lock is held, and `Infinity` waits forever. Default: 60,000.
   */
  readonly waitMs?: number | undefined
  /**
   * Called as soon as the request has joined the queue, and not at all if the lock is free. It is called again if a
   * later poll finds another position, or if the request had to queue again. It costs a waiting call one more request.
   */
  readonly onQueued?: ((queued: QueuePosition) => void) | undefined
  /**
   * How long the lock survives after its last renewal: 1000 to 86,400,000 ms. The client renews it automatically, so
   * this does not limit how long you can hold it. Default: the client's setting.
   */
  readonly ttlMs?: number | undefined
  /** What the client does when this lock is lost. Default: the client's setting. */
  readonly onLost?: OnLost | undefined
}

/** The options of `tryAcquire`, which never queues. */
export interface TryAcquireOptions extends Omit<AcquireOptions, 'waitMs' | 'onQueued'> {
  /**
   * Makes up to `attempts` attempts, with exponential backoff. Each delay is random between 0 and a bound that doubles
   * from `minMs` (default 100) to `maxMs` (default 5000, or `minMs` if that is larger). Default: one attempt.
   */
  readonly retry?:
    | {
        readonly attempts: number
        readonly minMs?: number | undefined
        readonly maxMs?: number | undefined
      }
    | undefined
}

/** The options of `withLock`. Aborting `signal` cancels the wait, or asks the running work to stop. */
export interface WithLockOptions extends AcquireOptions {}

/** The options of `tryWithLock`. Aborting `signal` cancels the attempts, or asks the running work to stop. */
export interface TryWithLockOptions extends TryAcquireOptions {}

/** The function that `withLock` runs. It is like `Work`, which is also accepted, but receives a `ClientLock`. */
export type ClientWork<Result> = (held: {
  readonly lock: ClientLock
  readonly token: number
  readonly signal: AbortSignal
}) => Promise<Result> | Result

/** The result of `tryWithLock`: either the work ran, or the lock was unavailable. */
export type TryResult<Result> = { readonly ran: true; readonly result: Result } | { readonly ran: false }

/**
 * A function to run under a lock. `token` is the fencing token. `signal` aborts when the lock is lost or revoked, when
 * the caller's signal aborts, and when the client is closed.
 */
export type Work<Result> = (held: {
  readonly lock: Lock
  readonly token: number
  readonly signal: AbortSignal
}) => Promise<Result> | Result

/** A held lock. The client renews it, and keeps the process alive, until it is released or lost. */
export interface Lock extends AsyncDisposable {
  /** The name of the lock. */
  readonly name: string
  /** The fencing token. Pass it to every resource that the lock protects. For a shared lock, see `ClientLock.fence`. */
  readonly token: number
  /** The sequence number of the granted request. Later requests have higher numbers. */
  readonly sequence: number
  /**
   * Aborts before another client can acquire the lock, unless it is taken by force, as with `break`. If the lock was
   * lost or revoked, the reason is a `HoldfastError` with code `lock_lost`. It also aborts with `closed` when the
   * client closes. In both cases, release the lock as soon as the work has stopped. Reading it checks the clock.
   */
  readonly signal: AbortSignal
  /**
   * How much longer the lock is certainly held, minus a safety margin; 0 once it is lost or released. Renewals extend
   * it.
   */
  remainingMs(): number
  /**
   * Throws `lock_lost` if the lock was revoked or is not certainly held now. It reads the clock and sends no request.
   */
  assertHeld(): void
  /**
   * Releases the lock. It is safe to call more than once. Rejects with `lock_lost` if the lock had already ended, and
   * with `outcome_unknown` if no node confirmed the release.
   */
  release(options?: CallOptions): Promise<void>
}

// Add new members here and not to `Lock`, which programs also implement.
/** The lock that `LockClient` returns. */
export interface ClientLock extends Lock {
  /** The mode in which the lock is held. */
  readonly mode: Mode
  /**
   * The number that a protected resource should check.
   *
   * - For an exclusive lock, it equals `token`.
   * - For a shared lock, it is valid only for reads and is common to all current holders. See `readingToken` in
   *   `holdfast/guard`.
   * - For a semaphore, it is null, because a resource cannot distinguish former holders from current ones.
   */
  readonly fence: number | null
  /**
   * Downgrades an exclusive lock to shared mode without releasing it, so that other readers can acquire it too.
   *
   * This cannot be undone: `mode` is `shared` from this call on, even if the call rejects. `fence` is null until a call
   * succeeds, and retrying is safe. Rejects with `not_exclusive` for a semaphore.
   */
  downgrade(options?: CallOptions): Promise<void>
  /** The job run for which the lock is held; null unless it was acquired with `once`. */
  readonly run: HeldRun | null
  /**
   * Releases the lock like `Lock.release`. A lock acquired with `once` needs an `outcome`. Without one, the client
   * warns, and the attempt counts as failed, as it does if the lock is disposed of or its session is closed.
   *
   * With an invalid outcome or an unknown option in its place, the run is given up, and the call rejects with
   * `invalid_option`. A later call with `done` still completes the run, unless it was retried meanwhile.
   */
  release(options?: ReleaseOptions): Promise<void>
  /**
   * Replaces the whole metadata that other clients see (at most 4 KiB as JSON). Updates take effect in call order. A
   * leader keeps its `value`, unless the new metadata has a field of that name.
   *
   * It also works after `signal` has aborted, for as long as the lock is held, so that work can announce that it is
   * draining. Rejects with `lock_lost` once the lock is released or lost.
   */
  setMetadata(metadata: Readonly<Record<string, unknown>>, options?: CallOptions): Promise<void>
  /**
   * Like `setMetadata`, with two differences: it rejects once `signal` has aborted, and it also replaces a leader's
   * value, which is the `value` field of the metadata.
   */
  proclaim(metadata: Readonly<Record<string, unknown>>, options?: CallOptions): Promise<void>
}

/** The options of `ClientLock.release`. */
export interface ReleaseOptions extends CallOptions {
  /**
   * The outcome of the run, which a lock acquired with `once` requires. `done` is sent even if the
   * lock was lost, and is accepted unless the next attempt has started. `interrupted` is for an orderly shutdown: it
   * uses no attempt, up to ten times per run, unless `maxAttempts` is 1.
   */
  readonly outcome?: RunOutcome | undefined
  /** Why the attempt failed or was interrupted. The run records its first 256 characters. */
  readonly cause?: string | undefined
}

/** The options of `acquireAll` and `withLocks`. A multi-lock is always exclusive and cannot belong to a job run. */
export type AcquireAllOptions = Omit<WithLockOptions, keyof ShareOptions | keyof RunOptions>

/** Exclusive locks that were acquired atomically. A lock that is released individually leaves the group. */
export interface LockGroup extends AsyncDisposable {
  /** The locks, in the order of the requested names. Each has its own fencing token. */
  readonly locks: readonly ClientLock[]
  /**
   * Aborts before another client can acquire any of the locks. The remaining locks stay held until they are released.
   */
  readonly signal: AbortSignal
  /** How much longer all locks are certainly held, minus a safety margin; 0 once one is lost or all are released. */
  remainingMs(): number
  /** Throws `lock_lost` unless all locks are certainly held now. */
  assertHeld(): void
  /** Releases all remaining locks in one request. Rejects if `Lock.release` would reject for any of them. */
  release(options?: CallOptions): Promise<void>
}

/** The function that `withLocks` runs. `tokens` holds the fencing token of each of the `locks`, in the same order. */
export type GroupWork<Result> = (held: {
  readonly locks: readonly ClientLock[]
  readonly tokens: readonly number[]
  readonly signal: AbortSignal
}) => Promise<Result> | Result

/** A list of lock names whose first elements the compiler knows, such as an array literal. */
export type NameTuple = readonly [string, ...string[]]

/** Like `GroupWork`, but `locks` and `tokens` are tuples with one element for each of the `Names`. */
export type TupleWork<Result, Names extends NameTuple> = (held: {
  readonly locks: { readonly [Index in keyof Names]: ClientLock }
  readonly tokens: { readonly [Index in keyof Names]: number }
  readonly signal: AbortSignal
}) => Promise<Result> | Result

/** The options of a session. `maxHoldMs` and `lockDelayMs` are defaults for its locks. */
export interface SessionOptions extends CallOptions, HoldingOptions {
  /** How long the session and all its locks survive after its last renewal. Default: the client's setting. */
  readonly ttlMs?: number | undefined
  /** The default `owner` of the session's locks. Default: the client's setting. */
  readonly owner?: string | undefined
  /** A name that other clients see in session listings. Default: `owner`. */
  readonly name?: string | undefined
  /** Data that other clients see with the session. At most 4 KiB as JSON. */
  readonly metadata?: Readonly<Record<string, unknown>> | undefined
  /** What the client does when the session or one of its locks is lost. Default: the client's setting. */
  readonly onLost?: OnLost | undefined
}

/** Acquire options inside a session, where the session determines `ttlMs` and `onLost`. */
export type InSession<Options> = Omit<Options, 'ttlMs' | 'onLost'>

/** Keeps many locks alive with one renewal. If the session is lost, so are all its locks. Disposing of it closes it. */
export interface Session extends AsyncDisposable {
  /** The session's ID in the HTTP API and in `holdfast sessions`. */
  readonly id: string
  /** Aborts when the session, and therefore all its locks, may have been lost. */
  readonly signal: AbortSignal
  /** How much longer the session is certainly alive, minus a safety margin; 0 once it is lost or closed. */
  remainingMs(): number
  /** Throws `lock_lost` unless the session is certainly alive now. */
  assertHeld(): void
  /** Like `LockClient.acquire`. The lock is held until it is released or the session ends. */
  acquire(name: string, options?: InSession<AcquireOptions>): Promise<ClientLock>
  /** Like `LockClient.tryAcquire`. Resolves to null if the lock was held at every attempt. */
  tryAcquire(name: string, options?: InSession<TryAcquireOptions>): Promise<ClientLock | null>
  /** Cancels the session's queued requests, waits for its running work, and closes it, which releases all its locks. */
  close(options?: CallOptions): Promise<void>
}

/** A `Session` with multi-locks. Programs implement both interfaces in test doubles, so neither gains members. */
export interface ClientSession extends Session {
  /** Like `LockClient.acquireAll`. The locks are held until they are released or the session ends. */
  acquireAll(names: readonly string[], options?: InSession<AcquireAllOptions>): Promise<LockGroup>
}

/** The session that `LockClient.session` returns. */
export interface LockSession extends ClientSession {
  /**
   * Cancels the session's queued requests, waits for its running work, and closes it, which releases all its locks. That
   * also frees the locks of a lost session, in the background if an outage lasts.
   *
   * If the work outlasts `timeoutMs`, the session is no longer renewed and expires within its TTL, and the call rejects
   * with `closed`. Do not await this call inside the session's work, where it behaves like `LockClient.close`.
   *
   * @typeParam Result Leave it out. It only makes this method compatible with `Session.close`.
   */
  close<Result extends CloseResult | void = CloseResult>(options?: CallOptions): Promise<Result>
  /**
   * Resolves when a close of the session or its client has ended, whichever code awaits it. The result lists the session
   * unless the cluster confirmed its end. Reading it does not close the session. Work that awaits it waits for itself.
   */
  readonly closed: Promise<CloseResult>
  /**
   * Like `LockClient.withLock`, but the session keeps the lock alive. The work's signal also aborts when the session is
   * lost or closed. Closing the session or its client waits for the work.
   */
  withLock<Result>(name: string, work: ClientWork<Result>, options?: InSession<WithLockOptions>): Promise<Result>
  withLock<Result>(name: string, options: InSession<WithLockOptions>, work: ClientWork<Result>): Promise<Result>
  /** Like `LockClient.withLocks`, but the session keeps the locks alive, and closes as it does for `withLock`. */
  withLocks<Result, Names extends NameTuple>(
    names: Names,
    work: TupleWork<Result, Names>,
    options?: InSession<AcquireAllOptions>,
  ): Promise<Result>
  withLocks<Result, Names extends NameTuple>(
    names: Names,
    options: InSession<AcquireAllOptions>,
    work: TupleWork<Result, Names>,
  ): Promise<Result>
  withLocks<Result>(
    names: readonly string[],
    work: GroupWork<Result>,
    options?: InSession<AcquireAllOptions>,
  ): Promise<Result>
  withLocks<Result>(
    names: readonly string[],
    options: InSession<AcquireAllOptions>,
    work: GroupWork<Result>,
  ): Promise<Result>
  /**
   * Like `LockClient.lead`, but the session keeps the leadership alive, and closing the session ends the campaign. If
   * the session is lost, this call rejects with `session_ended` once the work has returned.
   */
  lead(name: string, work: ClientWork<unknown>, options?: InSession<LeadOptions>): Promise<void>
  lead(name: string, options: InSession<LeadOptions>, work: ClientWork<unknown>): Promise<void>
}

/** The options of `adopt`. The adopted lock is renewed with `ttlMs` from then on. */
export interface AdoptOptions extends CallOptions, Pick<AcquireOptions, 'ttlMs' | 'onLost'> {}

/** The options of `break`. */
export interface BreakOptions extends CallOptions {
  /** An explanation that appears in the holder's error and in watch events. At most 256 characters. */
  readonly reason?: string | undefined
  /** Affects only the holder with this token. Default: all holders of the lock. */
  readonly token?: number | undefined
}

/** The options of `revoke`. */
export type RevokeOptions = BreakOptions

/** The result of `revoke`. */
export interface RevokeResult {
  /** The number of holders that are now revoked, by this call or an earlier one; 0 if the lock was free. */
  readonly revoked: number
  /** The time until the last revoked holder loses the lock, unless it releases the lock earlier. */
  readonly endsInMs: number
  /** The first ten revoked holders. */
  readonly holders: readonly Holder[]
  /**
   * The number of sessions that were revoked with all their locks, because their clients cannot give up a single lock.
   */
  readonly sessionCount: number
  /** The first ten of those sessions, each with its number of locks. */
  readonly sessions: readonly { readonly session: string; readonly requests: number }[]
}

/** The result of `break`. */
export interface BreakResult {
  /** The number of holders that lost the lock; 0 if it was free. */
  readonly ended: number
  /** The first ten holders that lost the lock. */
  readonly holders: readonly Holder[]
}

/** The options of `lead`. */
export interface LeadOptions<Value = unknown> extends Omit<
  AcquireOptions,
  'waitMs' | 'timeoutMs' | keyof ShareOptions | keyof RunOptions
> {
  /** The leader's value, such as its address, which `leader` and `observe` return. At most 4 KiB as JSON. */
  readonly value?: Value | undefined
  /** Ends the campaign when it aborts. The work is asked to stop, and leadership is released once it has. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called when the work throws, and when the cluster denies or rejects the campaign, which continues. It also receives
   * a failed release of finished work. If this callback throws or rejects, so does `lead`. Default: a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** The leader of an election. */
export interface LeaderInfo<Value = unknown> {
  /** The fencing token of this leadership term. Each later leader has a higher one. */
  readonly token: number
  /** The `owner` label of the leader's client. */
  readonly owner: string | null
  /** The `value` with which the leader campaigned, or which it has proclaimed since; null if it has none. */
  readonly value: Value
}

/** The options of `elect`. */
export interface ElectOptions<Value = unknown> extends HoldingOptions, Pick<AcquireOptions, 'metadata' | 'timeoutMs'> {
  /** The leader's value, such as its address, which `leader` and `observe` return. At most 4 KiB as JSON. */
  readonly value?: Value | undefined
  /** How long after its last renewal a crashed leader is replaced. Default: the client's setting. */
  readonly ttlMs?: number | undefined
  /** A label that other clients see as the leader's `owner`. Default: the client's setting. */
  readonly owner?: string | undefined
  /**
   * Called each time this candidate becomes the leader. Its leadership ends when `lock.signal` aborts. If the callback
   * rejects, the leader steps down and campaigns again. If its promise is pending when the client closes, the client
   * waits for it and then steps down. Otherwise, the leader must `resign`, or its term is left to expire.
   */
  readonly onElected?: ((lock: Lock) => unknown) | undefined
  /**
   * Called when leadership is lost or revoked, but not after `resign`. The candidate then campaigns again
   * automatically. Revoked leadership is kept until it is released or reaches its deadline, unless the promise of
   * `onElected` is still pending. It is then released once that promise, and that of this callback, have settled.
   */
  readonly onLost?: ((reason: HoldfastError) => void) | undefined
  /** Called when the cluster denies or rejects the campaign, or another callback rejects. Default: a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined
  /** Resigns from the election when it aborts. */
  readonly signal?: AbortSignal | undefined
}

/** A candidate in a leader election. It campaigns at once, and again whenever it loses leadership, until it resigns. */
export interface Election extends AsyncDisposable {
  /** The name of the election, which is also the name of its lock. */
  readonly name: string
  /** The lock that represents this candidate's leadership; null while it is not the leader. */
  readonly office: Lock | null
  /**
   * Resolves with the leadership lock as soon as this candidate is the leader. Rejects with `closed` after `resign`, or
   * with the error that made campaigning impossible.
   */
  elected(): Promise<Lock>
  /** Campaigns again after `resign`. Does nothing if a campaign is already running. */
  campaign(): void
  /**
   * Gives up leadership, or leaves the queue if this candidate is not the leader. If the promise of `onElected` is
   * pending, the leader's signal aborts, and the handover waits for that promise, unless `onElected` makes this call.
   * After `timeoutMs`, if given, the call rejects with `closed` and leaves the term to expire.
   */
  resign(options?: CallOptions): Promise<void>
}

// Add new members here and not to `Election`, which programs also implement.
/** The candidate that `LockClient.elect` returns. */
export interface ClientElection<Value = unknown> extends Election {
  /**
   * Changes the leader's `value`, also for later terms, and keeps the other fields of its metadata. Rejects with
   * `lock_lost` if this candidate is not the leader.
   */
  proclaim(value: Value, options?: CallOptions): Promise<void>
}

/** A lock, session or request whose release no node confirmed. Once its client has closed, it expires within its TTL. */
export interface Unconfirmed {
  readonly what: 'lock' | 'session' | 'request'
  /** The lock's name or the session's ID. For a session that never got an ID, its requested name. */
  readonly name: string
}

/** The result of closing a client or a session. */
export interface CloseResult {
  /** Everything whose release was not confirmed; empty after a clean close. */
  readonly unconfirmed: readonly Unconfirmed[]
}
