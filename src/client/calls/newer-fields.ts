import { elapsedMs } from '../shared/clock.ts'
import type { Clock, Instant } from '../shared/clock.ts'
import { HoldfastError } from '../shared/errors.ts'

/** Request fields that older clusters reject. */
export type NewerField = 'pollMs' | 'minHoldMs' | 'supportsRevoke'

const offerAgainMs = 600_000

/** Tracks which fields the cluster has rejected. Each is tried again later, because the cluster may be upgraded. */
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

  /**
   * Returns the sent field that the error rejects, or null. That field is omitted from requests for the next ten
   * minutes.
   */
  refusedIn(error: HoldfastError, sent: readonly NewerField[]): NewerField | null {
    if (error.code !== 'invalid_request') return null
    const refused = sent.find((field) => field === error.details.field) ?? null
    if (refused !== null) this.#refusedAt.set(refused, this.#clock.now())
    return refused
  }
}
