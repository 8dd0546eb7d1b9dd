// The CPU of a simulated node. Its process can be stopped, and its event loop can be blocked by work. Both delay every
// callback, and only the CPU time and the loop's active time tell them apart, as in a real process.
import type { EventLoop } from '../../../../src/service/core/time-slice.ts'
import type { Time } from '../../../../src/testing/time.ts'
import { MachineClock, VirtualProcess } from '../calls/simulated-process.ts'

export interface Cycle {
  readonly state: 'stopped' | 'working'
  readonly forMs: number
  readonly betweenMs: number
  readonly firstAfterMs: number
}

export class Processor {
  /** The methods of `Host` that measure the process. */
  readonly meters = { cpuMs: () => this.#account().cpuMs, activeMs: () => this.#account().activeMs }
  readonly loop: EventLoop = {
    now: () => this.process.now(),
    defer: (run) => this.process.soon(run),
    afterTicks: (run) => run(),
  }
  readonly process: VirtualProcess
  readonly #time: Time
  readonly #backgroundShare: number
  readonly #resumed: () => void
  readonly #used = { at: 0, cpuMs: 0, activeMs: 0 }
  /** How many cycles currently keep the process in each state. */
  readonly #cycles = { stopped: 0, working: 0 }
  /** A loop that is stopped in the middle of its work stays active. */
  #isActive = false
  /** When the work that `spend` has charged ends. The clock of the process is never behind it. */
  #spentUntil = 0
  #isSpending = false

  constructor(deps: { name: string; time: Time; backgroundShare: number; resumed: () => void }) {
    const clock = new MachineClock({ now: () => Math.max(deps.time.now(), this.#spentUntil) }, 1)
    this.process = new VirtualProcess(deps.name, deps.time, clock)
    this.#time = deps.time
    this.#backgroundShare = deps.backgroundShare
    this.#resumed = deps.resumed
  }

  get isSpending(): boolean {
    return this.#isSpending
  }

  /** Charges the running callback for its work. Later callbacks wait until that time has passed. */
  spend(ms: number): void {
    this.#spentUntil = Math.max(this.#spentUntil, this.#time.now()) + ms
    const leftMs = (): number => Math.floor(this.#spentUntil - this.#time.now())
    if (this.#isSpending || leftMs() < 1) return
    const end = (): void => {
      if (leftMs() >= 1) return void this.#time.setTimer(leftMs(), end)
      this.#isSpending = false
      this.#count('working', -1)
    }
    this.#isSpending = true
    this.#count('working', 1)
    end()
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
    if (stopped + working > 0) return this.process.pause()
    this.process.resume()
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
