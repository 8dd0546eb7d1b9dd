import type { Time } from './time.ts'

/**
 * The wall clock of a test cluster, used for schedules and run timestamps. It advances with the cluster's time. Tests
 * can also set it, because simulating a whole night of heartbeats would be slow.
 */
export class WallClock {
  readonly #time: Pick<Time, 'now'>
  #aheadMs = 0

  constructor(time: Pick<Time, 'now'>, date: Date | string) {
    this.#time = time
    this.set(date)
  }

  /** Milliseconds since the Unix epoch. */
  now(): number {
    return this.#time.now() + this.#aheadMs
  }

  set(date: Date | string): void {
    const moment = new Date(date).getTime()
    if (!(moment >= 0)) throw new RangeError("date: a Date from 1970 on, or a text such as '2026-12-24T23:59:00Z'")
    this.#aheadMs = moment - this.#time.now()
  }
}
