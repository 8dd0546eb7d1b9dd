// One process of this simulation, a node or a client: its time, which a pause (SIGSTOP) holds back and its end stops.
// Bytes for it wait meanwhile, too (wires.ts).
import type { Timer } from '../../../src/node/host/host.ts'
import type { Time } from '../../../src/testing/time.ts'

export class Party implements Time {
  readonly name: string
  readonly #time: Time
  #isPaused = false
  #isOver = false
  /** What came due during a pause. */
  #held: (() => void)[] = []
  /** When its last pause ended. */
  resumedAt = 0

  constructor(name: string, time: Time) {
    this.name = name
    this.#time = time
  }

  /** Whether anything happens in it now. */
  get isRunning(): boolean {
    return !this.#isPaused && !this.#isOver
  }

  get isOver(): boolean {
    return this.#isOver
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.resumedAt = this.now()
    for (const run of this.#held.splice(0)) this.#run(run)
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

  stir(): void {
    this.#time.stir()
  }

  end(): void {
    this.#isOver = true
    this.#held = []
  }

  #run(run: () => void): void {
    if (this.#isOver) return
    if (this.#isPaused) return void this.#held.push(run)
    // Whatever runs may write to a stream or resolve a promise, and time must wait for that.
    this.#time.stir()
    run()
  }
}
