// Fields of requests that only a cluster of a later version takes. The client sends them. If a node refuses one, it
// does without for a while: the cluster may be upgraded while the client runs.
import { elapsedMs } from '../shared/clock.ts'
import type { Clock, Instant } from '../shared/clock.ts'
import type { HoldfastError } from '../shared/errors.ts'

export type NewerField = 'pollMs' | 'minHoldMs' | 'supportsRevoke'

const offerAgainMs = 600_000

export class NewerFields {
  readonly #clock: Clock
  readonly #refusedAt = new Map<string, Instant>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isTaken(field: NewerField): boolean {
    const from = this.#refusedAt.get(field)
    return from === undefined || elapsedMs({ from, to: this.#clock.now() }) > offerAgainMs
  }

  /** Which of these fields the node refused; null if none. It is left out from now on. */
  refusedIn(error: HoldfastError, sent: readonly NewerField[]): NewerField | null {
    if (error.code !== 'invalid_request') return null
    const refused = sent.find((field) => field === error.details.field) ?? null
    if (refused !== null) this.#refusedAt.set(refused, this.#clock.now())
    return refused
  }
}
