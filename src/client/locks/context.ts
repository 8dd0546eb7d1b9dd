// The state that all locks, sessions and elections of one client share: its environment, the resources that it must
// release when it closes, and the locks that it holds.
import { TransientMap } from '../../base/transient.ts'
import type { OpenResources } from '../shared/open-resources.ts'
import type { Platform } from '../calls/platform.ts'
import type { LeaseManager, RenewalOptions } from '../renewal/lease-manager.ts'
import type { Operations } from '../calls/operations.ts'
import type { ResolvedOptions } from '../shared/options.ts'
import type { Scope } from './scope.ts'

export type { EndOptions, OpenResource } from '../shared/open-resources.ts'

export interface ClientContext {
  readonly environment: Environment
  readonly options: ResolvedOptions
  readonly operations: Operations
  readonly leases: LeaseManager
  readonly resources: OpenResources
  readonly ownLocks: OwnLocks
  /** The client's own scope, which ends when the client is closed. */
  readonly scope: Scope
}

/** The client's external dependencies: the platform for calls, the wall clock and the lease manager. */
export interface Environment extends Platform {
  /** Unix time in milliseconds. It is used only for schedules, never for deadlines. */
  wallClock(): number
  /** Creates the lease manager. In production it renews leases in a worker thread. */
  createLeaseManager(options: RenewalOptions): LeaseManager
  /** Closes idle connections. No exchange may be started afterward. */
  close(): void
}

interface NamedToken {
  readonly name: string
  readonly token: number
}

/**
 * The locks that this client holds, for diagnosing self-deadlocks: locks are not reentrant, so work that acquires its
 * own lock waits for itself. The client cannot tell whether the same work made the request, so it only warns.
 */
export class OwnLocks {
  readonly #tokens = new TransientMap<string, readonly number[]>()
  /** The locks for which a possible self-deadlock has been reported since this client acquired them. */
  readonly #reported = new Set<string>()

  add({ name, token }: NamedToken): void {
    const others = this.#tokens.get(name)
    this.#tokens.set(name, others === undefined ? [token] : [...others, token])
  }

  remove({ name, token }: NamedToken): void {
    const left = this.#tokens.get(name)?.filter((other) => other !== token) ?? []
    if (left.length > 0) this.#tokens.set(name, left)
    else {
      this.#tokens.delete(name)
      this.#reported.delete(name)
    }
  }

  /** Whether to report a long wait for this lock. True once per held lock, however many calls wait for it. */
  shouldReport(name: string): boolean {
    if (this.#reported.has(name) || !this.has(name)) return false
    this.#reported.add(name)
    return true
  }

  /** Whether this client holds the lock, or the process runs under `holdfast run` with that lock. */
  has(name: string, token?: number): boolean {
    const held = this.#tokens.get(name)
    if (held !== undefined && (token === undefined || held.includes(token))) return true
    const { HOLDFAST_LOCK: outer, HOLDFAST_TOKEN: ofOuter } = process.env
    return outer === name && (token === undefined || ofOuter === String(token))
  }
}
