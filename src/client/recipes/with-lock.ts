// Runs a function under a lock or multi-lock, and releases it however the function ends. If the lock was lost
// meanwhile, the work was unprotected, so the call fails whatever the work returned. A revocation, a closing client or
// the caller's signal only asks the work to stop. The lock is released after the work has ended, so that no other
// client gets it while the work winds down.
import type { ClientContext, EndOptions, OpenResource } from '../leases/context.ts'
import { channels, trace } from '../runtime/channels.ts'
import type { OpenResources } from '../calls/open-resources.ts'
import type { Timer } from '../runtime/clock.ts'
import { aborted, HoldfastError } from '../types/errors.ts'
import type { HeldGroup } from '../leases/group.ts'
import type { LeaseEnd } from '../leases/held-lease.ts'
import { rejectLazyResult } from './lazy-work.ts'
import type { WorkMethod } from './lazy-work.ts'
import type { HeldLock, HeldLocks } from '../leases/lock.ts'
import { RunningWork } from '../leases/running-work.ts'
import { listenTo, settlesWithin } from '../runtime/stop-signal.ts'
import type { ClientWork, GroupWork, WithLockOptions } from '../types/locks.ts'
import { describeFailure, reportOf, stopRequestOf } from '../calls/run-outcome.ts'
import type { AttemptReport } from '../calls/run-outcome.ts'

interface WorkRequest<Result> {
  readonly method: WorkMethod
  readonly name: string
  readonly options: WithLockOptions
  readonly work: ClientWork<Result>
}

/** `scope` and `resources` belong to the client or session that must wait for the work when it closes. */
export interface WorkContext extends Pick<ClientContext, 'environment' | 'options' | 'scope' | 'runningWork'> {
  readonly resources: Pick<OpenResources, 'add' | 'remove'>
}

export function runUnderLock<Result>(
  context: WorkContext,
  lock: HeldLock,
  request: WorkRequest<Result>,
): Promise<Result> {
  const { method, work, options } = request
  const held = {
    lock,
    token: lock.token,
    // A signal is expensive, and is created when it is first read.
    get signal(): AbortSignal {
      return lock.signal
    },
  }
  return new GuardedWork(context, method, lock, [lock]).run(() => work(held), options)
}

export function runUnderLocks<Result>(
  context: WorkContext,
  group: HeldGroup,
  work: GroupWork<Result>,
  options: WithLockOptions,
): Promise<Result> {
  const { locks, signal } = group
  return new GuardedWork(context, 'withLocks', group, locks).run(
    () => work({ locks, tokens: locks.map(({ token }) => token), signal }),
    options,
  )
}

/** A single lock or a multi-lock group. */
type LockOrGroup = Pick<HeldLock, 'signal' | 'loss' | 'revocation' | 'assertHeld' | 'release'>

/** How long work may take to stop after the loss of its lock. The safety margin has then passed. */
const stopMaxMs = 1000

/** Call it when a lock is lost during its work, and cancel the timer when that work has returned. */
export function scheduleOverlapWarning(
  { environment, options }: Pick<ClientContext, 'environment' | 'options'>,
  lock: string,
  loss: HoldfastError,
): Timer {
  const message = `${loss.message}. Its work has not stopped, and may overlap with that of the next holder`
  return environment.setTimer(stopMaxMs, () => options.onTrouble({ kind: 'work_outlives_lock', message, lock }))
}

class GuardedWork implements OpenResource {
  readonly what = 'lock'
  readonly name: string
  readonly ttlMs: number
  readonly #context: WorkContext
  readonly #method: WorkMethod
  readonly #held: LockOrGroup
  readonly #locks: HeldLocks
  /** The first lock. Runs only apply to single locks. */
  readonly #lock: HeldLock
  readonly #released = Promise.withResolvers<void>()
  readonly #work: RunningWork
  /** Set once a lock is lost while the work runs. */
  #stopTimer: Timer | null = null

  constructor(context: WorkContext, method: WorkMethod, held: LockOrGroup, locks: HeldLocks) {
    const [lock] = locks
    this.#method = method
    this.#held = held
    this.#locks = locks
    this.name = lock.name
    this.ttlMs = lock.ttlMs
    this.#context = context
    this.#lock = lock
    this.#work = new RunningWork(context.runningWork, locks)
  }

  /** Rejects with the work's error, with `lock_lost`, or, if the work succeeded, with the error of the release. */
  async run<Result>(work: () => Promise<Result> | Result, options: WithLockOptions): Promise<Result> {
    const { resources } = this.#context
    const { signal: caller } = options
    const onAbort = (): void => this.#locks.forEach((lock) => lock.interrupt(aborted(caller)))
    for (const lock of this.#locks) {
      resources.remove(lock)
      lock.whenEnded((end) => this.#onLockEnd(lock, end))
    }
    resources.add(this)
    const leave = caller === undefined ? () => {} : listenTo(caller, onAbort)
    if (caller?.aborted === true) onAbort()
    try {
      return await this.#traced(() => this.#guarded(work))
    } finally {
      this.#work.finish()
      leave()
      resources.remove(this)
    }
  }

  /**
   * Waits for the release, once the work has stopped. Rejects with `reason` if the work was given up or the release
   * outlasts the timeout, so that the lock is left to expire.
   */
  async end(reason: HoldfastError, { signal, timeoutMs = this.#context.options.timeoutMs }: EndOptions): Promise<void> {
    const limit = { delayMs: timeoutMs, signal }
    // A lock whose release fails records that itself.
    if (!this.#work.isGivenUp && (await settlesWithin(this.#context.environment, this.#released.promise, limit))) return
    // A lock that is already lost needs no release.
    if (this.#locks.some(({ loss }) => loss === null)) throw reason
  }

  /** Work that ignores its signal never lets the call settle, so the loss is reported without waiting for that. */
  #onLockEnd({ name: lock }: HeldLock, end: LeaseEnd): void {
    if (end.kind !== 'lost' || !this.#work.isRunning) return
    this.#stopTimer ??= scheduleOverlapWarning(this.#context, lock, end.reason)
  }

  #traced<Result>(operation: () => Promise<Result>): Promise<Result> {
    const { name: job, token, run } = this.#lock
    if (run !== null) return trace(channels.job, () => ({ job, token, run }), operation)
    const locks = this.#locks
    const describe = () => ({ locks: locks.map((lock) => lock.name), tokens: locks.map((lock) => lock.token) })
    return trace(channels.work, describe, operation)
  }

  async #guarded<Result>(work: () => Promise<Result> | Result): Promise<Result> {
    const lock = this.#lock
    let result: Result
    try {
      // Do not start the work if the lock was lost, the client was closed or the caller has aborted.
      this.#context.scope.throwIfEnded()
      this.#held.assertHeld()
      result = await this.#work.call(work)
      rejectLazyResult(this.#method, this.name, result)
      // Work that was asked to stop may have returned halfway, so its run fails unless the work reported an outcome
      // itself.
      if (lock.run !== null && lock.outcome === undefined) lock.assertHeld()
      const { revocation } = this.#held
      if (revocation !== null && lock.run === null) throw revocation
    } catch (error) {
      const reason = whyStopped(this.#held, error)
      await this.#fail(error)
      throw reason
    }
    await this.#finish(reportOf(null, null))
    const { loss } = this.#held
    if (loss !== null) throw loss
    return result
  }

  /** Never rejects, because the work's error is more useful than a failure of the release. */
  async #fail(error: unknown): Promise<void> {
    const { signal } = this.#held
    const stop = signal.aborted ? stopRequestOf(signal.reason) : null
    await this.#finish(reportOf(describeFailure(error), stop)).catch(() => {})
  }

  #finish(report: AttemptReport): Promise<void> {
    this.#work.finish()
    this.#stopTimer?.cancel()
    this.#released.resolve(this.#release(report))
    return this.#released.promise
  }

  async #release(report: AttemptReport): Promise<void> {
    if (this.#work.isGivenUp) for (const lock of this.#locks) lock.abandon()
    else if (this.#locks.some(({ loss }) => loss === null))
      await this.#held.release(this.#lock.run === null ? {} : report)
    else for (const lock of this.#locks) lock.releaseIfLost(report)
  }
}

/**
 * If the work failed because the lock's signal aborted, returns the signal's reason with the work's error as its cause.
 */
function whyStopped({ signal }: LockOrGroup, error: unknown): unknown {
  const reason: unknown = signal.reason
  if (!signal.aborted || !(reason instanceof HoldfastError) || error === reason) return error
  const isBecause = error instanceof Error && (error.name === 'AbortError' || error.cause === reason)
  if (!isBecause) return error
  const { code, message, details } = reason
  return new HoldfastError(code, message, { details, cause: error })
}
