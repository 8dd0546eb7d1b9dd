// The connections that carry notice streams, by identity. connections.ts decides when one of them has to go.
import type { PoolUsage } from '../../base/quota.ts'
import type { ClientSocket } from '../core/eviction-queue.ts'

/** Each stream costs a write every three seconds, so their number is limited even where connections are plentiful. */
export const noticeStreamsMax = 10_000

/** Ends the stream, and closes its connection. */
export type Shed = () => void

export class NoticeConnections {
  /** How many streams were shed, for metrics. */
  shedCount = 0
  readonly #identities = new Map<ClientSocket, string | null>()
  /** Oldest first. No map is empty. */
  readonly #byIdentity = new Map<string | null, Map<ClientSocket, Shed>>()

  get size(): number {
    return this.#identities.size
  }

  usageOf(identity: string | null): PoolUsage {
    return { own: this.#byIdentity.get(identity)?.size ?? 0, total: this.size, max: noticeStreamsMax }
  }

  add(socket: ClientSocket, identity: string | null, shed: Shed): void {
    this.#identities.set(socket, identity)
    this.#byIdentity.getOrInsertComputed(identity, () => new Map()).set(socket, shed)
  }

  delete(socket: ClientSocket): void {
    const identity = this.#identities.get(socket)
    if (identity === undefined) return
    this.#identities.delete(socket)
    const streams = this.#byIdentity.get(identity)
    streams?.delete(socket)
    if (streams?.size === 0) this.#byIdentity.delete(identity)
  }

  /** Sheds the identity's oldest stream. Returns false if it has none. */
  shedOf(identity: string | null): boolean {
    const [oldest] = this.#byIdentity.get(identity) ?? []
    if (oldest === undefined) return false
    const [socket, shed] = oldest
    this.delete(socket)
    this.shedCount++
    shed()
    return true
  }

  /** Sheds a stream of the identity that has the most, if there is any. */
  shedOfLargest(): void {
    let largest: string | null = null
    let largestSize = 0
    for (const [identity, { size }] of this.#byIdentity) {
      if (size <= largestSize) continue
      largest = identity
      largestSize = size
    }
    this.shedOf(largest)
  }
}
