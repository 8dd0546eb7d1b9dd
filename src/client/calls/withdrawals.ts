import { isRequestCanceled, isEmptyBody, isSessionOpened } from './answers.ts'
import { makeCall } from './calls.ts'
import type { CallDeps, SimpleCall } from './calls.ts'
import { elapsedMs } from '../shared/clock.ts'
import type { Instant } from '../shared/clock.ts'
import { isHoldfastError } from '../shared/errors.ts'
import { Stopper } from '../shared/stop-signal.ts'

/** A request that the client abandoned without learning its outcome, and that may therefore have been granted. */
export type AbandonedRequest =
  | {
      readonly kind: 'request'
      readonly lock: string
      readonly session: string | null
      readonly requestId: string
      /** The longest time that the request can hold or wait for a lock if it is not withdrawn. */
      readonly lastsMs: number
    }
  /** A request to open a session. Resending it returns the ID of the session, which can then be closed. */
  | { readonly kind: 'opening'; readonly body: OpenSessionBody; readonly lastsMs: number }

export interface OpenSessionBody {
  readonly requestId: string
  readonly ttlMs: number
  readonly name?: string
  readonly metadata?: Readonly<Record<string, unknown>>
}

export interface Unconfirmed {
  readonly what: 'request' | 'session'
  readonly name: string
}

/**
 * Expired withdrawals are pruned when the set reaches this size, or twice its size after the last pruning. That keeps
 * the amortized cost constant.
 */
const openMin = 1000

interface Withdrawal {
  readonly abandoned: AbandonedRequest
  readonly since: Instant
}

/**
 * Withdraws abandoned requests in the background, with retries. A request that cannot be withdrawn expires by itself;
 * until then, `close` reports it as unconfirmed.
 */
export class Withdrawals {
  readonly #deps: CallDeps
  readonly #timeoutMs: number
  readonly #open = new Set<Withdrawal>()
  readonly #inFlight = new Set<Promise<void>>()
  readonly #closing = new Stopper()
  #pruneAt = openMin

  /** `timeoutMs` is how long each withdrawal is retried. */
  constructor(deps: CallDeps, { timeoutMs }: { timeoutMs: number }) {
    this.#deps = deps
    this.#timeoutMs = timeoutMs
  }

  withdraw(abandoned: AbandonedRequest): void {
    if (this.#open.size >= this.#pruneAt) this.#pruneExpired()
    const withdrawal = { abandoned, since: this.#deps.environment.clock.now() }
    this.#open.add(withdrawal)
    const done = this.#try(withdrawal).finally(() => this.#inFlight.delete(done))
    this.#inFlight.add(done)
  }

  /**
   * Waits at most `timeoutMs` for pending withdrawals, and returns those that are still unconfirmed. They are not
   * retried.
   */
  async settled({ timeoutMs }: { timeoutMs: number }): Promise<readonly Unconfirmed[]> {
    const timer = this.#deps.environment.setTimer(timeoutMs, () => this.#closing.stop())
    while (this.#inFlight.size > 0) await Promise.all(this.#inFlight)
    timer.cancel()
    this.#pruneExpired()
    return [...this.#open].map(({ abandoned }) => toUnconfirmed(abandoned))
  }

  async #try(withdrawal: Withdrawal): Promise<void> {
    try {
      await this.#end(withdrawal.abandoned)
      this.#open.delete(withdrawal)
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      // If the session no longer exists, none of its requests do.
      if (error.code === 'session_ended' || error.code === 'session_unknown') this.#open.delete(withdrawal)
    }
  }

  async #end(abandoned: AbandonedRequest): Promise<void> {
    switch (abandoned.kind) {
      case 'request': {
        const { lock, requestId, session } = abandoned
        const path = `/v1/locks/${encodeURIComponent(lock)}/requests/${requestId}`
        const query = session === null ? '' : `?session=${encodeURIComponent(session)}`
        await this.#call({ method: 'DELETE', path: path + query, check: isRequestCanceled })
        return
      }
      case 'opening': {
        const opening = { method: 'POST', path: '/v1/sessions', body: abandoned.body, check: isSessionOpened } as const
        const { session } = await this.#call(opening)
        await this.#call({ method: 'DELETE', path: `/v1/sessions/${encodeURIComponent(session)}`, check: isEmptyBody })
      }
    }
  }

  async #call<Result>(call: SimpleCall<Result>): Promise<Result> {
    const settings = { timeoutMs: this.#timeoutMs, signal: this.#closing, effect: 'repeatable' } as const
    return (await makeCall(this.#deps, call, settings)).result
  }

  #pruneExpired(): void {
    const to = this.#deps.environment.clock.now()
    for (const withdrawal of this.#open) {
      if (elapsedMs({ from: withdrawal.since, to }) > withdrawal.abandoned.lastsMs) this.#open.delete(withdrawal)
    }
    this.#pruneAt = Math.max(openMin, 2 * this.#open.size)
  }
}

function toUnconfirmed(abandoned: AbandonedRequest): Unconfirmed {
  switch (abandoned.kind) {
    case 'request':
      return { what: 'request', name: abandoned.lock }
    case 'opening':
      return { what: 'session', name: abandoned.body.name ?? abandoned.body.requestId }
  }
}
