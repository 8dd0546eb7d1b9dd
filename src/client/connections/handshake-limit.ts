// Limits the handshakes that are in progress at once, so that a slow node does not attract more of them (L5). The limit
// grows while handshakes take about as long as the fastest one, because their time is then spent in the network. It doubles
// in each round, so 1,000 waiters connect in nine rounds, which take 1.8 s with TLS and a round trip of 100 ms.
import { elapsedMs } from '../runtime/clock.ts'
import type { Time } from '../runtime/clock.ts'

const limitMin = 4
const limitMax = 256
/** A handshake stops counting after this time, so that hung ones block no others. */
const countedMs = 1000
const jitterMs = 20

export class HandshakeLimit {
  readonly #time: Time
  readonly #onRoom: () => void
  #counted = 0
  #limit = limitMin
  #fastestMs = Infinity

  /** `onRoom` must start the handshakes that are waiting. */
  constructor(time: Time, onRoom: () => void) {
    this.#time = time
    this.#onRoom = onRoom
  }

  get hasRoom(): boolean {
    return this.#counted < this.#limit
  }

  /** Counts a handshake. Returns the function that reports its end. */
  begin(): (hasSucceeded: boolean) => void {
    const { clock } = this.#time
    const from = clock.now()
    let isCounted = true
    const end = (hasSucceeded: boolean): void => {
      if (!isCounted) return
      isCounted = false
      timer.cancel()
      this.#onEnd(hasSucceeded ? elapsedMs({ from, to: clock.now() }) : null)
    }
    const timer = this.#time.setTimer(countedMs, () => end(false))
    this.#counted++
    return end
  }

  #onEnd(tookMs: number | null): void {
    this.#fastestMs = Math.min(this.#fastestMs, tookMs ?? Infinity)
    const isPrompt = tookMs !== null && tookMs <= 2 * this.#fastestMs + jitterMs
    this.#limit = isPrompt ? Math.min(this.#limit + 1, limitMax) : Math.max(this.#limit - 1, limitMin)
    this.#counted--
    this.#onRoom()
    if (this.#counted > 0) return
    // The node may be busier at the next burst.
    this.#limit = limitMin
    this.#fastestMs = Infinity
  }
}
