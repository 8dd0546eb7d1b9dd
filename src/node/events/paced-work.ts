// Work that may take only a share of a node's time, because locks come first. It is done at once while there is little
// of it. Beyond that it is done in slices with pauses between them.
import type { Host } from '../host/host.ts'

const share = 0.1
/** How much unused time can be saved up: enough to tell a thousand listeners of a new leader without a pause. */
const creditMaxMs = 20
/** A step that took longer was most likely interrupted, by the collector or by another process. */
const debtMaxMs = 5
const sliceMs = 1

export class PacedWork {
  readonly #host: Host
  readonly #step: () => boolean
  #creditMs = creditMaxMs
  #creditedAt = -Infinity
  #isScheduled = false

  /** `step` does a little of the work, and returns whether to go on. */
  constructor(host: Host, step: () => boolean) {
    this.#host = host
    this.#step = step
  }

  /** There is work. It begins after the present turn. */
  wake(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    if (this.#creditMs > 0) this.#host.defer(() => this.#run())
    else this.#host.setTimer((sliceMs - this.#creditMs) / share, () => this.#run())
  }

  #run(): void {
    const began = this.#host.now()
    const until = began + Math.min(creditMaxMs, this.#creditMs + (began - this.#creditedAt) * share)
    this.#creditedAt = began
    let hasMore = this.#step()
    while (hasMore && this.#host.now() < until) hasMore = this.#step()
    this.#creditMs = Math.max(-debtMaxMs, until - this.#host.now())
    this.#isScheduled = false
    if (hasMore) this.wake()
  }
}
