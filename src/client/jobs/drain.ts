// The drain of a scheduler: once it has been told to stop, its run in progress gets a limited time to finish.
import type { Environment } from '../locks/context.ts'
import { warn } from '../shared/report.ts'

export interface DrainOptions {
  readonly job: string
  readonly drainMs: number
}

/** An attempt at a run. `ended` resolves after its release, or when it has lost its lock. */
export interface DrainedAttempt {
  readonly run: string
  readonly ended: Promise<void>
  isWorking(): boolean
}

export class Drain {
  readonly #environment: Environment
  readonly #options: DrainOptions
  readonly #expiry = new AbortController()
  #ended = Promise.resolve()

  constructor(environment: Environment, options: DrainOptions) {
    this.#environment = environment
    this.#options = options
  }

  /** Aborts at the time limit. The work follows this signal instead of the scheduler's. */
  get expired(): AbortSignal {
    return this.#expiry.signal
  }

  /** Resolves when the attempt that was passed to `begin` has ended, or at the time limit. */
  get ended(): Promise<void> {
    return this.#ended
  }

  begin(attempt: DrainedAttempt): void {
    const { job, drainMs } = this.#options
    this.#ended = new Promise((resolve) => {
      const timer = this.#environment.setTimer(drainMs, () => {
        const message = `run ${attempt.run} of job ${job} did not finish within drainMs (${drainMs} ms), and is interrupted`
        if (attempt.isWorking()) warn(message)
        this.#expiry.abort(new Error(message))
        resolve()
      })
      void attempt.ended.then(() => {
        timer.cancel()
        resolve()
      })
    })
  }
}
