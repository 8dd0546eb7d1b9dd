// The state that all locks, sessions and elections of one client share: its environment, the resources that it must
// release when it closes, and the locks that it holds.
import { TransientMap, TransientSet } from '../../base/transient.ts'
import { elapsedMs } from '../shared/clock.ts'
import type { Instant } from '../shared/clock.ts'
import type { HoldfastError } from '../shared/errors.ts'
import { Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import type { Unconfirmed } from '../shared/types.ts'
import type { Platform } from '../calls/exchange.ts'
import type { LeaseManager, RenewalOptions } from '../renewal/lease-manager.ts'
import type { Operations } from '../calls/operations.ts'
import type { ResolvedOptions } from '../shared/options.ts'
import type { Scope } from './scope.ts'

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

export interface EndOptions {
  readonly signal?: StopSignal | undefined
  readonly timeoutMs?: number | undefined
}

/** A lock, session or request that expires at most `ttlMs` after its last renewal. */
export interface ExpiringResource extends Unconfirmed {
  readonly ttlMs: number
}

export interface OpenResource extends ExpiringResource {
  /** Releases the resource because the client is closing. Rejects if no node confirmed that; it may be called again. */
  end(reason: HoldfastError, options: EndOptions): Promise<void>
}

/**
 * Expired unconfirmed releases are pruned when the map reaches this size, or twice its size after the last pruning.
 * That keeps the amortized cost constant.
 */
const unconfirmedMin = 1000

interface UnconfirmedEnd {
  readonly resource: OpenResource
  readonly since: Instant
}

/**
 * Tracks everything that the client must release before it closes, including background releases of late grants and
 * unused sessions. An unconfirmed release is remembered for as long as the resource may still exist in the cluster;
 * `close` retries it once and reports it if it remains unconfirmed.
 */
export class OpenResources {
  readonly #environment: Pick<Environment, 'clock' | 'setTimer'>
  readonly #open = new TransientSet<OpenResource>()
  readonly #inFlight = new Set<Promise<void>>()
  readonly #closing = new Stopper()
  /** Keyed by name. One entry per name suffices: if a lock was granted again, its earlier grant had ended. */
  readonly #unconfirmed = new Map<string, UnconfirmedEnd>()
  #pruneAt = unconfirmedMin

  constructor(environment: Pick<Environment, 'clock' | 'setTimer'>) {
    this.#environment = environment
  }

  add(resource: OpenResource): void {
    this.#open.add(resource)
  }

  /** Stops tracking a resource that has ended. */
  remove(resource: OpenResource): void {
    this.#open.delete(resource)
    if (this.#unconfirmed.size > 0 && this.#unconfirmed.get(nameOf(resource))?.resource === resource)
      this.#unconfirmed.delete(nameOf(resource))
  }

  /** Records that no node confirmed the release of a resource. */
  markUnconfirmed(resource: OpenResource): void {
    this.#open.delete(resource)
    if (this.#unconfirmed.size >= this.#pruneAt) this.#pruneExpired()
    this.#unconfirmed.set(nameOf(resource), { resource, since: this.#environment.clock.now() })
  }

  /** Releases a resource in the background, and records it as unconfirmed if that fails. */
  endInBackground(ending: ExpiringResource, end: (options: EndOptions) => Promise<void>): void {
    const resource = { ...ending, end: (_reason: HoldfastError, options: EndOptions) => end(options) }
    const settled = end({ signal: this.#closing }).catch(() => this.markUnconfirmed(resource))
    this.#inFlight.add(settled)
    void settled.finally(() => this.#inFlight.delete(settled))
  }

  /** Releases all resources and returns those that no node confirmed. `timeoutMs` applies to each call. */
  async endAll(
    why: () => HoldfastError,
    { timeoutMs }: { readonly timeoutMs: number },
  ): Promise<readonly Unconfirmed[]> {
    const timer = this.#environment.setTimer(timeoutMs, () => this.#closing.stop())
    const end = (resource: OpenResource): Promise<void> =>
      resource.end(why(), { timeoutMs }).then(
        () => this.remove(resource),
        () => this.markUnconfirmed(resource),
      )
    this.#pruneExpired()
    const unconfirmed = [...this.#unconfirmed.values()].map(({ resource }) => resource)
    await Promise.all([...this.#open, ...unconfirmed].map(end))
    await Promise.all(this.#inFlight)
    timer.cancel()
    this.#pruneExpired()
    return [...this.#unconfirmed.values()].map(({ resource: { what, name } }) => ({ what, name }))
  }

  #pruneExpired(): void {
    const to = this.#environment.clock.now()
    for (const [name, { resource, since }] of this.#unconfirmed)
      if (elapsedMs({ from: since, to }) >= resource.ttlMs) this.#unconfirmed.delete(name)
    this.#pruneAt = Math.max(unconfirmedMin, 2 * this.#unconfirmed.size)
  }
}

function nameOf({ what, name }: Unconfirmed): string {
  return `${what} ${name}`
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
