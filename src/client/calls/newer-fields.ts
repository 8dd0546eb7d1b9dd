import { elapsedMs } from '../shared/clock.ts'
import type { Clock, Instant } from '../shared/clock.ts'
import { HoldfastError } from '../shared/errors.ts'

/** Request fields that older clusters reject. */
export type GatedField = 'pollMs' | 'minHoldMs' | 'supportsRevoke'

const retryFieldAfterMs = 600_000

/** Tracks which fields the cluster has rejected. Each is tried again later, because the cluster may be upgraded. */
export class GatedFields {
  readonly #clock: Clock
  readonly #rejectedAt = new Map<string, Instant>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isSupported(field: GatedField): boolean {
    const from = this.#rejectedAt.get(field)
    return from === undefined || elapsedMs({ from, to: this.#clock.now() }) > retryFieldAfterMs
  }

  /**
   * Returns the sent field that the error rejects, or null. That field is omitted from requests for the next ten
   * minutes.
   */
  noteRejection(error: HoldfastError, sent: readonly GatedField[]): GatedField | null {
    if (error.code !== 'invalid_request') return null
    const refused = sent.find((field) => field === error.details.field) ?? null
    if (refused !== null) this.#rejectedAt.set(refused, this.#clock.now())
    return refused
  }
}
