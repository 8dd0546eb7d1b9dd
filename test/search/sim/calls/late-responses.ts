// Holds back single responses, so that they overtake each other and arrive around the deadlines that depend on them. A stalled
// connection cannot do that, because it delays all its responses and keeps their order.
import { ExchangeError } from '../../../../src/client/connections/exchange.ts'
import type { ExchangeRequest, ExchangeResponse } from '../../../../src/client/connections/exchange.ts'
import { listenTo } from '../../../../src/client/runtime/stop-signal.ts'
import type { Random } from '../../../support/random.ts'
import type { VirtualProcess } from './simulated-process.ts'

export type Exchange = (request: ExchangeRequest) => Promise<ExchangeResponse>

export class LateResponses {
  /** The probability that a response is held back. */
  chance = 0
  onDelay: () => void = () => {}
  readonly #random: Random
  readonly #ttlMs: number

  constructor(random: Random, ttlMs: number) {
    this.#random = random
    this.#ttlMs = ttlMs
  }

  /** The exchange still ends at its timeout, or when it is aborted, and its response is then lost. */
  delaying(thread: VirtualProcess, exchange: Exchange): Exchange {
    return async (request) => {
      const timesOutAt = thread.now() + request.timeoutMs
      const response = await exchange(request)
      if (request.isStream === true || request.signal?.aborted === true || !this.#random.chance(this.chance))
        return response
      this.onDelay()
      const leftMs = timesOutAt - thread.now()
      const delayMs = this.#drawDelayMs(response, leftMs)
      await wait(thread, Math.min(delayMs, leftMs), request)
      if (delayMs > leftMs)
        throw new ExchangeError('silent', `no response within ${request.timeoutMs} ms`, { mayBeDone: true })
      return response
    }
  }

  /** A response that promises a lease mostly arrives near the end of that lease. */
  #drawDelayMs({ body }: ExchangeResponse, timeoutMs: number): number {
    const random = this.#random
    if ('validForMs' in Object(body) && random.chance(0.7)) return this.#ttlMs * (1.01 - random.exponential(0.06))
    return random.pick([50, 50, this.#ttlMs / 3, timeoutMs]) * random.between(0.7, 1.1)
  }
}

function wait(thread: VirtualProcess, ms: number, { signal }: ExchangeRequest): Promise<void> {
  return new Promise((resolve, reject) => {
    const stopListening =
      signal &&
      listenTo(signal, () => reject(new ExchangeError('aborted', 'the call was aborted', { mayBeDone: true })))
    thread.setTimer(ms, () => {
      stopListening?.()
      resolve()
    })
  })
}
