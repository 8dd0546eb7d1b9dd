// The types that users of the client see: locks, sessions, elections, and their options. All durations are in
// milliseconds. Promises reject with a `HoldfastError` (errors.ts) and nothing else, except for errors thrown by the
// user's own functions, which pass through unchanged. An option that is `undefined` counts as absent, so an optional
// `AbortSignal` can be handed on as it is, also under `exactOptionalPropertyTypes`.
import type { Mode, WaitsFor } from '../../base/enums.ts'
import type { HoldfastError, Holder } from './errors.ts'
import type { HeldRun, ReleaseOptions, RunOptions } from './runs.ts'
import type { HoldingOptions } from './holding.ts'
import type { AcquireAllOptions, LockGroup } from './several.ts'

/**
 * What happens when a lock is lost: when its deadline comes and no renewal has been answered, or when the cluster says
 * that it has ended. In every case `signal` aborts first. A revoked lock aborts its `signal` at once, and is lost at its
 * deadline unless it is released before.
 *
 * - `abort`: nothing more happens.
 * - `exit`: the process exits with code `lostExitCode`. If its event loop is blocked until the deadline, it is killed.
 *   In a worker thread only that thread exits, as with any `process.exit` there.
 * - `kill`: the process gets SIGKILL at the deadline, from a thread that a blocked event loop cannot delay. The first
 *   process of a container cannot be killed by a signal; a fault ends it instead (exit code 133).
 */
export type OnLost = 'abort' | 'exit' | 'kill'

/** `maxHoldMs` and `lockDelayMs` are defaults for every lock and election of this client, except adopted locks. */
export interface ClientOptions extends HoldingOptions {
  /** `http://host:port` of each node. One is enough to start with; name all of them, so that the client survives losing one. */
  readonly endpoints: readonly string[]
  /** An access key or a signed token, for a cluster that asks who calls. Default: HOLDFAST_KEY. */
  readonly key?: string | undefined
  /** A file with the key instead, which is read again when it changes. Default: HOLDFAST_KEY_FILE. */
  readonly keyFile?: string | undefined
  /** A file with the only authorities to trust for `https://`. Default: HOLDFAST_CA_FILE, or else those of Node.js. */
  readonly caFile?: string | undefined
  /** Shown to others as the `owner` of everything this client holds. Default: host name and process id. */
  readonly owner?: string | undefined
  /** How long a lock or session outlives its last renewal: 1000 to 86,400,000. Default: 30,000. */
  readonly ttlMs?: number | undefined
  /** What happens when a lock is lost. Default: `abort`. */
  readonly onLost?: OnLost | undefined
  /** Time limit of a call, including all retries; a call that waits for a lock gets `waitMs` on top. Default: 15,000. */
  readonly timeoutMs?: number | undefined
  /** Send calls straight to the leader once an answer has named it. Default: true. */
  readonly followLeader?: boolean | undefined
  /** Called when something goes wrong that may still pass, and when it has. Default: a process warning. */
  readonly onTrouble?: ((trouble: Trouble) => void) | undefined
}

/** Later versions may tell of more kinds. */
export interface Trouble {
  /**
   * - `unreachable`: for three seconds no node could be used. Calls go on trying until their timeout. Also
   *   reported when a watch waits for a valid key in `keyFile`.
   * - `renewal_late`: two thirds of a TTL have passed since the last renewal of a lock or session. It is still held.
   * - `recovered`: the cluster answers again.
   * - `waits_for_itself`: a call has waited for most of a minute for a lock that this client holds itself. Locks are not
   *   re-entrant, so work must not ask for the lock under which it runs.
   */
  readonly kind: 'unreachable' | 'renewal_late' | 'recovered' | 'waits_for_itself'
  /** The whole story in a sentence, for a log. */
  readonly message: string
  /** The lock that is renewed late, or waited for. */
  readonly lock?: string
  /** The session whose renewal is late. */
  readonly session?: string
}

export interface CallOptions {
  /** Cancels the call: it rejects with `aborted`, and anything it may have obtained is given back. */
  readonly signal?: AbortSignal | undefined
  /** As in `ClientOptions`. For an acquire, this time is added to `waitMs`. */
  readonly timeoutMs?: number | undefined
}

/** Beside whom a lock is held. By default alone. Clusters know this from version 3 on. */
export interface ShareOptions {
  /** `shared`: beside all others who hold it so, as readers do. `permits`: see `limit`, which implies it. */
  readonly mode?: Mode | undefined
  /** Beside others, as long as no more than so many permits are held. All who want permits must name the same limit. */
  readonly limit?: number | undefined
  /** How many permits to take. Default: 1. */
  readonly permits?: number | undefined
}

export interface AcquireOptions extends CallOptions, HoldingOptions, ShareOptions, RunOptions {
  /** How long to wait in the queue. 0 tries once, `Infinity` waits forever. Default: 60,000. */
  readonly waitMs?: number | undefined
  /**
   * How long the lock outlives its last renewal, not how long it can be held: 1000 to 86,400,000. Default: the client's.
   */
  readonly ttlMs?: number | undefined
  /** Shown to others; default: the client's. */
  readonly owner?: string | undefined
  /** Shown to others; at most 4 KiB as JSON. */
  readonly metadata?: Readonly<Record<string, unknown>> | undefined
  /** Default: the client's. */
  readonly onLost?: OnLost | undefined
  /**
   * Keeps the lock for at least this long after the grant, even if it is released sooner, and even if this process ends.
   * For jobs that must not run twice within a period.
   */
  readonly minHoldMs?: number | undefined
}

export interface TryAcquireOptions extends Omit<AcquireOptions, 'waitMs'> {
  /**
   * Retries after random pauses. Each is drawn between 0 and a bound that doubles from `minMs` (default 100) to `maxMs`
   * (default 5000, or `minMs` if that is longer). Default: one attempt.
   */
  readonly retry?:
    | {
        readonly attempts: number
        readonly minMs?: number | undefined
        readonly maxMs?: number | undefined
      }
    | undefined
}

export interface WithLockOptions extends AcquireOptions {}

export interface TryWithLockOptions extends TryAcquireOptions {}

/** Any `Work` will do. */
export type ClientWork<Result> = (held: {
  readonly lock: ClientLock
  readonly token: number
  readonly signal: AbortSignal
}) => Promise<Result> | Result

/** What became of `tryWithLock`: the work ran, or somebody else had the lock. */
export type Tried<Result> = { readonly ran: true; readonly result: Result } | { readonly ran: false }

/** The work to do under a lock. `signal` aborts when the lock is lost, and also when the caller or the client wants to stop. */
export type Work<Result> = (held: {
  readonly lock: Lock
  readonly token: number
  readonly signal: AbortSignal
}) => Promise<Result> | Result

/** A held lock. The client renews it until it is released or lost, and keeps the process alive meanwhile. */
export interface Lock extends AsyncDisposable {
  readonly name: string
  /** Fencing token: pass it to every resource that the lock guards. Of a lock held beside others, see `fence`. */
  readonly token: number
  /** The sequence number of the request that was granted. Later requests have higher ones. */
  readonly sequence: number
  /**
   * Aborts before anybody else can hold the lock, unless an operator takes it by force, as `break` does. If the lock was
   * lost or revoked, the reason is a `HoldfastError` `lock_lost`. Release a revoked lock as soon as the work has stopped.
   */
  readonly signal: AbortSignal
  /** How much longer the lock is certainly held, less a margin; 0 once it is lost or released. Renewals extend it. */
  remainingMs(): number
  /** Throws `lock_lost` if the lock was revoked or is not certainly held now. Only looks at a clock; sends nothing. */
  assertHeld(): void
  /**
   * Gives the lock back; calling it again is safe. Rejects with `lock_lost` if the lock had ended before, and with
   * `outcome_unknown` if no node confirmed the release.
   */
  release(options?: CallOptions): Promise<void>
}

/** A lock as the client gives it. `Lock` has only what the first release had, because programs implement it, too. */
export interface ClientLock extends Lock {
  readonly mode: Mode
  /**
   * What a resource can compare. Of an exclusive lock, the token. Of a shared lock, a number for reading only, which all
   * who share the lock have in common: see `readingToken` of `holdfast/guard`. Of permits null: no resource can tell a
   * former holder from the present ones.
   */
  readonly fence: number | null
  /**
   * Goes from `exclusive` to `shared` without letting go: others who want to share the lock get it, too. There is no way
   * back: `mode` is `shared` from this call on, even if it rejects. `fence` is null until a call succeeds, and calling
   * again is safe. Rejects with `not_exclusive` if the lock has permits.
   */
  downgrade(options?: CallOptions): Promise<void>
  /** Null unless it was taken with `once`. */
  readonly run: HeldRun | null
  /**
   * As in `Lock`. Only this call says that a run is done: if the lock is disposed of before, or its client or session
   * is closed, the attempt has failed.
   */
  release(options?: ReleaseOptions): Promise<void>
  /**
   * Replaces the metadata that others see, at most 4 KiB as JSON. Its `value` is that of a leader. Calls take effect in
   * their order. Clusters know this from version 4 on.
   */
  proclaim(metadata: Readonly<Record<string, unknown>>, options?: CallOptions): Promise<void>
}

/** `maxHoldMs` and `lockDelayMs` are defaults for the locks of this session. */
export interface SessionOptions extends CallOptions, HoldingOptions {
  /** How long the session and all its locks outlive their last renewal. Default: the client's. */
  readonly ttlMs?: number | undefined
  /** The default `owner` of its locks. Default: the client's. */
  readonly owner?: string | undefined
  /** Shown to others; default: `owner`. */
  readonly name?: string | undefined
  /** Shown to others; at most 4 KiB as JSON. */
  readonly metadata?: Readonly<Record<string, unknown>> | undefined
  /** Default: the client's. */
  readonly onLost?: OnLost | undefined
}

/** A lock in a session has the session's TTL and `onLost`. */
export type InSession<Options> = Omit<Options, 'ttlMs' | 'onLost'>

/** Keeps many locks alive with one renewal; they are all lost with the session. Disposing of it closes it. */
export interface Session extends AsyncDisposable {
  /** The session's id in the HTTP API and in `holdfast sessions`. */
  readonly id: string
  /** Aborts when the session, and with it all its locks, may be lost. */
  readonly signal: AbortSignal
  /** How much longer the session is certainly alive, less a margin; 0 once it is lost or closed. */
  remainingMs(): number
  /** Throws `lock_lost` unless the session is certainly alive now. */
  assertHeld(): void
  /** Like `acquire` of the client. The lock lives until it is released or the session ends. */
  acquire(name: string, options?: InSession<AcquireOptions>): Promise<ClientLock>
  /** Like `tryAcquire` of the client: null if somebody else held the lock at every attempt. */
  tryAcquire(name: string, options?: InSession<TryAcquireOptions>): Promise<ClientLock | null>
  /** Releases all its locks and leaves all queues. */
  close(options?: CallOptions): Promise<void>
}

/** A session as the client gives it. `Session` has only what the first release had, because programs implement it, too. */
export interface ClientSession extends Session {
  /** Like `acquireAll` of the client. */
  acquireAll(names: readonly string[], options?: InSession<AcquireAllOptions>): Promise<LockGroup>
}

export interface AdoptOptions extends CallOptions, Pick<AcquireOptions, 'ttlMs' | 'onLost'> {}

/** A request in a lock's queue. */
export interface Waiter {
  /** 1 is next. */
  readonly position: number
  readonly sequence: number
  readonly session: string | null
  /** The name that the waiting client gave itself. */
  readonly owner: string | null
  readonly waitedMs: number
  /** What is in its way, when it gives up, and whether a call waits for it now. Older clusters do not tell. */
  readonly waitsFor?: WaitsFor | undefined
  readonly waitEndsInMs?: number | undefined
  readonly attended?: boolean | undefined
  /** Absent in answers of the first release. */
  readonly mode?: Mode | undefined
  readonly permits?: number | undefined
  readonly limit?: number | undefined
}

export interface SeveralWaiter extends Waiter {
  readonly locks: readonly string[]
  /** Those that it cannot have now. */
  readonly busy: readonly string[]
}

/** Who holds a lock and who waits for it, at the time of the answer. */
export interface LockInfo {
  readonly lock: string
  /** Empty if the lock is free. */
  readonly holders: readonly Holder[]
  /** How many share the lock; absent if nobody does. Of many, `holders` has only the first. */
  readonly holderCount?: number | undefined
  readonly queueLength: number
  /** The first in line; of a long queue not all. */
  readonly queue: readonly Waiter[]
  /** How many want it together with other locks, and the first of them; absent if nobody does. */
  readonly severalCount?: number | undefined
  readonly waitingForSeveral?: readonly SeveralWaiter[] | undefined
}

export interface LeadOptions extends Omit<
  AcquireOptions,
  'waitMs' | 'timeoutMs' | keyof ShareOptions | keyof RunOptions
> {
  /** Returned to anybody who asks for the leader, such as an address. At most 4 KiB as JSON. */
  readonly value?: unknown
  /** Ends the candidacy: the work is asked to stop, and the office given up when it has ended. */
  readonly signal?: AbortSignal | undefined
  /** Called when the work has thrown. Default: a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined
}

export interface LeaderInfo {
  /** Fencing token of this term of office. A later leader has a higher one. */
  readonly token: number
  /** The `owner` that the leader's client gave. */
  readonly owner: string | null
  /** The `value` that the leader campaigned with, or has proclaimed since. */
  readonly value: unknown
}

export interface ElectOptions extends HoldingOptions, Pick<AcquireOptions, 'metadata' | 'timeoutMs'> {
  /** Returned to anybody who asks for the leader, such as an address. At most 4 KiB as JSON. */
  readonly value?: unknown
  /** How long after its last renewal a crashed leader is replaced. Default: the client's. */
  readonly ttlMs?: number | undefined
  /** Shown to others; default: the client's. */
  readonly owner?: string | undefined
  /** Called at the start of every term of office. The term is over when `lock.signal` aborts. */
  readonly onElected?: ((lock: Lock) => void) | undefined
  /**
   * Called when leadership was lost or revoked, not when `resign` gave it up. The candidate then campaigns again by
   * itself. Revoked leadership is handed over once the promises that this and `onElected` return have settled.
   */
  readonly onLost?: ((reason: HoldfastError) => void) | undefined
  /** Resigns when it aborts. */
  readonly signal?: AbortSignal | undefined
}

/** A candidate. It campaigns at once, and again whenever it loses its office, until it resigns. */
export interface Election extends AsyncDisposable {
  readonly name: string
  /** The current term of office; null while this candidate is not the leader. */
  readonly office: Lock | null
  /**
   * Resolves with the current or the next term of office. Rejects with `closed` after `resign`, or with the error that
   * made the campaign impossible.
   */
  elected(): Promise<Lock>
  /** Campaigns again after `resign`; does nothing if a campaign is running. */
  campaign(): void
  /** Gives up the office, or the place in line. */
  resign(options?: CallOptions): Promise<void>
}

/** A candidate as the client gives it. `Election` has only what the first release had. */
export interface ClientElection extends Election {
  /** Changes the leader's `value`, also for its later terms of office. Rejects with `lock_lost` unless it leads. */
  proclaim(value: unknown, options?: CallOptions): Promise<void>
}

/** Something that the client tried to end, without any node confirming it. It ends by itself, after its TTL at the latest. */
export interface Unconfirmed {
  readonly what: 'lock' | 'session' | 'request'
  /** The lock's name. For a session its id, or, if it never got one, the name it was to have. */
  readonly name: string
}

export interface Closed {
  /** Empty if everything was given back. */
  readonly unconfirmed: readonly Unconfirmed[]
}
