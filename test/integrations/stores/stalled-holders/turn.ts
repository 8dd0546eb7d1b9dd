// One increment by one holder, which stalls after a given number of steps.
import type { Holder, Increment, Outcome } from './adapter.ts'

export class Turn {
  readonly token: number
  state: 'running' | 'stalled' | 'ended' = 'running'
  /** Null until the holder has ended. */
  result: Outcome | Error | null = null
  #stepsLeft: number
  #onChange = (): void => {}
  #onResume = (): void => {}
  readonly #resumed = new Promise<void>((resolve) => (this.#onResume = resolve))

  constructor(holder: Holder, increment: Omit<Increment, 'step'>, steps: number) {
    this.token = increment.token
    this.#stepsLeft = steps
    void holder.increment({ ...increment, step: () => this.#step() }).then(
      (outcome) => this.#end(outcome),
      (error: unknown) => this.#end(error instanceof Error ? error : new Error(String(error))),
    )
  }

  /** Resolves when the holder next stalls or ends. */
  changed(): Promise<void> {
    return new Promise((resolve) => (this.#onChange = resolve))
  }

  /** Lets the holder run to its end. */
  resume(): void {
    this.#stepsLeft = Infinity
    if (this.state === 'stalled') this.state = 'running'
    this.#onResume()
  }

  async #step(): Promise<void> {
    if (this.#stepsLeft-- > 0 || this.state === 'ended') return
    this.state = 'stalled'
    this.#onChange()
    await this.#resumed
  }

  #end(result: Outcome | Error): void {
    this.result = result
    this.state = 'ended'
    this.#onChange()
  }
}
