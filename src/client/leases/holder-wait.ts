// How a closing client or session waits for the holders of its locks. It never releases a lock for them, because only a
// holder knows when its work has ended.
//
// - Running work is awaited without a limit, while its locks are renewed.
// - Locks that were acquired by hand, and work that has lost its locks, get a grace period. It lasts at least until all
//   other work has ended, which may own such locks.
// - A caller's own limit ends both waits. What is still held then is left to expire.
import type { Timer, Timers } from '../runtime/clock.ts'
import { warn } from '../runtime/report.ts'
import { listenTo, Stopper, whenAborted } from '../runtime/stop-signal.ts'
import type { Unconfirmed } from '../types/locks.ts'
import type { EndOptions, Environment } from './context.ts'
import type { LockLease } from './held-lease.ts'
import type { RunningWork, WaitingMethod } from './running-work.ts'

export interface Holders {
  readonly work: readonly RunningWork[]
  /** The locks that were acquired by hand. */
  readonly locks: readonly LockLease[]
}

/** How long a close waits in silence. */
const noticeAfterMs = 15_000
/** How many locks a message names. */
const namedMax = 5

/** The grace period of a client whose calls have no timeout. */
const graceDefaultMs = 15_000

/** The grace period is the limit that was passed to `close`, or else the client's timeout. */
export function graceOf(limitMs: number | undefined, { timeoutMs }: { readonly timeoutMs: number }): number {
  return limitMs ?? (timeoutMs === Infinity ? graceDefaultMs : timeoutMs)
}

/** The timers of a closing client's grace periods, which also end in a test that does not advance virtual time. */
export function graceTimersOf(environment: Environment): Timers {
  return {
    setTimer: (delayMs, fire) => environment.setGraceTimer?.(delayMs, fire) ?? environment.setTimer(delayMs, fire),
  }
}

/** One close, which several calls can share. */
export class HolderWait {
  readonly #environment: Environment
  readonly #method: WaitingMethod
  readonly #notice: Timer
  readonly #limit = new Stopper()
  #awaited: readonly RunningWork[] = []

  constructor(environment: Environment, method: WaitingMethod = 'close') {
    this.#environment = environment
    this.#method = method
    this.#notice = environment.setTimer(noticeAfterMs, () => this.#warnOfWait())
  }

  /** Omits the warning about a long wait, for a call that emits its own. */
  silence(): void {
    this.#notice.cancel()
  }

  async awaitDrains(drains: readonly { readonly work: RunningWork; readonly ended: Promise<void> }[]): Promise<void> {
    this.#awaited = drains.map(({ work }) => work)
    await Promise.all(drains.map(({ ended }) => ended))
  }

  /** Waits for holders that have been told to stop, and then leaves the rest to expire. */
  async awaitHolders({ work, locks }: Holders, graceMs: number): Promise<void> {
    this.#awaited = work
    const grace = new Stopper()
    const timer = graceTimersOf(this.#environment).setTimer(graceMs, () => grace.stop())
    const stopped = work.map((each) => each.whenStopped())
    const released = locks.map((lock) => new Promise((resolve) => lock.whenEnded(resolve)))
    const stoppedOrLost = work.map((each) => Promise.race([each.whenStopped(), each.whenLost()]))
    await Promise.race([
      Promise.all([...stopped, ...released]),
      Promise.all([...stoppedOrLost, whenAborted(grace)]),
      whenAborted(this.#limit),
    ])
    timer.cancel()
    this.#notice.cancel()
    for (const each of work) each.giveUp(this.#method)
    leaveToExpire(locks.filter((lock) => lock.remainingMs() > 0))
  }

  /**
   * Applies the limit of one call until the close has ended. Call it after `awaitHolders`. If the call has the context of
   * work, its limit applies only to other work.
   */
  async limit<Result>(
    closed: Promise<Result>,
    { timeoutMs, signal }: EndOptions,
    callers: readonly RunningWork[],
  ): Promise<Result> {
    const giveUp = (): void => {
      if (!callers.some((work) => work.isRunning)) return this.#limit.stop()
      for (const work of this.#awaited) if (!callers.includes(work)) work.giveUp(this.#method)
    }
    const timer = timeoutMs === undefined ? null : this.#environment.setTimer(timeoutMs, giveUp)
    const leave = signal === undefined ? null : listenTo(signal, giveUp)
    if (signal?.aborted === true) giveUp()
    try {
      return await closed
    } finally {
      timer?.cancel()
      leave?.()
    }
  }

  #warnOfWait(): void {
    const locks = this.#awaited.flatMap((work) => work.heldLocks)
    if (locks.length === 0) return
    warn(
      `${this.#method}() has waited ${noticeAfterMs / 1000} s for the work under ${listOf(locks)}, and keeps renewing until that work ` +
        `returns. Make the work stop when its signal aborts, or pass timeoutMs to ${this.#method}()`,
    )
  }
}

function leaveToExpire(locks: readonly LockLease[]): void {
  if (locks.length === 0) return
  for (const lock of locks) lock.letExpire()
  const why = locks.length === 1 ? 'its holder did not release it' : 'their holders did not release them'
  warn(
    `close() leaves ${listOf(locks)} to expire, because ${why}. ` +
      'Release each lock, and resign from each election, before or while the client closes',
  )
}

export function listOf(locks: readonly Unconfirmed[]): string {
  const named = locks.slice(0, namedMax).map(({ what, name }) => `${what} ${name}`)
  return named.join(', ') + (locks.length > namedMax ? ` and ${locks.length - namedMax} more` : '')
}
