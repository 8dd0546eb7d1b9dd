/** The active network partitions. Each cuts one set of parties off from all the others until it heals. */
export class Partitions<Party> {
  readonly #sides = new Set<ReadonlySet<Party>>()

  get isEmpty(): boolean {
    return this.#sides.size === 0
  }

  isCut(a: Party, b: Party): boolean {
    return [...this.#sides].some((side) => side.has(a) !== side.has(b))
  }

  /** Cuts `members` off from all other parties. Returns a function that heals the partition. */
  cut(members: Iterable<Party>): () => void {
    const side = new Set(members)
    this.#sides.add(side)
    return () => void this.#sides.delete(side)
  }

  healAll(): void {
    this.#sides.clear()
  }
}
