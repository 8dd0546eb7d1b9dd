// The local state of a held lock or session: held, lost or released. Every query compares the deadline with the clock
// instead of relying on a timer. After the machine was suspended, the first query therefore detects the loss and aborts
// the signal.
import type { Period } from '../shared/clock.ts'
import { lockLost, revoked } from '../shared/errors.ts'
import type { HoldfastError } from '../shared/errors.ts'
import type { Lease, LeaseHandle } from '../renewal/lease-manager.ts'
import { allowManyListeners } from '../shared/stop-signal.ts'

export type LeaseEvents = Required<Pick<Lease, 'lost' | 'revoked'>>

export interface HeldLeaseDeps {
  /** A description for error messages, such as `lock jobs/nightly`. */
  readonly what: string
  readonly facts: { readonly lock?: string; readonly token?: number; readonly session?: string }
  hold(events: LeaseEvents): LeaseHandle
  /** Called once when the lease is lost, before the signal aborts. */
  onLost(reason: HoldfastError): void
}

type State =
  | { readonly kind: 'held'; readonly handle: LeaseHandle }
  | { readonly kind: 'lost'; readonly reason: HoldfastError }
  | { readonly kind: 'given_up' }

const notYetRenewed: LeaseHandle = {
  remainingMs: () => 0,
  valid: () => ({ from: { monotonicMs: 0, sinceBootMs: null }, ms: 0 }),
  forget: () => {},
  letExpire: () => {},
}

const noLimits: readonly LeaseHandle[] = []

export class HeldLease {
  readonly #deps: HeldLeaseDeps
  /** Created on first use of `signal`, because most locks are released without it. */
  #controller: AbortController | null = null
  #state: State
  /**
   * Why the signal aborted while the lease is still held: the client, session or campaign is closing, the caller
   * aborted, or the lease was revoked.
   */
  #interruption: HoldfastError | null = null
  #revocation: HoldfastError | null = null
  #hasRevocationLimit = false
  #lossListeners: readonly ((reason: HoldfastError) => void)[] = []
  /** Additional deadlines that end this lease even if its renewals succeed. */
  #limits: readonly LeaseHandle[] = noLimits

  constructor(deps: HeldLeaseDeps) {
    this.#deps = deps
    this.#state = { kind: 'held', handle: notYetRenewed }
    this.#renewBy((events) => deps.hold(events))
  }

  get signal(): AbortSignal {
    this.remainingMs()
    if (this.#controller === null) {
      this.#controller = new AbortController()
      allowManyListeners(this.#controller.signal)
      const reason = this.#state.kind === 'lost' ? this.#state.reason : this.#interruption
      if (reason !== null) this.#controller.abort(reason)
    }
    return this.#controller.signal
  }

  /** The error with which the lease was lost; null while it is held and after it was released. */
  get loss(): HoldfastError | null {
    this.remainingMs()
    return this.#state.kind === 'lost' ? this.#state.reason : null
  }

  /** The error that asks the holder to stop because of a revocation; null unless the lease was revoked. */
  get revocation(): HoldfastError | null {
    this.remainingMs()
    return this.#revocation
  }

  remainingMs(): number {
    if (this.#state.kind !== 'held') return 0
    let remainingMs = this.#state.handle.remainingMs()
    // The call above processes the renewer's messages, which may add a limit or report the loss.
    for (const limit of this.#limits) remainingMs = Math.min(remainingMs, limit.remainingMs())
    if (this.#state.kind !== 'held') return 0
    if (remainingMs > 0) return remainingMs
    this.lose(lockLost({ ...this.#deps.facts, what: this.#deps.what, why: 'it was not renewed before its deadline' }))
    return 0
  }

  /** The latest known validity period. */
  get valid(): Period {
    return this.#state.kind === 'held' ? this.#state.handle.valid() : notYetRenewed.valid()
  }

  /** Throws if the lease is not certainly held, or if its holder has been asked to stop. */
  assertHeld(): void {
    this.remainingMs()
    const state = this.#state
    if (state.kind === 'lost') throw state.reason
    if (this.#interruption !== null) throw this.#interruption
    if (state.kind === 'given_up')
      throw lockLost({ ...this.#deps.facts, what: this.#deps.what, why: 'it was released' })
  }

  /** Marks the lease as lost. If it was revoked before, the revocation remains the reason, as on its signal. */
  lose(cause: HoldfastError): void {
    if (this.#state.kind !== 'held') return
    const reason = this.#revocation ?? cause
    this.#state = { kind: 'lost', reason }
    this.#deps.onLost(reason)
    this.#controller?.abort(reason)
    for (const listener of this.#lossListeners) listener(reason)
  }

  /** Calls `listener` when the lease is lost, or at once if it has been. A revoked lease is lost at its deadline. */
  whenLost(listener: (reason: HoldfastError) => void): void {
    const { loss } = this
    if (loss === null) this.#lossListeners = [...this.#lossListeners, listener]
    else listener(loss)
  }

  /** Aborts the signal to stop the holder's work. The lease remains held until it is released. */
  interrupt(reason: HoldfastError): void {
    if (this.#state.kind !== 'held') return
    this.#interruption ??= reason
    this.#controller?.abort(this.#interruption)
  }

  /**
   * Aborts the signal because of a revocation. The lease remains held until it is released or reaches its deadline.
   * `limit` enforces that deadline when the underlying session is still being renewed.
   */
  revoke(reason: string | undefined, limit?: (events: LeaseEvents) => LeaseHandle): void {
    if (this.#state.kind !== 'held') return
    this.#revocation ??= revoked({ what: this.#deps.what, ...this.#deps.facts }, reason)
    // The limit can arrive second, if the response that reports the whole session as revoked overtakes it.
    if (limit !== undefined && !this.#hasRevocationLimit) {
      this.#hasRevocationLimit = true
      this.limitBy(limit)
    }
    this.interrupt(this.#revocation)
  }

  /** Adds a deadline in the form of a lease that is never renewed. When that lease is lost, so is this one. */
  limitBy(hold: (events: LeaseEvents) => LeaseHandle): void {
    const limit = hold(this.#events())
    limit.letExpire()
    this.#limits = [...this.#limits, limit]
  }

  /** Stops renewing the lease, without reporting a loss. */
  giveUp(): void {
    if (this.#state.kind !== 'held') return
    const { handle } = this.#state
    this.#state = { kind: 'given_up' }
    handle.forget()
    for (const limit of this.#limits) limit.forget()
  }

  /** Stops renewing the lease. It is reported as lost at its deadline, as during an outage. */
  letRunOut(): void {
    if (this.#state.kind === 'held') this.#state.handle.letExpire()
  }

  /** Replaces the underlying renewal. `hold` receives the current validity period as `before`. */
  renewBy(hold: (events: LeaseEvents, before: Period) => LeaseHandle): void {
    const before = this.valid
    this.#renewBy((events) => hold(events, before))
  }

  #events(): LeaseEvents {
    return { lost: (reason) => this.lose(reason), revoked: (reason) => this.revoke(reason) }
  }

  #renewBy(hold: (events: LeaseEvents) => LeaseHandle): void {
    if (this.#state.kind !== 'held') return
    const before = this.#state.handle
    const handle = hold(this.#events())
    // Registering the new lease may already have reported a loss.
    if (this.#state.kind === 'held') this.#state = { kind: 'held', handle }
    before.forget()
  }
}
