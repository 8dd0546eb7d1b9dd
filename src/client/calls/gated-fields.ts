// Tracks the request fields that an older cluster has rejected. Such a field is omitted for a few seconds and then tried
// again, so that a running client uses a new feature soon after the upgrade has been finalized.
import { elapsedMs } from '../shared/clock.ts'
import type { Clock, Instant } from '../shared/clock.ts'
import { isHoldfastError } from '../shared/errors.ts'

export type GatedField = 'pollMs' | 'minHoldMs' | 'supportsRevoke' | 'confirm' | 'retryMs' | 'limit'

const omitMs = 3000

export class GatedFields {
  readonly #clock: Clock
  readonly #rejectedAt = new Map<GatedField, Instant>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isSupported(field: GatedField): boolean {
    const from = this.#rejectedAt.get(field)
    return from === undefined || elapsedMs({ from, to: this.#clock.now() }) > omitMs
  }

  /** Returns the sent field that the error rejects, or null. */
  noteRejection(error: unknown, sent: readonly GatedField[]): GatedField | null {
    if (!isHoldfastError(error) || error.code !== 'invalid_request') return null
    const rejected = sent.find((field) => field === error.details.field) ?? null
    if (rejected !== null) this.#rejectedAt.set(rejected, this.#clock.now())
    return rejected
  }

  /** Sends a request with the field if the cluster supports it, and otherwise without. */
  async send<Result>(field: GatedField, send: (isSupported: boolean) => Promise<Result>): Promise<Result> {
    try {
      if (this.isSupported(field)) return await send(true)
    } catch (error) {
      if (this.noteRejection(error, [field]) === null) throw error
    }
    return send(false)
  }
}
