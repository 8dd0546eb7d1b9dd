import { LatencyBuckets } from '../host/latency.ts'
import type { Index } from '../../base/ids.ts'

/** Measures the time from the leader's proposal of an entry to its commit. */
export class CommitLatency {
  readonly latency = new LatencyBuckets()
  /** Proposed entries that are not yet committed, oldest first. */
  readonly #uncommitted: { readonly index: Index; readonly at: number }[] = []

  proposed(index: Index, now: number): void {
    this.#uncommitted.push({ index, at: now })
  }

  /** Records the latency of all entries up to the new commit index. */
  committed(index: Index, now: number): void {
    while ((this.#uncommitted[0]?.index ?? Infinity) <= index)
      this.latency.observe(now - (this.#uncommitted.shift()?.at ?? now))
  }

  /** Call when this node loses leadership. It can no longer tell when, or whether, its pending entries commit. */
  steppedDown(): void {
    this.#uncommitted.length = 0
  }
}
