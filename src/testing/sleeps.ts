// The pending calls of `TestCluster.sleep`. Each waits for a timer on the cluster's time, and ends early if its signal
// aborts or the cluster stops.
import { listenTo } from '../client/runtime/stop-signal.ts'
import type { Time } from './time.ts'

export interface SleepOptions {
  /** Ends the sleep early. It then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** In Node.js, a timer with a longer delay fires immediately. */
const sleepMsMax = 2 ** 31 - 1

export class Sleeps {
  readonly #time: Time
  /** Aborts when the cluster stops. */
  readonly #stopping = new AbortController()

  constructor(time: Time) {
    this.#time = time
  }

  start(ms: number, options: SleepOptions): Promise<void> {
    const { signal: stopSignal } = this.#stopping
    const sleep = new Promise<void>((resolve, reject) => {
      checkArguments(ms, options)
      const signals = options.signal === undefined ? [stopSignal] : [options.signal, stopSignal]
      for (const signal of signals) signal.throwIfAborted()

      const cleanUp = (): void => {
        timer.cancel()
        for (const unsubscribe of subscriptions) unsubscribe()
        // Virtual time must stand still while the caller continues.
        this.#time.noteActivity()
      }
      const finish = (): void => {
        cleanUp()
        resolve()
      }
      const interrupt = (reason: unknown): void => {
        cleanUp()
        // A test may abandon a sleep, whose interruption must not end the process with an unhandled rejection.
        sleep.catch(() => {})
        reject(reason)
      }
      const subscriptions = signals.map((signal) => listenTo(signal, () => interrupt(signal.reason)))
      const timer = this.#time.setTimer(ms, finish)
    })
    return sleep
  }

  /** Rejects all pending and future sleeps. */
  end(reason: Error): void {
    this.#stopping.abort(reason)
  }
}

function checkArguments(ms: number, options: SleepOptions): void {
  if (!Number.isFinite(ms) || ms < 0 || ms > sleepMsMax)
    throw new RangeError(`ms: must be a number from 0 to ${sleepMsMax}`)
  if (options instanceof AbortSignal) throw new TypeError('options: pass the signal as { signal }')
}
