// The wall clock of a test cluster, by which schedules are due and runs are dated. It runs with the cluster's time, and
// a test can set it, because a night of virtual time would still take many heartbeats.
import type { Time } from './time.ts'

export class Calendar {
  readonly #time: Pick<Time, 'now'>
  #aheadMs = 0

  constructor(time: Pick<Time, 'now'>, date: Date | string) {
    this.#time = time
    this.set(date)
  }

  /** Milliseconds since 1970. */
  now(): number {
    return this.#time.now() + this.#aheadMs
  }

  set(date: Date | string): void {
    const moment = new Date(date).getTime()
    if (!(moment >= 0)) throw new RangeError("date: a Date from 1970 on, or a text such as '2026-12-24T23:59:00Z'")
    this.#aheadMs = moment - this.#time.now()
  }
}
