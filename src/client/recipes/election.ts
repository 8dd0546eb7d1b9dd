// Leader election on top of a lock. `Candidate` implements the public `Election`. Every term has its own session,
// so a lost session cannot interfere with the next term.
//
// The callbacks of a candidate run in order. If one throws, the error becomes an uncaught exception, as with any event
// listener, and the campaign continues. A rejection goes to `onError`.
import { queueMicrotask } from '../../base/real-timers.ts'
import { marginMs } from '../runtime/clock.ts'
import { aborted, closed, HoldfastError, lockLost } from '../types/errors.ts'
import { checkOptions, checkOptionsAfter } from '../settings/option-table.ts'
import { report, runGuarded } from '../runtime/report.ts'
import { listenTo, sleep, Stopper, whenAborted } from '../runtime/stop-signal.ts'
import type { CallOptions, ClientElection, ElectOptions, Lock } from '../types/locks.ts'
import { campaignFailed, leaderMetadata, runCampaign } from './campaign.ts'
import type { TermEnd } from './campaign.ts'
import type { ClientContext, EndOptions, OpenResource } from '../leases/context.ts'
import { graceOf, graceTimersOf, HolderWait } from '../leases/holder-wait.ts'
import type { HeldLock } from '../leases/lock.ts'
import { acquireInDedicatedSession } from './long-wait.ts'
import { callingWork, RunningWork } from '../leases/running-work.ts'
import type { HeldSession } from './session.ts'

/** A call of `onElected` that has returned a promise. */
interface LeaderWork {
  readonly work: RunningWork
  /** Resolves when that promise has settled. */
  readonly returned: Promise<unknown>
}

/** One campaign of a candidate, from `campaign()` until it resigns. */
interface Candidacy {
  readonly stopper: Stopper
  /** The session of the current wait or term. */
  session: HeldSession | null
  /** The lock of the latest term. */
  term: HeldLock | null
  /** The same lock, unless the leader has stepped down. */
  leadership: HeldLock | null
  leaderWork: LeaderWork | null
  ended: Promise<void>
}

export class Candidate implements ClientElection, OpenResource {
  readonly what = 'lock'
  readonly name: string
  readonly ttlMs: number
  readonly #context: ClientContext
  readonly #options: ElectOptions
  /** The metadata with which the next term is requested. */
  #metadata: Readonly<Record<string, unknown>>
  #unsubscribes: (() => void)[] = []
  /** The latest campaign. It is kept after it has stopped, so that an unconfirmed `resign` can be repeated. */
  #candidacy: Candidacy | null = null
  #waiters: { resolve(office: Lock): void; reject(reason: unknown): void }[] = []
  /** Why the last campaign ended. Pending and later `elected` calls reject with it. */
  #endReason: unknown

  constructor(context: ClientContext, name: string, options: ElectOptions) {
    this.name = name
    this.ttlMs = options.ttlMs ?? context.options.ttlMs
    this.#context = context
    this.#options = options
    this.#metadata = leaderMetadata(options)
    this.#endReason = closed(`the election ${name}`)
  }

  get office(): HeldLock | null {
    const lock = this.#running?.leadership ?? null
    return lock !== null && lock.remainingMs() > 0 && lock.revocation === null ? lock : null
  }

  elected(): Promise<Lock> {
    const { office } = this
    if (office !== null) return Promise.resolve(office)
    if (this.#running === null) return Promise.reject(this.#endReason)
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }))
  }

  campaign(): void {
    if (this.#running !== null) return
    const context = this.#context
    const { name } = this
    const { signal, ttlMs, owner, maxHoldMs, lockDelayMs, timeoutMs, onError } = this.#options
    context.scope.throwIfEnded()
    if (signal?.aborted === true || context.closing.aborted) return
    context.resources.add(this)
    this.#unsubscribes.push(listenTo(context.closing, () => this.#onClientClosing()))
    if (signal !== undefined)
      this.#unsubscribes.push(
        listenTo(signal, () => context.resources.endInBackground(this, (end) => this.resign(end))),
      )
    const candidacy: Candidacy = {
      stopper: new Stopper(),
      session: null,
      term: null,
      leadership: null,
      leaderWork: null,
      ended: Promise.resolve(),
    }
    const options = { waitMs: Infinity, ttlMs, owner, maxHoldMs, lockDelayMs, timeoutMs, openTimeoutMs: timeoutMs }
    this.#candidacy = candidacy
    candidacy.ended = runCampaign(context, {
      signal: candidacy.stopper,
      enter: (stop) =>
        acquireInDedicatedSession(context, name, { ...options, metadata: this.#metadata, signal: stop }, (session) => {
          candidacy.session = session
        }),
      serve: (lock) => this.#serve(candidacy, lock),
      onError: (error) => report(campaignFailed(name), error, onError),
    }).catch((error: unknown) => this.#onFailed(error))
  }

  async proclaim(value: unknown, options: CallOptions = {}): Promise<void> {
    checkOptions('election.proclaim', options)
    const { office } = this
    if (office === null)
      throw new HoldfastError('lock_lost', `lock_lost: this candidate is not the leader of ${this.name}`, {
        details: { lock: this.name },
      })
    await office.proclaimValue(value, { signal: options.signal, timeoutMs: options.timeoutMs })
    this.#metadata = { ...this.#metadata, value }
  }

  resign(options: EndOptions = {}): Promise<void> {
    const { signal, timeoutMs } = { ...options }
    const resigned = this.end(closed(`the election ${this.name}`), { signal, timeoutMs })
    return checkOptionsAfter(resigned, 'election.resign', options)
  }

  async end(reason: HoldfastError, options: EndOptions): Promise<void> {
    const candidacy = this.#candidacy
    this.#stop(reason)
    for (const unsubscribe of this.#unsubscribes.splice(0)) unsubscribe()
    const leaderWork = candidacy?.leaderWork
    // Work that resigns by itself says that it needs its term no longer.
    if (leaderWork?.work.isRunning === true && !callingWork().includes(leaderWork.work))
      await this.#stopWork(leaderWork, reason, options)
    const closing = candidacy?.session?.closeBecause(() => reason, options)
    // This joins the same request, so that a closing client waits for it and reports it if it fails.
    candidacy?.session?.closeInBackground()
    await Promise.all([closing, candidacy?.ended])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign()
  }

  get #running(): Candidacy | null {
    return this.#candidacy?.stopper.aborted === false ? this.#candidacy : null
  }

  /** Tells the leader's work to stop, and waits for it. Rejects if that wait is cut short, so that the term expires. */
  async #stopWork({ work, returned }: LeaderWork, reason: HoldfastError, options: EndOptions): Promise<void> {
    const { environment, options: defaults } = this.#context
    const [lock] = work.locks
    lock.interrupt(reason)
    const wait = new HolderWait(environment, 'resign')
    const stopped = wait.awaitHolders({ work: [work], locks: [] }, graceOf(options.timeoutMs, defaults))
    await Promise.race([returned, wait.limit(stopped, options, [])])
    if (!work.isGivenUp || lock.remainingMs() === 0) return
    if (options.signal?.aborted === true) throw aborted(options.signal)
    const message = `the term in the election ${this.name} is left to expire, because onElected did not return within timeoutMs`
    throw new HoldfastError('closed', message, { details: { lock: this.name } })
  }

  /** A leader is only told to stop. Its term is then like any lock that was acquired by hand. */
  #onClientClosing(): void {
    const { resources } = this.#context
    const reason = closed('the client')
    const lock = this.#running?.term ?? null
    if (lock === null || lock.remainingMs() === 0)
      return resources.endInBackground(this, (end) => this.end(reason, end))
    this.#stop(reason)
    resources.add(lock)
    lock.interrupt(reason)
  }

  /** Ends the campaign and rejects all pending `elected` calls with the reason. */
  #stop(reason: unknown): void {
    if (this.#running === null) return
    this.#running.stopper.stop()
    this.#endReason = reason
    this.#context.resources.remove(this)
    for (const waiter of this.#waiters.splice(0)) waiter.reject(reason)
  }

  /** Rejects pending `elected` calls. If there are none, throws the error like an unhandled `error` event. */
  #onFailed(reason: unknown): void {
    if (this.#waiters.length === 0) throwUncaught(reason)
    this.#stop(reason)
    for (const unsubscribe of this.#unsubscribes.splice(0)) unsubscribe()
  }

  async #serve(candidacy: Candidacy, lock: HeldLock): Promise<TermEnd> {
    const { resources, runningWork, closing, options } = this.#context
    const isStopped = (): boolean => candidacy.stopper.aborted || closing.aborted
    // The candidate answers for the lock until the client closes.
    resources.remove(lock)
    // The leadership ended before the user was notified of it.
    if (isStopped() || lock.remainingMs() === 0) return 'lost'
    const ended = new Promise((resolve) => lock.whenEnded(resolve))
    const interrupted = whenAborted(lock.signal)
    lock.leaderMetadata = this.#metadata
    candidacy.term = lock
    candidacy.leadership = lock
    for (const waiter of this.#waiters.splice(0)) waiter.resolve(lock)
    const term: { failure: HoldfastError | null } = { failure: null }
    // A leader whose work has failed steps down, or it would keep the election from having a working leader.
    const stepDown = (cause: unknown): void => {
      if (lock.signal.aborted || lock.remainingMs() === 0) return
      const { name, token } = lock
      term.failure = lockLost({ what: `lock ${name}`, why: 'onElected failed', lock: name, token, cause })
      candidacy.leadership = null
      lock.interrupt(term.failure)
      if (options.onLost !== 'abort') lock.letExpire()
    }
    const work = new RunningWork(runningWork, [lock])
    const callback = work.call(() => this.#runCallback(lock, () => this.#options.onElected?.(lock), stepDown))
    let elected = callback?.then(() => {
      // Only a promise that outlasts the signal stands for the leader's work.
      if (lock.signal.aborted) return
      elected = undefined
      work.finish()
    })
    if (elected === undefined) work.finish()
    else candidacy.leaderWork = { work, returned: elected }
    await Promise.race([ended, interrupted])
    const reason = lock.loss ?? lock.revocation ?? term.failure
    const notified =
      reason === null || isStopped() ? undefined : this.#runCallback(lock, () => this.#options.onLost?.(reason))
    // With `onLost` set to `exit` or `kill`, only the end of the process is sure to stop the work of a failed term.
    const mayHandOver = reason === null || options.onLost === 'abort'
    if (elected !== undefined && lock.remainingMs() > 0 && mayHandOver)
      void this.#handOver(lock, Promise.all([elected, notified]))
    else work.finish()
    await ended
    work.finish()
    return term.failure === null ? 'lost' : 'failed'
  }

  #runCallback(
    { signal }: HeldLock,
    callback: () => unknown,
    onRejected?: (error: unknown) => void,
  ): Promise<unknown> | undefined {
    return runGuarded(callback, (error, how) => {
      if (how === 'threw') return throwUncaught(error)
      // Work that stops by rejecting with the reason of its signal has not failed.
      if (signal.aborted && [error, Object(error).cause].includes(signal.reason)) return
      onRejected?.(error)
      report(`a callback of the election ${this.name} failed`, error, this.#options.onError)
    })
  }

  /**
   * Releases interrupted leadership once the promises of the callbacks have settled. Work that they do not await gets half
   * of the usual safety margin to react to the signal.
   */
  async #handOver(lock: HeldLock, work: Promise<unknown>): Promise<void> {
    const ended = new Stopper()
    lock.whenEnded(() => ended.stop())
    const { environment, closing } = this.#context
    const grace = sleep(closing.aborted ? graceTimersOf(environment) : environment, {
      delayMs: marginMs(lock.ttlMs) / 2,
      signal: ended,
    })
    // After a failure, either the term has ended or the lock passes on at its deadline.
    await Promise.all([work, grace])
      .then(() => lock.release())
      .catch(() => {})
  }
}

function throwUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error
  })
}
