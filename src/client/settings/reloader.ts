// Reloads the files of a client's credentials in the background. A read can hang, for example on a lost network mount,
// and the threads that need these files also stop work at its deadline. A request therefore waits only briefly for a
// read. One read runs at a time, so that a hung one occupies a single thread of Node's pool.
import { clearInterval, clearTimeout, monotonicMs, setInterval, setTimeout } from '../../base/real-timers.ts'
import type { Reloading } from './credential-files.ts'

/** How long requests wait for a read before they use the last good value. */
const waitMaxMs = 500
/** A hung read is recognized by ticks rather than by elapsed time, so a blocked event loop counts as one tick. */
const tickMs = 500
const ticksUntilHung = 10

export type Reloadable = Pick<Reloading<unknown>, 'readAtMs' | 'reload' | 'reportHungRead'>

export class Reloader {
  #read: { readonly startedAtMs: number; readonly ended: Promise<void> } | null = null

  /**
   * Calls `proceed` once no value is older than `ageMaxMs`, which is usually at once. If a read takes too long, it calls
   * `proceed` with false.
   */
  whenCurrent(values: readonly Reloadable[], ageMaxMs: number, proceed: (isCurrent: boolean) => void): void {
    const nowMs = monotonicMs()
    if (values.every(({ readAtMs }) => nowMs - readAtMs < ageMaxMs)) {
      // Reading ahead saves a busy client from waiting at all.
      const aging = values.find(({ readAtMs }) => nowMs - readAtMs >= ageMaxMs / 2)
      if (aging !== undefined) void this.#readUnlessBusy(aging)
      return proceed(true)
    }
    const leftMs = (this.#read?.startedAtMs ?? nowMs) + waitMaxMs - nowMs
    if (leftMs <= 0) return proceed(false)
    void new Promise<boolean>((resolve) => {
      const timer = setTimeout(() => resolve(false), leftMs)
      void this.#readAll(values, nowMs - ageMaxMs).then(() => {
        clearTimeout(timer)
        resolve(true)
      })
    }).then(proceed)
  }

  async #readAll(values: readonly Reloadable[], notBeforeMs: number): Promise<void> {
    for (const value of values) while (value.readAtMs < notBeforeMs) await this.#readUnlessBusy(value)
  }

  /** Resolves when the read in progress has ended, which may be that of another value. */
  #readUnlessBusy(value: Reloadable): Promise<void> {
    if (this.#read !== null) return this.#read.ended
    let ticks = 0
    const ticker = setInterval(() => {
      if (++ticks === ticksUntilHung) value.reportHungRead()
    }, tickMs).unref()
    const ended = value.reload().finally(() => {
      clearInterval(ticker)
      this.#read = null
    })
    this.#read = { startedAtMs: monotonicMs(), ended }
    return ended
  }
}
