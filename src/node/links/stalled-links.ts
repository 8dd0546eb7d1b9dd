// Warns of a network path that loses large packets. On such a path, each inbound link completes its handshake and stalls
// at its first large frame, while the peer's small keepalives still arrive on the outbound link. A partition, a pause or a
// restart ends both links, so only the stalls during the life of one outbound link are counted.
import type { NodeId } from '../../base/ids.ts'
import type { Host } from '../host/host.ts'

const stallsBeforeWarning = 3
/** A stalled link is replaced after about 3 s. Stalls that are further apart than this are unrelated. */
const gapMaxMs = 10_000

export class StalledLinks {
  readonly #host: Host
  readonly #peer: NodeId
  #count = 0
  #lastStallAt = -Infinity

  constructor(host: Host, peer: NodeId) {
    this.#host = host
    this.#peer = peer
  }

  /** Call when an inbound link has fallen silent while the outbound link is established. Warns once for each series. */
  record(): void {
    const now = this.#host.now()
    if (now - this.#lastStallAt > gapMaxMs) this.reset()
    this.#lastStallAt = now
    this.#count++
    if (this.#count !== stallsBeforeWarning) return
    const message = `connections from ${this.#peer} keep stalling, possibly because of a wrong MTU`
    const detail = `small packets still arrive. Check whether the path from ${this.#peer} to this node loses large packets`
    this.#host.report({ level: 'warn', message, details: { detail } })
  }

  /** Call when a new outbound link is established. */
  reset(): void {
    this.#count = 0
  }
}
