// Interleaves the steps of simulated processes. Every choice comes from one seed, so a failure can be repeated.
import { setImmediate } from 'node:timers/promises'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'

/** Waits until the scheduler picks this process, and then runs `take` atomically. `label` names the step in scripts. */
export type Step = <Result>(label: string, take: () => Result) => Promise<Result>

interface Waiting {
  readonly process: string
  readonly label: string
  readonly take: () => void
}

/** How likely a running process is to be interrupted, or to be killed, before each step. */
export interface Interruptions {
  readonly switchRate: number
  /** Applies instead of `switchRate` before a rename or a link, and in the middle of a listing. */
  readonly criticalSwitchRate: number
  readonly deathRate: number
}

export class Scheduler {
  readonly #random: Random
  #waiting: Waiting[] = []
  /** Counts the steps, and serves as the clock. */
  now = 0
  readonly trace: string[] = []

  constructor(seed: number) {
    this.#random = createRandom(seed)
  }

  /** Returns true with this probability. */
  chance(rate: number): boolean {
    return this.#random.chance(rate)
  }

  stepOf(process: string): Step {
    return (label, take) =>
      new Promise((resolve) => this.#waiting.push({ process, label, take: () => resolve(take()) }))
  }

  /** Runs until no process has a step left. A killed process waits for its next step forever. */
  async run({ switchRate, criticalSwitchRate, deathRate }: Interruptions): Promise<void> {
    let running = ''
    for (await setImmediate(); this.#waiting.length > 0; await setImmediate()) {
      const same = this.#waiting.find(({ process }) => process === running)
      const isCritical = /^(rename|link|move aside|end listing)/.test(same?.label ?? '')
      const stays = same !== undefined && !this.chance(isCritical ? criticalSwitchRate : switchRate)
      const next = stays ? same : this.#random.pick(this.#waiting)
      running = next.process
      if (this.chance(deathRate)) this.kill(next.process)
      else this.#take(next)
    }
  }

  /** Runs one process until it ends, or until its next step has a matching label. Returns whether it was stopped. */
  async runUntil(process: string, label?: RegExp): Promise<boolean> {
    for (;;) {
      await setImmediate()
      const next = this.#waiting.find((one) => one.process === process)
      if (next === undefined) return false
      if (label?.test(next.label) === true) return true
      this.#take(next)
    }
  }

  /** Runs the next step of one process. Returns false if it has none. */
  async runStep(process: string): Promise<boolean> {
    await setImmediate()
    const next = this.#waiting.find((one) => one.process === process)
    if (next !== undefined) this.#take(next)
    return next !== undefined
  }

  kill(process: string): void {
    this.#waiting = this.#waiting.filter((one) => one.process !== process)
    this.trace.push(`${process} dies`)
  }

  #take(step: Waiting): void {
    this.#waiting = this.#waiting.filter((one) => one !== step)
    this.now++
    this.trace.push(`${step.process}: ${step.label}`)
    step.take()
  }
}
