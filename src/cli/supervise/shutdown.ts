// The stages in which `schedule` and `work` stop. Without `--drain`, their commands are interrupted at once. With it, a
// running command is left alone until the time limit or a second signal.
import type { Timer, Timers } from '../../client/shared/clock.ts'
import { durationText } from '../output/durations.ts'

/**
 * Signals within this time count as one. A wrapper such as npm or timeout(1) forwards a signal that the whole process
 * group has also received, and systemd can follow SIGTERM with SIGHUP.
 */
const duplicateSignalMs = 500

export interface ShutdownOptions {
  /** Starts the shutdown. Its reason becomes that of the interruption. */
  readonly requested: AbortSignal
  readonly drainMs: number
  readonly timers: Timers
  readonly warn: (message: string) => void
}

export class Shutdown implements Disposable {
  readonly #options: ShutdownOptions
  readonly #interruption = new AbortController()
  #stage: 'serving' | 'merging signals' | 'draining' | 'ended' = 'serving'
  #timers: readonly Timer[] = []

  constructor(options: ShutdownOptions) {
    this.#options = options
    if (options.requested.aborted) this.interrupt()
    else options.requested.addEventListener('abort', () => this.#start())
  }

  /** Aborts when the running commands must stop. */
  get interrupted(): AbortSignal {
    return this.#interruption.signal
  }

  /** Receives every termination signal. */
  onSignal(signal: NodeJS.Signals): void {
    if (this.#stage !== 'draining') return
    this.#options.warn(`${signal} ended the drain`)
    this.interrupt()
  }

  /** Skips the rest of the drain. */
  interrupt(): void {
    this[Symbol.dispose]()
    this.#interruption.abort(this.#options.requested.reason)
  }

  [Symbol.dispose](): void {
    this.#stage = 'ended'
    for (const timer of this.#timers) timer.cancel()
  }

  #start(): void {
    const { drainMs, timers, warn } = this.#options
    if (this.#stage !== 'serving') return
    if (drainMs === 0) return this.interrupt()
    const limit = durationText(drainMs)
    this.#stage = 'merging signals'
    this.#timers = [
      timers.setTimer(duplicateSignalMs, () => {
        this.#stage = 'draining'
        warn(`draining: no new run starts, and a running command has up to ${limit} to finish. Another signal stops it`)
      }),
      timers.setTimer(drainMs, () => {
        warn(`the drain reached its limit of ${limit}. Increase --drain if runs take longer`)
        this.interrupt()
      }),
    ]
  }
}
