// A simulated process of a test cluster member, which implements the node's `Host`. After it ends, none of its pending
// timers or callbacks run.
import type { NodeId } from '../base/ids.ts'
import type { Failure, Host, Timer } from '../node/host/host.ts'
import type { Chance } from './chance.ts'
import type { Time } from './time.ts'

export class MemberProcess implements Host {
  readonly id: NodeId
  isAlive = true
  readonly #time: Time
  readonly #chance: Chance
  readonly #timers = new Set<Timer>()

  constructor(parts: { readonly id: NodeId; readonly time: Time; readonly chance: Chance }) {
    this.id = parts.id
    this.#time = parts.time
    this.#chance = parts.chance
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
    this.arrive(run)
  }

  /** Schedules the handler for an incoming event, such as a network frame or a completed disk operation. */
  arrive(run: () => void): void {
    this.#time.soon(() => {
      if (this.isAlive) run()
    })
  }

  random(): number {
    return this.#chance.random()
  }

  newDiskId(): string {
    return this.#chance.randomId()
  }

  report(): void {
    // Discard the node's log, which would only clutter the test output.
  }

  /** Throws, so that the test fails visibly: the in-memory disk and network never fail, so a fatal error is a bug. */
  fatal({ code, message, advice }: Failure): void {
    throw new Error(`a node of the test cluster cannot go on: ${code}: ${message}. ${advice}`)
  }

  end(): void {
    this.isAlive = false
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
  }
}
