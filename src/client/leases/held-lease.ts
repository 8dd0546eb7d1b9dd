// The local state of a held lock or session, which both extend this class.
//
//   held --> ending --> released      `endBy` stops the renewals, and sends the release or close.
//    | |      |  ^
//    | |      v  |
//    | |   unconfirmed                No node confirmed the request, which may be sent again.
//    | +---> abandoned                The lease is left to expire, without a request or a report.
//    +-----> lost                     The deadline has passed, or the cluster reports that the lease has ended.
//
// A held lease can also be interrupted: its signal aborts to stop the work, but it stays held until it is released.
//
// Every query compares the deadline with the clock instead of relying on a timer. After the machine was suspended, the
// first query therefore detects the loss and aborts the signal.
import type { Period } from '../runtime/clock.ts'
import { categoryOf, lockLost, revoked } from '../types/errors.ts'
import type { HoldfastError, LeaseSubject } from '../types/errors.ts'
import type { Lease, LeaseHandle } from './renewal/lease-manager.ts'
import { createLiveController } from './live-signal.ts'

export type LeaseEvents = Required<Pick<Lease, 'lost' | 'revoked'>>

export type LeaseEnd =
  | { readonly kind: 'released' | 'unconfirmed' | 'abandoned' }
  | { readonly kind: 'lost'; readonly reason: HoldfastError }

/** What closing needs to know of a lock or session. */
export type NamedLease = HeldLease & { readonly what: 'lock' | 'session'; readonly name: string }

export type LockLease = NamedLease & { readonly token: number }

type State =
  | { readonly kind: 'held'; readonly handle: LeaseHandle }
  | { readonly kind: 'ending'; done: Promise<void> }
  | LeaseEnd

const notYetRenewed: LeaseHandle = {
  remainingMs: () => 0,
  valid: () => ({ from: { monotonicMs: 0, sinceBootMs: null }, ms: 0 }),
  forget: () => {},
  letExpire: () => {},
}

const none: readonly never[] = []

/** The constructor of a subclass must call `renewBy`. */
export abstract class HeldLease {
  #state: State = { kind: 'held', handle: notYetRenewed }
  /** Created on first use of `signal`, because most locks are released without it. */
  #controller: AbortController | null = null
  /** Why the holder was asked to stop: its client, session or campaign is closing, its caller aborted, or a revocation. */
  #interruption: HoldfastError | null = null
  #revocation: { readonly reason: HoldfastError; hasLimit: boolean } | null = null
  /** Additional deadlines that end this lease even if its renewals succeed. */
  #limits: readonly LeaseHandle[] = none
  #listeners: readonly ((end: LeaseEnd) => void)[] = none

  /** How errors name this lease. */
  protected abstract get subject(): LeaseSubject

  /** Called on each change to one of these states, before the signal aborts or a release settles. */
  protected abstract onEnd(end: LeaseEnd): void

  protected get state(): State['kind'] {
    this.remainingMs()
    return this.#state.kind
  }

  get signal(): AbortSignal {
    const { loss } = this
    if (this.#controller === null) {
      this.#controller = createLiveController(this)
      // A signal keeps its first reason, and a lost lease cannot be interrupted.
      const reason = this.#interruption ?? loss
      if (reason !== null) this.#controller.abort(reason)
    }
    return this.#controller.signal
  }

  /** The error with which the lease was lost; null in every other state. */
  get loss(): HoldfastError | null {
    this.remainingMs()
    return this.#state.kind === 'lost' ? this.#state.reason : null
  }

  /** The error that asks the holder to stop because of a revocation; null unless the lease was revoked. */
  get revocation(): HoldfastError | null {
    this.remainingMs()
    return this.#revocation?.reason ?? null
  }

  /** The latest known validity period. */
  get valid(): Period {
    return (this.#state.kind === 'held' ? this.#state.handle : notYetRenewed).valid()
  }

  remainingMs(): number {
    if (this.#state.kind !== 'held') return 0
    let remainingMs = this.#state.handle.remainingMs()
    // The call above processes the renewer's messages, which may add a limit or report the loss.
    for (const limit of this.#limits) remainingMs = Math.min(remainingMs, limit.remainingMs())
    if (this.#state.kind !== 'held') return 0
    if (remainingMs > 0) return remainingMs
    this.lose(lockLost({ ...this.subject, why: 'it was not renewed before its deadline' }))
    return 0
  }

  /** Throws if the lease is not certainly held, or if its holder has been asked to stop. */
  assertHeld(): void {
    const reason = this.loss ?? this.#interruption
    if (reason !== null) throw reason
    this.assertNotEnded()
  }

  /** Like `assertHeld`, but accepts a holder that has been asked to stop. */
  protected assertNotEnded(): void {
    if (this.state !== 'held') throw this.loss ?? lockLost({ ...this.subject, why: 'it was released' })
  }

  /** Calls `listener` once, when the lease is no longer held or being released. That may be at once. */
  whenEnded(listener: (end: LeaseEnd) => void): void {
    this.remainingMs()
    const state = this.#state
    if (state.kind === 'held' || state.kind === 'ending') this.#listeners = [...this.#listeners, listener]
    else listener(state)
  }

  /** Marks the lease as lost. If it was revoked before, the revocation remains the reason, as on its signal. */
  lose(cause: HoldfastError): void {
    if (this.#state.kind === 'held') this.settle({ kind: 'lost', reason: this.#revocation?.reason ?? cause })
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
    const revocation = (this.#revocation ??= { reason: revoked(this.subject, reason), hasLimit: false })
    // The limit can arrive second, if the response that reports the whole session as revoked overtakes it.
    if (limit !== undefined && !revocation.hasLimit) {
      revocation.hasLimit = true
      this.limitBy(limit)
    }
    this.interrupt(revocation.reason)
  }

  /** Adds a deadline in the form of a lease that is never renewed. When that lease is lost, so is this one. */
  limitBy(hold: (events: LeaseEvents) => LeaseHandle): LeaseHandle {
    const limit = hold(this.#events())
    limit.letExpire()
    this.#limits = [...this.#limits, limit]
    return limit
  }

  /** Stops renewing the lease. It is lost at its deadline, as during an outage, and `onLost` applies. */
  letExpire(): void {
    if (this.#state.kind === 'held') this.#state.handle.letExpire()
  }

  /** Stops renewing the lease, without releasing it or reporting a loss. It expires in the cluster. */
  abandon(): void {
    if (this.#state.kind !== 'held') return
    this.#stopRenewing(this.#state.handle)
    this.settle({ kind: 'abandoned' })
  }

  /** Starts or replaces the renewal. `hold` receives the current validity period as `before`. */
  protected renewBy(hold: (events: LeaseEvents, before: Period | undefined) => LeaseHandle): void {
    if (this.#state.kind !== 'held') return
    const old = this.#state.handle
    const handle = hold(this.#events(), old === notYetRenewed ? undefined : old.valid())
    // Registering the new lease may already have reported a loss.
    if (this.#state.kind === 'held') this.#state = { kind: 'held', handle }
    old.forget()
  }

  /**
   * Stops renewing the lease and calls `send`, or joins a call in progress. It does nothing after the lease has ended.
   * `isRetry` is true if an earlier request may have arrived.
   */
  protected endBy(send: (isRetry: boolean) => Promise<void>): Promise<void> {
    const before = this.#state
    if (before.kind === 'ending') return before.done
    if (before.kind !== 'held' && before.kind !== 'unconfirmed') return Promise.resolve()
    // Change the state first, so that nothing mistakes the end of the renewals for a loss.
    const ending: State = { kind: 'ending', done: Promise.resolve() }
    this.#state = ending
    if (before.kind === 'held') this.#stopRenewing(before.handle)
    ending.done = send(before.kind === 'unconfirmed').then(
      () => this.settle({ kind: 'released' }),
      (error: unknown) => {
        this.settle({ kind: categoryOf(error) === 'ended' ? 'released' : 'unconfirmed' })
        throw error
      },
    )
    return ending.done
  }

  protected settle(end: LeaseEnd): void {
    const listeners = this.#listeners
    this.#state = end
    this.#listeners = none
    this.onEnd(end)
    if (end.kind === 'lost') this.#controller?.abort(end.reason)
    for (const listener of listeners) listener(end)
  }

  #stopRenewing(handle: LeaseHandle): void {
    handle.forget()
    for (const limit of this.#limits) limit.forget()
  }

  #events(): LeaseEvents {
    return { lost: (reason) => this.lose(reason), revoked: (reason) => this.revoke(reason) }
  }
}
