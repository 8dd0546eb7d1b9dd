// The drain of a scheduler: once it has been told to stop, its run in progress may finish before it is interrupted.
import type { RunningWork } from '../../leases/running-work.ts'
import type { Timers } from '../../runtime/clock.ts'
import { warn } from '../../runtime/report.ts'
import { listenTo, Stopper, whenAborted } from '../../runtime/stop-signal.ts'

export interface DrainedRun {
  readonly job: string
  readonly run: string
  readonly work: RunningWork
  /** Resolves after the release of the run's lock, or when that lock is lost. */
  readonly ended: Promise<void>
  /** Tells the work to stop. */
  readonly interrupt: (reason: Error) => void
}

export class Drain {
  readonly work: RunningWork
  /** Resolves when the run has ended, or was interrupted at a limit. */
  readonly ended: Promise<void>
  readonly #timers: Timers
  readonly #run: DrainedRun
  readonly #drainMs: number
  readonly #ending = new Stopper()

  constructor(timers: Timers, run: DrainedRun, drainMs: number) {
    this.work = run.work
    this.ended = whenAborted(this.#ending)
    this.#timers = timers
    this.#run = run
    this.#drainMs = drainMs
    void run.ended.then(() => this.#ending.stop())
    this.#limit('drainMs', drainMs)
  }

  get hasEnded(): boolean {
    return this.#ending.aborted
  }

  /** Says which run a closing client waits for. `timeoutMs` is the limit that was passed to `close`. */
  announce(timeoutMs = Infinity): void {
    if (!this.work.isRunning) return
    const [option, limitMs] = this.#drainMs < Infinity ? ['drainMs', this.#drainMs] : ['timeoutMs', timeoutMs]
    const purpose = `for ${this.#subject} to finish before stopping`
    if (limitMs === Infinity) warn(`waiting ${purpose}. Set drainMs to limit this wait`)
    else warn(`waiting up to ${limitMs} ms (${option}) ${purpose}`)
  }

  /** Applies the limit that was passed to `close`, unless the schedule has its own. */
  limitByClose(timeoutMs: number): void {
    if (this.#drainMs === Infinity) this.#limit('timeoutMs', timeoutMs)
  }

  get #subject(): string {
    return `run ${this.#run.run} of job ${this.#run.job}`
  }

  #limit(option: 'drainMs' | 'timeoutMs', limitMs: number): void {
    if (limitMs === Infinity || this.hasEnded) return
    const timer = this.#timers.setTimer(limitMs, () => {
      const message = `${this.#subject} did not finish within ${option} (${limitMs} ms), and is interrupted`
      if (this.work.isRunning) warn(message)
      this.#run.interrupt(new Error(message))
      this.#ending.stop()
    })
    listenTo(this.#ending, () => timer.cancel())
  }
}
