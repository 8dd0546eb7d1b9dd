// How long the leader's entries take from being proposed until a majority has them on disk.
import { Latency } from '../host/latency.ts'
import type { Index } from '../../base/ids.ts'

export class CommitLatency {
  readonly latency = new Latency()
  /** Entries that are not committed, oldest first. */
  readonly #underWay: { readonly index: Index; readonly at: number }[] = []

  proposed(index: Index, now: number): void {
    this.#underWay.push({ index, at: now })
  }

  /** Everything up to `index` is committed. */
  committed(index: Index, now: number): void {
    while ((this.#underWay[0]?.index ?? Infinity) <= index)
      this.latency.observe(now - (this.#underWay.shift()?.at ?? now))
  }

  /** To be called when this node no longer leads: others decide what becomes of its entries. */
  ended(): void {
    this.#underWay.length = 0
  }
}
