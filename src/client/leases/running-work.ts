// The application's functions that are running under locks. Closing waits for them, so it must also recognize a call
// that comes from one of them, which would otherwise wait for itself.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { TransientSet } from '../../base/transient.ts'
import { warn } from '../runtime/report.ts'
import { Stopper, whenAborted } from '../runtime/stop-signal.ts'
import type { NamedLease } from './held-lease.ts'

interface WorkLease extends NamedLease {
  /** The running work of the lease's session; undefined for a lock with its own TTL. */
  readonly sessionWork: Set<RunningWork> | undefined
}

type Locks = readonly [WorkLease, ...NamedLease[]]

/** The public methods that wait for work, as messages name them. */
export type WaitingMethod = 'close' | 'resign'

/** The work that encloses the current code, from the outermost to the innermost. */
const enclosing = new AsyncLocalStorage<readonly RunningWork[]>()

/**
 * The running work whose context the current code has, from the outermost to the innermost. The work does not always
 * await that code (inside-close.ts).
 */
export function callingWork(): readonly RunningWork[] {
  return enclosing.getStore()?.filter((work) => work.isRunning) ?? []
}

export class RunningWork {
  /** The leases that protect the work. For the work of `runInSession`, they include its session. */
  readonly locks: Locks
  readonly #registry: TransientSet<RunningWork>
  readonly #returned = new Stopper()
  readonly #stopped = new Stopper()
  #isGivenUp = false

  /** The work is listed in `registry`, and in the session of its locks, until `finish` is called. */
  constructor(registry: TransientSet<RunningWork>, locks: Locks) {
    this.locks = locks
    this.#registry = registry
    registry.add(this)
    locks[0].sessionWork?.add(this)
  }

  get isRunning(): boolean {
    return !this.#returned.aborted
  }

  /** Whether a close has stopped waiting for the work, so that its locks are left to expire. */
  get isGivenUp(): boolean {
    return this.#isGivenUp
  }

  /** The locks that the client still holds for the work. */
  get heldLocks(): readonly NamedLease[] {
    return this.isRunning && !this.#isGivenUp ? this.locks.filter((lock) => lock.remainingMs() > 0) : []
  }

  /** Calls a function as part of this work. So is everything that the function starts. */
  call<Result>(part: () => Result): Result {
    return enclosing.run([...callingWork(), this], part)
  }

  /** Records that the work has returned. */
  finish(): void {
    if (!this.isRunning) return
    this.#returned.stop()
    this.#registry.delete(this)
    this.locks[0].sessionWork?.delete(this)
    this.#stopped.stop()
  }

  /** Stops renewing the locks without releasing them. Work that still runs at their deadline loses them as usual. */
  giveUp(method: WaitingMethod): void {
    if (!this.isRunning || this.#isGivenUp) return
    const [held] = this.heldLocks
    // Few programs read the result of `close`, and `await using` discards it.
    if (held !== undefined)
      warn(
        `${held.what} ${held.name} is left to expire, because its work was still running when ${method}() stopped waiting. ` +
          `Wait for the work first, or pass a longer timeoutMs to ${method}()`,
      )
    this.#isGivenUp = true
    for (const lock of this.locks) lock.letExpire()
    this.#stopped.stop()
  }

  whenReturned(): Promise<void> {
    return whenAborted(this.#returned)
  }

  /** Resolves when the work has returned or was given up. */
  whenStopped(): Promise<void> {
    return whenAborted(this.#stopped)
  }

  /** Resolves when all locks of the work are lost, which may never happen. */
  async whenLost(): Promise<void> {
    const whenLost = (lock: NamedLease): Promise<void> =>
      new Promise((resolve) => lock.whenEnded(({ kind }) => kind === 'lost' && resolve()))
    await Promise.all(this.locks.map(whenLost))
  }
}
