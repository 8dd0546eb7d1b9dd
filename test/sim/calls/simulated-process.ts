// The clock and timers of one simulated process, a node or a client. A pause (SIGSTOP) defers its callbacks and its
// incoming bytes, and its exit cancels them.
import type { Timer } from '../../../src/node/host/host.ts'
import type { Time } from '../../../src/testing/time.ts'

export class VirtualProcess implements Time {
  readonly name: string
  readonly #time: Time
  #isPaused = false
  #hasExited = false
  /** Callbacks that became due during a pause. */
  #deferred: (() => void)[] = []
  /** The time at which the last pause ended. */
  resumedAt = 0

  constructor(name: string, time: Time) {
    this.name = name
    this.#time = time
  }

  /** Whether the process is neither paused nor terminated. */
  get isRunning(): boolean {
    return !this.#isPaused && !this.#hasExited
  }

  get hasExited(): boolean {
    return this.#hasExited
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.resumedAt = this.now()
    for (const run of this.#deferred.splice(0)) this.#run(run)
  }

  now(): number {
    return this.#time.now()
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    let isCancelled = false
    const timer = this.#time.setTimer(delayMs, () => {
      this.#run(() => {
        if (!isCancelled) fire()
      })
    })
    return {
      cancel: () => {
        isCancelled = true
        timer.cancel()
      },
    }
  }

  soon(run: () => void): void {
    this.#time.soon(() => this.#run(run))
  }

  until(isSo: () => boolean, what: string, withinMs?: number): Promise<void> {
    return this.#time.until(isSo, what, withinMs)
  }

  advance(ms: number): Promise<void> {
    return this.#time.advance(ms)
  }

  during<Result>(work: Promise<Result>): Promise<Result> {
    return this.#time.during(work)
  }

  noteActivity(): void {
    this.#time.noteActivity()
  }

  end(): void {
    this.#hasExited = true
    this.#deferred = []
  }

  #run(run: () => void): void {
    if (this.#hasExited) return
    if (this.#isPaused) return void this.#deferred.push(run)
    // The callback may write to a stream or resolve a promise, and virtual time must not advance before that settles.
    this.#time.noteActivity()
    run()
  }
}
