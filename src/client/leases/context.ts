// The state that all locks, sessions and elections of one client share: its environment, the resources that it must
// release when it closes, and the locks that it holds.
import { TransientMap } from '../../base/transient.ts'
import type { TransientSet } from '../../base/transient.ts'
import type { OpenResources } from '../calls/open-resources.ts'
import type { Platform } from '../calls/platform.ts'
import type { LeaseManager, RenewalOptions } from './renewal/lease-manager.ts'
import type { Timer } from '../runtime/clock.ts'
import type { Operations } from '../calls/operations.ts'
import type { ResolvedOptions } from '../settings/options.ts'
import type { Stopper } from '../runtime/stop-signal.ts'
import type { LockLease } from './held-lease.ts'
import type { RunningWork } from './running-work.ts'
import type { Scope } from './scope.ts'

export type { EndOptions, OpenResource } from '../calls/open-resources.ts'

export interface ClientContext {
  readonly environment: Environment
  readonly options: ResolvedOptions
  readonly operations: Operations
  readonly leases: LeaseManager
  readonly resources: OpenResources
  readonly ownLocks: OwnLocks
  readonly runningWork: TransientSet<RunningWork>
  /** Aborts as soon as `close` is called, which stops schedules, campaigns and partition workers. */
  readonly closing: Stopper
  /** The client's own scope, which ends when a closing client has drained its schedules. */
  readonly scope: Scope
}

/** The client's external dependencies: the platform for calls, the wall clock and the lease manager. */
export interface Environment extends Platform {
  /** Unix time in milliseconds. It is used only for schedules, never for deadlines. */
  wallClock(): number
  /** Creates the lease manager. In production it renews leases in a worker thread. */
  createLeaseManager(options: RenewalOptions): LeaseManager
  /** Only in a test cluster: whether it is stopping, so that no run needs to finish and no lock to be released. */
  isTearingDown?(): boolean
  /** Only in a test cluster: like `setTimer`, but it also fires if virtual time stands still for long. */
  setGraceTimer?(delayMs: number, fire: () => void): Timer
  /** Only in a test cluster: replaces a timer without a delay, which would wait until virtual time advances. */
  soon?(run: () => void): void
  /** Closes idle connections. No exchange may be started afterward. */
  close(): void
}

/**
 * The locks that this client holds. They also serve to diagnose self-deadlocks: locks are not reentrant, so work that
 * acquires its own lock waits for itself. Parallel parts of one work may do that on purpose, so the client only warns.
 */
export class OwnLocks {
  readonly #byName = new TransientMap<string, readonly LockLease[]>()
  /** The locks for which a possible self-deadlock has been reported since this client acquired them. */
  readonly #reported = new Set<string>()

  add(lock: LockLease): void {
    const others = this.#byName.get(lock.name)
    this.#byName.set(lock.name, others === undefined ? [lock] : [...others, lock])
  }

  remove(lock: LockLease): void {
    const { name } = lock
    const left = this.#byName.get(name)?.filter((other) => other !== lock) ?? []
    if (left.length > 0) this.#byName.set(name, left)
    else {
      this.#byName.delete(name)
      this.#reported.delete(name)
    }
  }

  all(): readonly LockLease[] {
    return [...this.#byName.values()].flat()
  }

  /** Whether to report a long wait for this lock. True once per held lock, however many calls wait for it. */
  shouldReport(name: string): boolean {
    if (this.#reported.has(name) || !this.has(name)) return false
    this.#reported.add(name)
    return true
  }

  /** Whether this client holds the lock, or the process runs under `holdfast run` with that lock. */
  has(name: string, token?: number): boolean {
    const held = this.#byName.get(name)
    if (held !== undefined && (token === undefined || held.some((lock) => lock.token === token))) return true
    const { HOLDFAST_LOCK: outer, HOLDFAST_TOKEN: ofOuter } = process.env
    return outer === name && (token === undefined || ofOuter === String(token))
  }
}
