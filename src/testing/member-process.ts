// A simulated process of a test cluster member, which implements the node's `Host`. After it ends, none of its pending
// timers or callbacks run.
import type { NodeId } from '../base/ids.ts'
import type { Failure, Host, Timer } from '../node/host/host.ts'
import { newDiskId } from '../node/host/process-host.ts'
import type { RandomSource } from './random.ts'
import { RealTime, systemClockMs } from './time.ts'
import type { Time } from './time.ts'

export class MemberProcess implements Host {
  readonly id: NodeId
  isAlive = true
  readonly #time: Time
  readonly #random: RandomSource
  readonly #timers = new Set<Timer>()

  constructor(deps: { readonly id: NodeId; readonly time: Time; readonly chance: RandomSource }) {
    this.id = deps.id
    this.#time = deps.time
    this.#random = deps.chance
  }

  now(): number {
    return this.#time.now()
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    if (!this.isAlive) return { cancel: () => {} }
    const timer = this.#time.setTimer(delayMs, () => {
      this.#timers.delete(timer)
      fire()
    })
    this.#timers.add(timer)
    return {
      cancel: () => {
        this.#timers.delete(timer)
        timer.cancel()
      },
    }
  }

  defer(run: () => void): void {
    this.enqueue(run)
  }

  /** Schedules the handler for an incoming event, such as a network frame or a completed disk operation. */
  enqueue(run: () => void): void {
    this.#time.soon(() => {
      if (this.isAlive) run()
    })
  }

  random(): number {
    return this.#random.random()
  }

  newDiskId(): string {
    return this.#time instanceof RealTime ? newDiskId(systemClockMs()) : this.#random.randomId()
  }

  report(): void {
    // Discard the node's log, which would only clutter the test output.
  }

  /** Throws, so that the test fails visibly: the in-memory disk and network never fail, so a fatal error is a bug. */
  fatal({ code, message, advice }: Failure): void {
    throw new Error(`a node of the test cluster stopped with a fatal error: ${code}: ${message}. ${advice}`)
  }

  end(): void {
    this.isAlive = false
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
  }
}
