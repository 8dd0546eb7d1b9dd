// Tracks everything that a client must end in the cluster before it closes: its locks and sessions, and the grants,
// sessions and requests that it has abandoned. If no node confirms an end, the resource is remembered for as long as it
// may still exist. `close` then tries once more, and reports it if it remains unconfirmed.
import { TransientSet } from '../../base/transient.ts'
import { retry } from '../runtime/backoff.ts'
import { elapsedMs } from '../runtime/clock.ts'
import type { Instant, Time } from '../runtime/clock.ts'
import { categoryOf, closed } from '../types/errors.ts'
import type { HoldfastError } from '../types/errors.ts'
import { Stopper } from '../runtime/stop-signal.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { Unconfirmed } from '../types/locks.ts'

export interface EndOptions {
  readonly signal?: StopSignal | undefined
  readonly timeoutMs?: number | undefined
}

/** A lock, session or request that expires at most `ttlMs` after the client has stopped using it. */
export interface ExpiringResource extends Unconfirmed {
  readonly ttlMs: number
}

export interface OpenResource extends ExpiringResource {
  /** Cancels the resource's own calls and aborts its signals, because the client is closing. */
  beginClose?(reason: HoldfastError): void
  /**
   * Ends the resource, once a closing client has waited for its holders. Rejects if it is left to expire, or no node
   * confirmed its end. It may be called again.
   */
  end(reason: HoldfastError, options: EndOptions): Promise<void>
}

/**
 * Expired resources are pruned when there are this many unconfirmed ones, or twice as many as after the last pruning.
 * That keeps the amortized cost constant.
 */
const unconfirmedMin = 1000
/** The delay between calls in the background, each of which has its own retries and timeout. */
const backoff = { firstMs: 250, maxMs: 1000 }

export class OpenResources {
  readonly #environment: Time & { random(): number }
  readonly #open = new TransientSet<OpenResource>()
  /** The resources that are being ended in the background. */
  readonly #ending = new Map<OpenResource, Promise<void>>()
  /** The resources whose end has failed, with the time of the failure. */
  readonly #unconfirmed = new Map<OpenResource, Instant>()
  readonly #closing = new Stopper()
  readonly #closed = new Stopper()
  #pruneAt = unconfirmedMin

  constructor(environment: Time & { random(): number }) {
    this.#environment = environment
  }

  /** Aborts when `endAll` has finished. The client then sends nothing more. */
  get closed(): StopSignal {
    return this.#closed
  }

  /** Lists the open sessions, and everything whose end has begun but is not confirmed. */
  listUnfinished(): readonly Unconfirmed[] {
    this.#pruneExpired()
    const sessions = [...this.#open].filter(({ what }) => what === 'session')
    return [...sessions, ...this.#ending.keys(), ...this.#unconfirmed.keys()].map(({ what, name }) => ({ what, name }))
  }

  add(resource: OpenResource): void {
    this.#open.add(resource)
  }

  /** Stops tracking a resource that has ended. */
  remove(resource: OpenResource): void {
    this.#open.delete(resource)
    if (this.#unconfirmed.size > 0) this.#unconfirmed.delete(resource)
  }

  /** Records that no node confirmed the end of a resource. */
  markUnconfirmed(resource: OpenResource): void {
    this.#open.delete(resource)
    if (this.#unconfirmed.size >= this.#pruneAt) this.#pruneExpired()
    this.#unconfirmed.set(resource, this.#environment.clock.now())
  }

  /**
   * Ends a resource that has no caller to report to. A failed call is repeated for as long as `mustRetry` returns true,
   * for example while a session would keep the resource alive.
   */
  endInBackground(
    { what, name, ttlMs }: ExpiringResource,
    send: (options: EndOptions) => Promise<unknown>,
    mustRetry: (error: unknown) => boolean = () => false,
  ): void {
    const end = async (options: EndOptions): Promise<void> => {
      await send(options).catch((error: unknown) => {
        if (categoryOf(error) !== 'ended') throw error
      })
    }
    const resource: OpenResource = { what, name, ttlMs, end: (_reason, options) => end(options) }
    const signal = this.#closing
    const ending = retry(this.#environment, { backoff, signal, shouldRetry: mustRetry }, () => end({ signal }))
      .catch(() => this.markUnconfirmed(resource))
      .finally(() => this.#ending.delete(resource))
    this.#ending.set(resource, ending)
  }

  /** Repeats the unconfirmed releases of one lock now. Rejects if one of them fails again. */
  async confirmReleases(lock: string, options: EndOptions): Promise<void> {
    for (const resource of [...this.#ending.keys(), ...this.#unconfirmed.keys()]) {
      if (resource.what !== 'lock' || resource.name !== lock) continue
      await resource.end(closed(`lock ${lock}`), options)
      this.remove(resource)
    }
  }

  interruptAll(reason: HoldfastError): void {
    for (const resource of [...this.#open]) resource.beginClose?.(reason)
  }

  /** Ends all resources and returns those that no node confirmed. `timeoutMs` applies to each call. */
  async endAll({ timeoutMs }: { readonly timeoutMs: number }): Promise<readonly Unconfirmed[]> {
    const timer = this.#environment.setTimer(timeoutMs, () => this.#closing.stop())
    const end = (resource: OpenResource): Promise<void> =>
      resource.end(closed('the client'), { timeoutMs }).then(
        () => this.remove(resource),
        () => this.markUnconfirmed(resource),
      )
    this.#pruneExpired()
    await Promise.all([...this.#open, ...this.#unconfirmed.keys()].map(end))
    while (this.#ending.size > 0) await Promise.all(this.#ending.values())
    timer.cancel()
    this.#closed.stop()
    this.#pruneExpired()
    return [...this.#unconfirmed.keys()].map(({ what, name }) => ({ what, name }))
  }

  #pruneExpired(): void {
    const to = this.#environment.clock.now()
    for (const [resource, from] of this.#unconfirmed)
      if (elapsedMs({ from, to }) >= resource.ttlMs) this.#unconfirmed.delete(resource)
    this.#pruneAt = Math.max(unconfirmedMin, 2 * this.#unconfirmed.size)
  }
}
