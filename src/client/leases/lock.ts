// A lock as users hold it. held-lease.ts has its states, and a `LockKeeper` keeps it alive, either with the lock's own
// TTL or through a session. A loss is thrown only once: if `assertHeld` has thrown it, `release` does not.
import { publishGrant } from '../runtime/channels.ts'
import type { PublishEnd } from '../runtime/channels.ts'
import { leftMs, marginMs } from '../runtime/clock.ts'
import type { CallOptions, ClientLock, OnLost } from '../types/locks.ts'
import type { LeaseSubject, Loss } from '../types/errors.ts'
import type { HeldRun, UntypedMetadata } from '../types/status.ts'
import type { ClientContext, EndOptions, OpenResource } from './context.ts'
import { Proclaimer } from '../calls/proclaimer.ts'
import type { Instant, Period } from '../runtime/clock.ts'
import {
  categoryOf,
  closed,
  HoldfastError,
  howEnded,
  invalid,
  isHoldfastError,
  lockLost,
  mustBe,
} from '../types/errors.ts'
import { HeldLease } from './held-lease.ts'
import type { LeaseEnd, LeaseEvents } from './held-lease.ts'
import { releaseLost } from './lost-release.ts'
import type { LeaseHandle } from './renewal/lease-manager.ts'
import type { RunningWork } from './running-work.ts'
import { checkOptions, checkOptionsAfter } from '../settings/option-table.ts'
import { warn } from '../runtime/report.ts'
import type { AttemptReport } from '../calls/run-outcome.ts'
import { runOutcomes } from '../../base/enums.ts'
import type { Mode, RunOutcome } from '../../base/enums.ts'

/** How long a lock or session is certainly held, counted from when its request was sent. */
export interface Validity {
  readonly validForMs: number
  readonly sentAt: Instant
  /** See `Lease.before`. */
  readonly before?: Period | undefined
}

export interface LockReleaseOptions extends EndOptions {
  readonly outcome?: RunOutcome | undefined
  readonly cause?: string | undefined
  /** Replaces the release call, so that the locks of a group are released in one request. */
  readonly by?: (() => Promise<boolean>) | undefined
}

export interface LockKeeper {
  /** The ID of the lock's session; undefined if the lock has its own TTL. */
  readonly session: string | undefined
  /** The running work of the lock's session. */
  readonly sessionWork?: Set<RunningWork>
  hold(events: LeaseEvents, validity: Validity): LeaseHandle
  /** Whether the lock would stay alive after a release that no node confirmed. */
  isAlive(): boolean
  /** Resolves if a close of the session has released the lock too, and otherwise rejects with `error`. */
  orClosed(error: unknown): Promise<void>
  onEnd(lock: HeldLock, end: LeaseEnd): void
}

export interface GrantInfo {
  readonly name: string
  readonly token: number
  /** The cluster that issued the token, which every call about the lock names. */
  readonly cluster: string | null
  readonly mode: Mode
  readonly fence: number | null
  readonly sequence: number
  /** The TTL of the lock, or of its session. */
  readonly ttlMs: number
  readonly run: HeldRun | null
  readonly onLost: OnLost
  /** When the application asked for the lock. */
  readonly requestedAt: Instant
  /** With a maximum hold time: the period beyond which no renewal extends the grant, and the TTL within it. */
  readonly maxHold: (Period & { readonly ttlMs: number }) | null
}

export type HeldLocks = readonly [HeldLock, ...HeldLock[]]

/** How long an unconfirmed completion of a run is remembered. The cluster accepts it until the next attempt starts. */
const completionMs = 300_000
const outcomes = "'done', 'failed' or 'interrupted'"

export class HeldLock extends HeldLease implements ClientLock, OpenResource {
  readonly what = 'lock'
  readonly name: string
  readonly token: number
  mode: Mode
  fence: number | null
  readonly sequence: number
  readonly ttlMs: number
  readonly run: HeldRun | null
  /** The end of work that may outlast its `withLock` call, as that of a partition does after a loss. */
  workEnded: Promise<void> | null = null
  /** For a leader's lock, the latest metadata that the cluster has confirmed. Null for any other lock. */
  leaderMetadata: UntypedMetadata | null = null
  /** Called before a release is sent. */
  beforeRelease: (() => void) | null = null
  readonly #context: ClientContext
  readonly #grant: GrantInfo
  readonly #keeper: LockKeeper
  readonly #maxHoldLimit: LeaseHandle | null
  readonly #publishEnd: PublishEnd | null
  /** What the release reports for the run. It never changes once set, because the first release may have arrived. */
  #report: AttemptReport | null = null
  #proclaimer: Proclaimer | null = null
  #wasLossThrown = false
  #isReleasedInBackground = false

  constructor(context: ClientContext, grant: GrantInfo, validity: Validity, keeper: LockKeeper) {
    super()
    this.name = grant.name
    this.token = grant.token
    this.mode = grant.mode
    this.fence = grant.fence
    this.sequence = grant.sequence
    this.ttlMs = grant.ttlMs
    this.run = grant.run
    this.#context = context
    this.#grant = grant
    this.#keeper = keeper
    this.#publishEnd = publishGrant(grant, context.environment.clock)
    context.ownLocks.add(this)
    this.renewBy((events) => keeper.hold(events, validity))
    this.#maxHoldLimit = this.#limitHoldTime(grant)
  }

  get sessionWork(): Set<RunningWork> | undefined {
    return this.#keeper.sessionWork
  }

  protected get subject(): LeaseSubject {
    return { what: `lock ${this.name}`, lock: this.name, token: this.token }
  }

  get cluster(): string | null {
    return this.#grant.cluster
  }

  /** The outcome of the run, once a release has reported one. */
  get outcome(): RunOutcome | undefined {
    return this.#report?.outcome
  }

  /** Whether a release without a valid outcome has been sent, which makes the cluster give the run up. */
  get #isRunGivenUp(): boolean {
    return this.run !== null && this.#report === null && ['ending', 'unconfirmed', 'released'].includes(this.state)
  }

  override assertHeld(): void {
    if (this.loss !== null) this.#wasLossThrown = true
    super.assertHeld()
  }

  /** The lock's own lease expires together with its maximum hold time and may report first, without that cause. */
  override lose(cause: HoldfastError): void {
    const { maxHold } = this.#grant
    const isOver = maxHold !== null && leftMs(maxHold, this.#now()) <= 2 * marginMs(maxHold.ttlMs)
    super.lose(isOver && !('endedBy' in cause.details) ? this.#overdue() : cause)
  }

  async downgrade(options: CallOptions = {}): Promise<void> {
    checkOptions('lock.downgrade', options)
    this.assertHeld()
    // Switch the mode first: readers may be granted the lock as soon as the request arrives, even if the response is
    // lost.
    if (this.mode === 'exclusive') {
      this.mode = 'shared'
      this.fence = null
    }
    const { name: lock, token, cluster } = this
    this.fence = await this.#orLost(this.#context.operations.downgrade({ ...options, lock, token, cluster }))
  }

  async setMetadata(metadata: UntypedMetadata, options: CallOptions = {}): Promise<void> {
    checkOptions('lock.setMetadata', options)
    await this.#updates.proclaim(metadata, options, (given) => {
      this.assertNotEnded()
      return this.leaderMetadata === null ? given : { value: this.leaderMetadata['value'], ...given }
    })
  }

  async proclaim(metadata: UntypedMetadata, options: CallOptions = {}): Promise<void> {
    checkOptions('lock.proclaim', options)
    await this.#updates.proclaim(metadata, options, (given) => {
      this.assertHeld()
      return given
    })
  }

  /** Replaces a leader's value, and keeps the other fields of its metadata. */
  proclaimValue(value: unknown, options: CallOptions): Promise<void> {
    return this.#updates.proclaim({ value }, options, (given) => {
      this.assertHeld()
      return { ...this.leaderMetadata, value: given['value'] }
    })
  }

  get #updates(): Proclaimer {
    const { operations } = this.#context
    return (this.#proclaimer ??= new Proclaimer(operations.proclaiming, async (proclamation) => {
      await this.#orLost(operations.proclaim(this.name, this.token, { cluster: this.cluster, ...proclamation }))
      if (this.leaderMetadata !== null) this.leaderMetadata = proclamation.metadata
    }))
  }

  /** A mistake in the options is reported after the release, so that it cannot keep the lock held. */
  release(options: LockReleaseOptions = {}): Promise<void> {
    const { outcome, cause, signal, timeoutMs, by } = { ...options }
    if (this.run !== null && this.state === 'held' && statesNoOutcome(options))
      return this.#releaseWithoutOutcome(this.run, options)
    if (this.#isRunGivenUp && outcome === 'done')
      return checkOptionsAfter(this.#completeGivenUp({ signal, timeoutMs }), 'lock.release', options)
    const validOutcome = outcome !== undefined && runOutcomes.includes(outcome) ? outcome : undefined
    const mistake = validOutcome === undefined ? this.#outcomeMistake(outcome) : null
    const released = this.#release({ outcome: validOutcome, cause, signal, timeoutMs, by })
    if (mistake !== null) return released.then(() => Promise.reject(mistake))
    return by === undefined ? checkOptionsAfter(released, 'lock.release', options) : released
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release({ outcome: 'failed', cause: 'the lock was disposed of without a release' })
  }

  /** Joins or repeats the holder's release. A lock that its holder has not released is left to expire. */
  async end(reason: HoldfastError, options: EndOptions): Promise<void> {
    if (this.state === 'held') throw reason
    // A lost lock needs no release, and its signal has already notified the user.
    if (this.loss !== null) return
    await this.#release(options).catch((error: unknown) => {
      // In both cases the lock has ended, or its release continues in the background.
      if (categoryOf(error) !== 'ended' && !this.#isReleasedInBackground) throw error
    })
  }

  #release(options: LockReleaseOptions): Promise<void> {
    const { outcome, cause } = options
    const { loss, run } = this
    if (this.#context.resources.closed.aborted) return this.#releaseAfterClose(outcome)
    if (loss !== null) return this.#releaseLost(loss, options)
    if (run !== null && outcome !== undefined && this.state === 'held') this.#report = { outcome, cause }
    this.beforeRelease?.()
    return this.endBy((isRetry) => this.#releaseHeld(options, isRetry))
  }

  async #releaseHeld(options: LockReleaseOptions, isRetry: boolean): Promise<void> {
    let wasReleased: boolean
    try {
      wasReleased = await (options.by?.() ?? this.#sendRelease(options))
    } catch (error) {
      throw this.#lossIn(error)
    }
    if (wasReleased && !isRetry)
      throw this.#lostBecause('another client had already released it', { endedBy: 'released' })
  }

  /** A closed client has left the lock to expire. That only matters to a holder that wants to complete its run. */
  async #releaseAfterClose(outcome: RunOutcome | undefined): Promise<void> {
    const isRecorded = this.state === 'released'
    this.abandon()
    if (this.run !== null && outcome === 'done' && !isRecorded) throw closed('the client')
  }

  /** A release in `finally` follows failed work too, whose error a rejection would replace. */
  #releaseWithoutOutcome(run: HeldRun, options: LockReleaseOptions): Promise<void> {
    warn(
      `run ${run.name} of job ${this.name} was released without an outcome, so this attempt counts as failed. ` +
        `Pass outcome ${outcomes} to release()`,
    )
    return this.release({
      ...options,
      outcome: 'failed',
      cause: options.cause ?? 'the lock was released without an outcome',
    })
  }

  /** A misspelled outcome may mean that the work is done, so the run must be neither completed nor repeated. */
  #outcomeMistake(given: unknown): HoldfastError | null {
    const givesUp = this.state === 'held' || (this.state === 'unconfirmed' && this.#isRunGivenUp)
    if (this.run === null || !givesUp) return given === undefined ? null : mustBe('outcome', outcomes, given)
    return invalid(
      'outcome',
      `run ${this.run.name} of job ${this.name} was released without a valid outcome, ` +
        `so the cluster gives it up. Pass outcome ${outcomes} to release()`,
    )
  }

  /** The cluster accepts a late `done` for a run that was given up, unless the run has been retried. */
  async #completeGivenUp(options: EndOptions): Promise<void> {
    const { name: lock, token, cluster } = this
    const { operations, resources } = this.#context
    if (resources.closed.aborted) throw closed('the client')
    await this.#release(options)
    const { isLate } = await this.#orLost(operations.release({ ...options, lock, token, cluster, outcome: 'done' }))
    if (!isLate) {
      const message = `the run of job ${lock} stays given up, because the cluster's upgrade is not finalized`
      throw new HoldfastError('attempts_exhausted', message, { details: { lock } })
    }
    this.#report = { outcome: 'done' }
  }

  /**
   * Releases a lock that was lost for want of a renewal, in the background. Call it only when the work has ended, or
   * `workEnded` is set.
   */
  releaseIfLost(report: AttemptReport): void {
    const { loss } = this
    if (loss === null || 'endedBy' in loss.details || this.#isReleasedInBackground) return
    this.#isReleasedInBackground = true
    if (this.workEnded === null) this.#sendLostRelease(report)
    else void this.workEnded.then(() => this.#sendLostRelease(report))
  }

  #sendLostRelease(report: AttemptReport): void {
    const { name: lock, token, cluster } = this
    // A run with a lost lock is done only if its holder says so explicitly.
    const failure = report.outcome === 'done' ? ({ outcome: 'failed' } as const) : report
    const request = { lock, token, cluster, session: this.#keeper.session, ...(this.run !== null && failure) }
    void releaseLost(this.#context, this.ttlMs, (options) =>
      this.#context.operations.release({ ...request, ...options }),
    )
  }

  protected onEnd(end: LeaseEnd): void {
    const { resources, ownLocks } = this.#context
    resources.remove(this)
    ownLocks.remove(this)
    this.#publishEnd?.(end.kind === 'lost' ? end.reason : this.revocation)
    // With `exit` or `kill`, keep the deadline, because the process must still end by then.
    if (this.#grant.onLost === 'abort') this.#maxHoldLimit?.forget()
    this.#keeper.onEnd(this, end)
    if (end.kind === 'unconfirmed') this.#onUnconfirmed()
  }

  /**
   * A lock that would expire is left to `close`. The release of any other is repeated: a session could keep the lock
   * alive for days, and a finished run would be executed again.
   */
  #onUnconfirmed(): void {
    const { resources, scope } = this.#context
    const isDone = this.outcome === 'done'
    if (this.#isReleasedInBackground) return
    if (!isDone && !this.#keeper.isAlive()) return resources.markUnconfirmed(this)
    this.#isReleasedInBackground = true
    // The retries keep the process alive, so those of a completion end after one TTL.
    const retries = { from: this.#now(), ms: isDone ? this.ttlMs : 0 }
    resources.endInBackground(
      { what: 'lock', name: this.name, ttlMs: Math.max(this.ttlMs, isDone ? completionMs : 0) },
      (options) => this.#sendRelease(options),
      (error) =>
        this.#keeper.isAlive() ||
        (categoryOf(error) === 'outage' && !scope.hasEnded && leftMs(retries, this.#now()) > 0),
    )
  }

  /** Resolves to whether another caller had already released the lock. */
  #sendRelease({ signal, timeoutMs }: EndOptions): Promise<boolean> {
    const { name: lock, token, cluster, outcome } = this
    const request = {
      lock,
      token,
      cluster,
      session: this.#keeper.session,
      outcome,
      cause: this.#report?.cause,
      signal,
      timeoutMs,
    }
    return this.#context.operations.release(request).then(
      ({ isRepeated }) => isRepeated,
      async (error: unknown) => {
        // Closing a session cannot mark a run as done.
        if (outcome === 'done') throw error
        await this.#keeper.orClosed(error)
        return false
      },
    )
  }

  /** Only an explicit `done` is awaited for a lost lock. The cluster accepts it unless the next attempt has started. */
  async #releaseLost(loss: HoldfastError, options: LockReleaseOptions): Promise<void> {
    const wasThrown = this.#wasLossThrown
    this.#wasLossThrown = true
    if (this.run === null || options.outcome !== 'done') {
      this.releaseIfLost({ outcome: options.outcome ?? 'failed', cause: options.cause })
      if (wasThrown) return
      throw loss
    }
    const { name: lock, token, cluster } = this
    const request = { ...options, lock, token, cluster, session: this.#keeper.session }
    if ((await this.#orLost(this.#context.operations.release(request))).isRepeated) throw loss
    this.#report = { outcome: 'done' }
    this.settle({ kind: 'released' })
  }

  /**
   * Adds the maximum hold time as a second deadline, because session renewals do not report it (H58). The renewer
   * enforces it, so `onLost` works even if the event loop is blocked.
   */
  #limitHoldTime({ name: lock, token, maxHold, onLost }: GrantInfo): LeaseHandle | null {
    if (maxHold === null) return null
    const { from: sentAt, ms: validForMs, ttlMs } = maxHold
    const what = { kind: 'lock', lock, token } as const
    const lost = (): void => this.lose(this.#overdue())
    return this.limitBy(() =>
      this.#context.leases.hold({ what, ttlMs, sentAt, validForMs, isFixed: true, onLost, lost }),
    )
  }

  #overdue(): HoldfastError {
    return lockLost({ ...this.subject, ...howEnded({ endedBy: 'max_hold' }, '') })
  }

  #orLost<Result>(call: Promise<Result>): Promise<Result> {
    return call.catch((error: unknown) => {
      throw this.#lossIn(error)
    })
  }

  /** Converts a rejection for a stale token or an ended session into `lock_lost`, and returns any other error unchanged. */
  #lossIn(error: unknown): unknown {
    if (!isHoldfastError(error) || categoryOf(error) !== 'ended') return error
    const { why, ...how } = howEnded(
      error.code === 'token_stale' ? error.details : {},
      error.code === 'wrong_cluster'
        ? 'the endpoints belong to another cluster now'
        : 'it had ended before it was released',
    )
    return this.#lostBecause(why, { cause: error, ...how })
  }

  /** Records a loss that a call has revealed, and returns the error to throw to that call's caller. */
  #lostBecause(why: string, more: Pick<Loss, 'endedBy' | 'reason' | 'cause'>): HoldfastError {
    const lost = lockLost({ ...this.subject, why, ...more })
    this.#wasLossThrown = true
    this.lose(lost)
    // A lock that is being released ends as released, even if the response reveals a loss.
    this.#publishEnd?.(lost)
    return lost
  }

  #now(): Instant {
    return this.#context.environment.clock.now()
  }
}

/** Whether the options of a release have no outcome, and nothing that may be a misspelled one. */
function statesNoOutcome(options: unknown): boolean {
  if (typeof options !== 'object' || options === null) return false
  return Object.entries(options).every(
    ([name, value]) => value === undefined || ['cause', 'signal', 'timeoutMs'].includes(name),
  )
}

/** The cluster that issued the lock's token; null if unknown. */
export function clusterOfLock(lock: Pick<ClientLock, 'token'>): string | null {
  return lock instanceof HeldLock ? lock.cluster : null
}

/** Calls `listener` if the lock is lost, which for a revoked lock is at its deadline. It is for the work of recipes. */
export function whenLost(lock: ClientLock, listener: (reason: HoldfastError) => void): void {
  if (lock instanceof HeldLock) lock.whenEnded((end) => (end.kind === 'lost' ? listener(end.reason) : undefined))
}
