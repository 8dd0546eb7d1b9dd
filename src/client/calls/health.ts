import { elapsedMs } from '../shared/clock.ts'
import type { Clock, Instant } from '../shared/clock.ts'
import type { Trouble } from '../shared/types.ts'

const reportAfterMs = 3000

/**
 * Reports to `onTrouble` that no endpoint is responding, long before any call times out. It needs no timer, because it
 * sees every attempt and a failing call makes one every few seconds.
 */
export class Health {
  readonly #clock: Clock
  readonly #tell: (trouble: Trouble) => void
  #failingSince: Instant | null = null
  #wasTold = false

  constructor(clock: Clock, tell: (trouble: Trouble) => void) {
    this.#clock = clock
    this.#tell = tell
  }

  /** Records that a node served a request. */
  good(): void {
    this.#failingSince = null
    if (!this.#wasTold) return
    this.#wasTold = false
    this.#tell({ kind: 'recovered', message: 'the cluster answers again' })
  }

  /** Records a failed attempt. `why` names the endpoint and the failure. */
  bad(why: string): void {
    const now = this.#clock.now()
    this.#failingSince ??= now
    if (this.#wasTold || elapsedMs({ from: this.#failingSince, to: now }) < reportAfterMs) return
    this.#wasTold = true
    this.#tell({ kind: 'unreachable', message: `no node of the cluster could be used for ${reportAfterMs} ms: ${why}` })
  }
}
