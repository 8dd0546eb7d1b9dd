// Limits the time that Redis clients take from one iteration of the event loop, which also runs Raft. Work that does
// not fit waits for the next iteration, in order of arrival. The service paces the transactions that it runs again.
import type { Clock } from './clock.ts'

/** No further command starts after this time. */
const sliceMs = 2

export class TimeSlice {
  readonly #clock: Clock
  #spentMs = 0
  #isScheduled = false
  #waiting: (() => void)[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether a new command may start. */
  get hasTime(): boolean {
    return this.#spentMs < sliceMs
  }

  /** Runs `work`, and charges its time to this iteration. */
  measure<T>(work: () => T): T {
    const start = this.#clock.now()
    const result = work()
    this.#spentMs += this.#clock.now() - start
    this.#schedule()
    return result
  }

  later(work: () => void): void {
    this.#waiting.push(work)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.defer(() => this.#renew())
  }

  #renew(): void {
    this.#isScheduled = false
    this.#spentMs = 0
    const due = this.#waiting
    this.#waiting = []
    let count = 0
    while (count < due.length && this.hasTime) due[count++]?.()
    this.#waiting = [...due.slice(count), ...this.#waiting]
    if (this.#waiting.length > 0) this.#schedule()
  }
}
