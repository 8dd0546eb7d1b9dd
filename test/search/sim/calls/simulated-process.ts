// The clock and timers of one simulated event loop, of a node or a client. A pause (SIGSTOP) defers its callbacks and its
// incoming bytes, and its exit cancels them.
import type { Timer } from '../../../../src/node/host/host.ts'
import type { Time } from '../../../../src/testing/time.ts'

/** A machine's monotonic clock. It may drift, and stands still while the machine is suspended. */
export class MachineClock {
  readonly rate: number
  /** Its reading when the last suspension ended. */
  wokeAt = -Infinity
  readonly #time: Pick<Time, 'now'>
  #suspendedAt: number | null = null
  #suspendedMs = 0

  constructor(time: Pick<Time, 'now'>, rate: number) {
    this.#time = time
    this.rate = rate
  }

  now(): number {
    return ((this.#suspendedAt ?? this.#time.now()) - this.#suspendedMs) * this.rate
  }

  suspend(): void {
    this.#suspendedAt ??= this.#time.now()
  }

  wake(): void {
    if (this.#suspendedAt === null) return
    this.wokeAt = this.now()
    this.#suspendedMs += this.#time.now() - this.#suspendedAt
    this.#suspendedAt = null
  }
}

export class VirtualProcess implements Time {
  readonly name: string
  readonly #time: Time
  readonly #clock: MachineClock
  #isPaused = false
  #hasExited = false
  /** Callbacks that became due during a pause. */
  #deferred: (() => void)[] = []
  /** The time at which the last pause ended. */
  resumedAt = 0
  /** Hooks for checks: before the first callback after a pause, and after every callback. */
  onResume: () => void = () => {}
  afterCallback: () => void = () => {}

  constructor(name: string, time: Time, clock = new MachineClock(time, 1)) {
    this.name = name
    this.#clock = clock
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
    this.#clock.wake()
    this.resumedAt = this.now()
    this.onResume()
    for (const run of this.#deferred.splice(0)) this.#run(run)
  }

  now(): number {
    return this.#clock.now()
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    let isCancelled = false
    const due = this.now() + delayMs
    const arm = (): Timer => this.#time.setTimer((due - this.now()) / this.#clock.rate, () => this.#run(fireIfDue))
    const fireIfDue = (): void => {
      if (isCancelled) return
      // Timers do not count the time of a suspension.
      if (this.now() < due - 1e-6) timer = arm()
      else fire()
    }
    let timer = arm()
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
    this.afterCallback()
  }
}
