// Spreads the starts of a client's schedules over the turns of the event loop. A start computes several scheduled times,
// and an application may register thousands of schedules in one loop.
import type { Environment } from '../../leases/context.ts'
import { listenTo } from '../../runtime/stop-signal.ts'
import type { StopSignal } from '../../runtime/stop-signal.ts'

/** A start takes up to 1 ms. */
const startsPerTurn = 10

export class StartQueue {
  readonly #environment: Pick<Environment, 'setTimer' | 'soon'>
  /** The functions that end the waits, in the order of arrival. */
  readonly #waiting = new Set<() => void>()
  #startsInTurn = 0

  constructor(environment: Pick<Environment, 'setTimer' | 'soon'>) {
    this.#environment = environment
  }

  /** Resolves when the caller may start, or as soon as the signal aborts. */
  awaitTurn(signal: StopSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve()
      const endWait = (): void => {
        this.#waiting.delete(endWait)
        unsubscribe()
        resolve()
      }
      const unsubscribe = listenTo(signal, endWait)
      this.#waiting.add(endWait)
      this.#admit()
    })
  }

  #admit(): void {
    for (const endWait of this.#waiting) {
      if (this.#startsInTurn === startsPerTurn) return
      if (this.#startsInTurn === 0) this.#scheduleTurn()
      this.#startsInTurn++
      endWait()
    }
  }

  #scheduleTurn(): void {
    const beginTurn = (): void => {
      this.#startsInTurn = 0
      this.#admit()
    }
    if (this.#environment.soon === undefined) this.#environment.setTimer(0, beginTurn)
    else this.#environment.soon(beginTurn)
  }
}
