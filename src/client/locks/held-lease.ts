// Something held until a deadline, a lock or a session, and how it ends: its lease manager or the clock says that it is
// lost, or its holder gives it up. Every question is answered by the clock at that moment, not by whether a timer has
// fired. So after a suspension the first question finds the truth, and the signal aborts then at the latest.
import type { Period } from '../shared/clock.ts'
import { lockLost, revoked } from '../shared/endings.ts'
import type { HoldfastError } from '../shared/errors.ts'
import type { Lease, LeaseHandle } from '../renewal/lease-manager.ts'
import { allowManyListeners } from '../shared/stop-signal.ts'

export type LeaseEvents = Required<Pick<Lease, 'lost' | 'revoked'>>

export interface HeldLeaseParts {
  /** In words: `lock jobs/nightly`. */
  readonly what: string
  readonly facts: { readonly lock?: string; readonly token?: number; readonly session?: string }
  hold(events: LeaseEvents): LeaseHandle
  /** Called once when it is lost, before the signal aborts. */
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
  letRunOut: () => {},
}

const noLimits: readonly LeaseHandle[] = []

export class HeldLease {
  readonly #parts: HeldLeaseParts
  /** Created when somebody first asks for the signal; most locks are released before that. */
  #controller: AbortController | null = null
  #state: State
  /**
   * Why the signal aborted although it is still held: its client, session or campaign is closing, its caller wants
   * to stop, or it was revoked.
   */
  #interruption: HoldfastError | null = null
  #revocation: HoldfastError | null = null
  /** Further leases that end it, whatever happens to the one that keeps it alive. */
  #limits: readonly LeaseHandle[] = noLimits

  constructor(parts: HeldLeaseParts) {
    this.#parts = parts
    this.#state = { kind: 'held', handle: notYetRenewed }
    this.#renewBy((events) => parts.hold(events))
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

  /** Why it was lost; null while it is held, and after it was given up. */
  get loss(): HoldfastError | null {
    this.remainingMs()
    return this.#state.kind === 'lost' ? this.#state.reason : null
  }

  /** Why the work under it has to stop although it was still held; null unless it was revoked. */
  get revocation(): HoldfastError | null {
    this.remainingMs()
    return this.#revocation
  }

  remainingMs(): number {
    if (this.#state.kind !== 'held') return 0
    let remainingMs = this.#state.handle.remainingMs()
    // That call reads the renewer's messages, which may add a limit or report the loss.
    for (const limit of this.#limits) remainingMs = Math.min(remainingMs, limit.remainingMs())
    if (this.#state.kind !== 'held') return 0
    if (remainingMs > 0) return remainingMs
    this.lose(lockLost({ ...this.#parts.facts, what: this.#parts.what, why: 'it was not renewed before its deadline' }))
    return 0
  }

  /** Until when it is held, as far as we know. */
  get valid(): Period {
    return this.#state.kind === 'held' ? this.#state.handle.valid() : notYetRenewed.valid()
  }

  /** Throws unless it is certainly held, and also when the work with it has to stop. */
  assertHeld(): void {
    this.remainingMs()
    const state = this.#state
    if (state.kind === 'lost') throw state.reason
    if (this.#interruption !== null) throw this.#interruption
    if (state.kind === 'given_up')
      throw lockLost({ ...this.#parts.facts, what: this.#parts.what, why: 'it was released' })
  }

  /** After a revocation, the holder keeps the reason that its signal already has. */
  lose(cause: HoldfastError): void {
    if (this.#state.kind !== 'held') return
    const reason = this.#revocation ?? cause
    this.#state = { kind: 'lost', reason }
    this.#parts.onLost(reason)
    this.#controller?.abort(reason)
  }

  /** Tells whoever works with it to stop. It stays held until it is given up. */
  interrupt(reason: HoldfastError): void {
    if (this.#state.kind !== 'held') return
    this.#interruption ??= reason
    this.#controller?.abort(this.#interruption)
  }

  /**
   * Tells the holder to stop. It stays held until it is given up, or until its deadline. `limit` watches that deadline if
   * the lease that keeps it alive is still extended.
   */
  revoke(reason: string | undefined, limit?: (events: LeaseEvents) => LeaseHandle): void {
    if (this.#state.kind !== 'held' || this.#revocation !== null) return
    this.#revocation = revoked({ what: this.#parts.what, ...this.#parts.facts }, reason)
    if (limit !== undefined) this.limitBy(limit)
    this.interrupt(this.#revocation)
  }

  /** Adds a lease that is never renewed, and whose loss is the loss of this one. */
  limitBy(hold: (events: LeaseEvents) => LeaseHandle): void {
    const limit = hold(this.#events())
    limit.letRunOut()
    this.#limits = [...this.#limits, limit]
  }

  /** Stops renewing it. */
  giveUp(): void {
    if (this.#state.kind !== 'held') return
    const { handle } = this.#state
    this.#state = { kind: 'given_up' }
    handle.forget()
    for (const limit of this.#limits) limit.forget()
  }

  /** Stops renewing it. It is lost at its deadline, as if no node could be reached any more. */
  letRunOut(): void {
    if (this.#state.kind === 'held') this.#state.handle.letRunOut()
  }

  /** Replaces the way in which it is kept alive. `before` is for the lease that follows. */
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
    // The new one may have found out that it is lost.
    if (this.#state.kind === 'held') this.#state = { kind: 'held', handle }
    before.forget()
  }
}
