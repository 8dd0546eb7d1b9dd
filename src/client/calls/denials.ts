// Decides when a denial ends a call. A node with an old access file denies a key or a permission that the others
// accept, so the call first asks other endpoints. It stops once most endpoints have denied it, and therefore does not
// search for a node that still accepts a revoked key.
import type { HoldfastError } from '../types/errors.ts'

/** The denials of one call since a node last accepted it. */
export class Denials {
  readonly deniers = new Set<string>()
  readonly #unreachable = new Set<string>()
  #turn = 0
  /** The first denial. */
  readonly error: HoldfastError

  constructor(error: HoldfastError) {
    this.error = error
  }

  recordUnreachable(endpoint: string): void {
    this.#unreachable.add(endpoint)
  }

  isFinal(endpoints: readonly string[]): boolean {
    const others = this.#others(endpoints)
    return this.deniers.size > others.length || others.every((endpoint) => this.#unreachable.has(endpoint))
  }

  /** Takes turns among the endpoints that have not denied the call. */
  next(endpoints: readonly string[]): string | undefined {
    const others = this.#others(endpoints)
    return others[this.#turn++ % others.length]
  }

  #others(endpoints: readonly string[]): readonly string[] {
    return endpoints.filter((endpoint) => !this.deniers.has(endpoint))
  }
}
