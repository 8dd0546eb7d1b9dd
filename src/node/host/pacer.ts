// Runs background work in slices, and yields to the event loop between them. A leader that blocked the loop for too
// long would miss its heartbeats and be replaced.
//
// A token bucket limits the time spent: credit accrues at `share` of real time, and each slice spends it.
import type { Host } from './host.ts'

export interface Pace {
  /** The fraction of real time that the work may use. With 1 it yields between slices, but never pauses. */
  readonly share: number
  /** A slice starts when this much credit has accrued, and ends when the credit is spent. */
  readonly sliceMs: number
  /** The maximum steps per slice. In the simulator, where time stands still during a slice, only this ends one. */
  readonly stepsMax: number
  /** How much credit can accrue while there is no work. The default is `sliceMs`. */
  readonly burstMs?: number
  /** How much credit beyond `burstMs` is saved for `payFromSavings`. The default is none. */
  readonly savingsMaxMs?: number
  /** A slice ends after this time even if credit remains. The next one follows without a pause. The default is no limit. */
  readonly sliceMaxMs?: number
  /** The longest overrun of a slice that later pauses make up for. The default is no limit. */
  readonly debtMaxMs?: number
}

/** Does one small step of some work. Returns true if more steps remain. */
export type Task = () => boolean

type Scheduler = Pick<Host, 'now' | 'defer' | 'setTimer'>

export class Pacer {
  readonly #host: Scheduler
  readonly #pace: Pace
  /** In order of arrival. Each task runs to completion before the next one starts. */
  readonly #tasks = new Set<Task>()
  #steps = 0
  /** The time that `runTimed` has taken in this turn. */
  #timedMs = 0
  #creditMs = 0
  #creditedAt = -Infinity
  #savingsMs = 0
  #isScheduled = false

  constructor(host: Scheduler, pace: Pace) {
    this.#host = host
    this.#pace = pace
  }

  /** The number of unfinished tasks. */
  get size(): number {
    return this.#tasks.size
  }

  /** Queues a task, unless it is already queued. It starts after the current turn. */
  add(task: Task): void {
    this.#tasks.add(task)
    if (!this.#isScheduled) this.#schedule(this.#host.now())
  }

  /** Runs `action` at once, without reading the clock, unless tasks are queued or this turn has used up `stepsMax`. */
  run(action: () => void): void {
    if (this.#tasks.size === 0 && this.#steps++ < this.#pace.stepsMax) return action()
    this.add(() => {
      action()
      return false
    })
  }

  /** Like `run`, for actions whose cost varies. The allowance of this turn also ends when they have taken `sliceMs`. */
  runTimed(action: () => void): void {
    const start = this.#host.now()
    this.run(action)
    this.#timedMs += this.#host.now() - start
    if (this.#timedMs >= this.#pace.sliceMs) this.#steps = this.#pace.stepsMax
  }

  /** Renews the allowance of `run` and `runTimed`. Call it once per turn. */
  nextTurn(): void {
    this.#steps = 0
    this.#timedMs = 0
  }

  /** Charges time that the current step has taken to the savings, as far as they last, instead of to the credit. */
  payFromSavings(spentMs: number): void {
    const paidMs = Math.min(spentMs, this.#savingsMs)
    this.#savingsMs -= paidMs
    this.#creditMs += paidMs
  }

  /** Finishes all queued tasks now. */
  flush(): void {
    while (this.#tasks.size > 0) this.#runSlice(Infinity)
  }

  #schedule(now: number): void {
    const { share, sliceMs } = this.#pace
    const pauseMs = (sliceMs - this.#creditMs) / share - (now - this.#creditedAt)
    this.#isScheduled = true
    if (pauseMs < 1) this.#host.defer(this.#resume)
    else this.#host.setTimer(pauseMs, () => this.#host.defer(this.#resume))
  }

  readonly #resume = (): void => {
    const { sliceMaxMs = Infinity, debtMaxMs = Infinity } = this.#pace
    const start = this.#host.now()
    this.#accrue(start)
    const end = this.#runSlice(start + Math.min(this.#creditMs, sliceMaxMs)) ?? start
    this.#creditMs = Math.max(-debtMaxMs, this.#creditMs - (end - start))
    this.#isScheduled = false
    if (this.#tasks.size > 0) this.#schedule(end)
  }

  #accrue(now: number): void {
    const { share, sliceMs, burstMs = sliceMs, savingsMaxMs = 0 } = this.#pace
    const accruedMs = this.#creditMs + (now - this.#creditedAt) * share
    this.#creditMs = Math.min(burstMs, accruedMs)
    this.#savingsMs = Math.min(savingsMaxMs, this.#savingsMs + accruedMs - this.#creditMs)
    this.#creditedAt = now
  }

  /** Returns the time after the last step, or null if there was no task. */
  #runSlice(until: number): number | null {
    let now: number | null = null
    this.#steps = 0
    for (const task of this.#tasks) {
      let hasMore = true
      while (hasMore) {
        hasMore = task()
        if (!hasMore) this.#tasks.delete(task)
        now = this.#host.now()
        if (++this.#steps >= this.#pace.stepsMax || now >= until) return now
      }
    }
    return now
  }
}
