// The stages in which `schedule` and `work` stop. A scheduled run is left alone until it ends, a second signal arrives or
// the time of `--drain` is up. Partitions have no drain, so their commands are interrupted at once.
import type { Timer, Timers } from '../../client/runtime/clock.ts'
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
  /** Names the runs in progress. */
  readonly runs: () => readonly string[]
  readonly timers: Timers
  readonly warn: (message: string) => void
}

export class Shutdown implements Disposable {
  readonly #options: ShutdownOptions
  readonly #interruption = new AbortController()
  #stage: 'serving' | 'merging signals' | 'draining' | 'ended' = 'serving'
  readonly #timers: Timer[] = []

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
    const { drainMs, runs, timers, warn } = this.#options
    if (this.#stage !== 'serving') return
    if (drainMs === 0) return this.interrupt()
    for (const run of runs())
      warn(
        drainMs === Infinity
          ? `waiting for ${run} to finish before stopping. Set --drain to limit this wait`
          : `waiting up to ${durationText(drainMs)} (--drain) for ${run} to finish before stopping`,
      )
    this.#stage = 'merging signals'
    const acceptSignals = (): void => {
      this.#stage = 'draining'
      if (runs().length > 0) warn('draining: no new run starts, and another signal interrupts the current one')
    }
    const reachLimit = (): void => {
      for (const run of runs())
        warn(`${run} did not finish within --drain (${durationText(drainMs)}), and is interrupted`)
      this.interrupt()
    }
    this.#timers.push(timers.setTimer(duplicateSignalMs, acceptSignals))
    if (drainMs < Infinity) this.#timers.push(timers.setTimer(drainMs, reachLimit))
  }
}
