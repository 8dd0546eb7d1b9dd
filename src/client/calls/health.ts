import { elapsedMs } from '../shared/clock.ts'
import type { Clock, Instant } from '../shared/clock.ts'
import type { Trouble } from '../shared/types.ts'

const reportAfterMs = 3000

/**
 * Reports to `onTrouble` that no endpoint is responding, long before any call times out. It needs no timer, because it
 * sees every attempt and a failing call makes one every few seconds.
 */
export class OutageReporter {
  readonly #clock: Clock
  readonly #report: (trouble: Trouble) => void
  #failingSince: Instant | null = null
  #wasReported = false

  constructor(clock: Clock, report: (trouble: Trouble) => void) {
    this.#clock = clock
    this.#report = report
  }

  /** Records that a node served a request. */
  recordSuccess(): void {
    this.#failingSince = null
    if (!this.#wasReported) return
    this.#wasReported = false
    this.#report({ kind: 'recovered', message: 'the cluster answers again' })
  }

  /** Records a failed attempt. `why` names the endpoint and the failure. */
  recordFailure(why: string): void {
    const now = this.#clock.now()
    this.#failingSince ??= now
    if (this.#wasReported || elapsedMs({ from: this.#failingSince, to: now }) < reportAfterMs) return
    this.#wasReported = true
    this.#report({ kind: 'unreachable', message: `no node of the cluster could be used for ${reportAfterMs} ms: ${why}` })
  }
}
