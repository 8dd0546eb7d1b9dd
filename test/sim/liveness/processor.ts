// The CPU of a simulated node. Its process can be stopped, and its event loop can be blocked by work. Both delay every
// callback, and only the CPU time and the loop's active time tell them apart, as in a real process.
import type { Time } from '../../../src/testing/time.ts'
import type { VirtualProcess } from '../calls/simulated-process.ts'

export interface Cycle {
  readonly state: 'stopped' | 'working'
  readonly forMs: number
  readonly betweenMs: number
  readonly firstAfterMs: number
}

export class Processor {
  /** The methods of `Host` that measure the process. */
  readonly meters = { cpuMs: () => this.#account().cpuMs, activeMs: () => this.#account().activeMs }
  readonly #time: Time
  readonly #process: VirtualProcess
  readonly #backgroundShare: number
  readonly #resumed: () => void
  readonly #used = { at: 0, cpuMs: 0, activeMs: 0 }
  /** How many cycles currently keep the process in each state. */
  readonly #cycles = { stopped: 0, working: 0 }
  /** A loop that is stopped in the middle of its work stays active. */
  #isActive = false

  constructor(deps: { time: Time; process: VirtualProcess; backgroundShare: number; resumed: () => void }) {
    this.#time = deps.time
    this.#process = deps.process
    this.#backgroundShare = deps.backgroundShare
    this.#resumed = deps.resumed
  }

  /** Returns a function that ends the repetition. */
  repeat({ state, forMs, betweenMs, firstAfterMs }: Cycle): () => void {
    let isEnded = false
    const begin = (): void => {
      if (isEnded) return
      this.#time.setTimer(forMs + betweenMs, begin)
      if (state === 'working' && this.#cycles.stopped > 0) return
      this.#count(state, 1)
      this.#time.setTimer(forMs, () => this.#count(state, -1))
    }
    this.#time.setTimer(firstAfterMs, begin)
    return () => void (isEnded = true)
  }

  #count(state: Cycle['state'], change: number): void {
    this.#account()
    this.#cycles[state] += change
    const { stopped, working } = this.#cycles
    this.#isActive = working > 0 || (this.#isActive && stopped > 0)
    if (stopped + working > 0) return this.#process.pause()
    this.#process.resume()
    this.#resumed()
  }

  #account(): { readonly cpuMs: number; readonly activeMs: number } {
    const used = this.#used
    const elapsedMs = this.#time.now() - used.at
    used.at += elapsedMs
    if (this.#isActive) used.activeMs += elapsedMs
    if (this.#cycles.stopped === 0) used.cpuMs += elapsedMs * (this.#backgroundShare + Number(this.#isActive))
    return used
  }
}
