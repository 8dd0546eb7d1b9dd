import { isRequestCancelled, isNothing, isSessionOpened } from './answers.ts'
import { makeCall } from './calls.ts'
import type { CallParts, SimpleCall } from './calls.ts'
import { elapsedMs } from '../shared/clock.ts'
import type { Instant } from '../shared/clock.ts'
import { isHoldfastError } from '../shared/errors.ts'
import { Stopper } from '../shared/stop-signal.ts'

/** A request that the client abandoned without learning its outcome, and that may therefore have been granted. */
export type GivenUp =
  | {
      readonly kind: 'request'
      readonly lock: string
      readonly session: string | null
      readonly requestId: string
      /** The longest time that the request can hold or wait for a lock if it is not withdrawn. */
      readonly lastsMs: number
    }
  /** A request to open a session. Resending it returns the ID of the session, which can then be closed. */
  | { readonly kind: 'opening'; readonly body: OpeningBody; readonly lastsMs: number }

export interface OpeningBody {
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
  readonly givenUp: GivenUp
  readonly since: Instant
}

/**
 * Withdraws abandoned requests in the background, with retries. A request that cannot be withdrawn expires by itself;
 * until then, `close` reports it as unconfirmed.
 */
export class Withdrawals {
  readonly #parts: CallParts
  readonly #timeoutMs: number
  readonly #open = new Set<Withdrawal>()
  readonly #underWay = new Set<Promise<void>>()
  readonly #closing = new Stopper()
  #looksAt = openMin

  /** `timeoutMs` is how long each withdrawal is retried. */
  constructor(parts: CallParts, { timeoutMs }: { timeoutMs: number }) {
    this.#parts = parts
    this.#timeoutMs = timeoutMs
  }

  withdraw(givenUp: GivenUp): void {
    if (this.#open.size >= this.#looksAt) this.#forgetEnded()
    const withdrawal = { givenUp, since: this.#parts.environment.clock.now() }
    this.#open.add(withdrawal)
    const done = this.#try(withdrawal).finally(() => this.#underWay.delete(done))
    this.#underWay.add(done)
  }

  /**
   * Waits at most `timeoutMs` for pending withdrawals, and returns those that are still unconfirmed. They are not
   * retried.
   */
  async settled({ timeoutMs }: { timeoutMs: number }): Promise<readonly Unconfirmed[]> {
    const timer = this.#parts.environment.setTimer(timeoutMs, () => this.#closing.stop())
    while (this.#underWay.size > 0) await Promise.all(this.#underWay)
    timer.cancel()
    this.#forgetEnded()
    return [...this.#open].map(({ givenUp }) => shown(givenUp))
  }

  async #try(withdrawal: Withdrawal): Promise<void> {
    try {
      await this.#end(withdrawal.givenUp)
      this.#open.delete(withdrawal)
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      // If the session no longer exists, none of its requests do.
      if (error.code === 'session_ended' || error.code === 'session_unknown') this.#open.delete(withdrawal)
    }
  }

  async #end(givenUp: GivenUp): Promise<void> {
    switch (givenUp.kind) {
      case 'request': {
        const { lock, requestId, session } = givenUp
        const path = `/v1/locks/${encodeURIComponent(lock)}/requests/${requestId}`
        const query = session === null ? '' : `?session=${encodeURIComponent(session)}`
        await this.#call({ method: 'DELETE', path: path + query, check: isRequestCancelled })
        return
      }
      case 'opening': {
        const opening = { method: 'POST', path: '/v1/sessions', body: givenUp.body, check: isSessionOpened } as const
        const { session } = await this.#call(opening)
        await this.#call({ method: 'DELETE', path: `/v1/sessions/${encodeURIComponent(session)}`, check: isNothing })
      }
    }
  }

  async #call<Result>(call: SimpleCall<Result>): Promise<Result> {
    const terms = { timeoutMs: this.#timeoutMs, signal: this.#closing, effect: 'repeatable' } as const
    return (await makeCall(this.#parts, call, terms)).result
  }

  #forgetEnded(): void {
    const to = this.#parts.environment.clock.now()
    for (const withdrawal of this.#open) {
      if (elapsedMs({ from: withdrawal.since, to }) > withdrawal.givenUp.lastsMs) this.#open.delete(withdrawal)
    }
    this.#looksAt = Math.max(openMin, 2 * this.#open.size)
  }
}

function shown(givenUp: GivenUp): Unconfirmed {
  switch (givenUp.kind) {
    case 'request':
      return { what: 'request', name: givenUp.lock }
    case 'opening':
      return { what: 'session', name: givenUp.body.name ?? givenUp.body.requestId }
  }
}
