// A queue with amortized constant-time removal at the front. `Array.shift` moves all remaining items of a large array
// (30 us for 20,000), so this leaves front slots empty and compacts once they make up half of the array.

export class Fifo<Item extends object> implements Iterable<Item> {
  #items: (Item | undefined)[]
  #start = 0

  constructor(items: readonly Item[] = []) {
    this.#items = items.slice()
  }

  get length(): number {
    return this.#items.length - this.#start
  }

  /** Like `Array.at`: 0 is the first item, -1 the last. */
  at(index: number): Item | undefined {
    return this.#items.at(index < 0 ? index : this.#start + index)
  }

  push(item: Item): void {
    this.#items.push(item)
  }

  /** Removes the item at this index, which must exist. */
  remove(index: number): void {
    if (index > 0) this.#items.splice(this.#start + index, 1)
    else this.#items[this.#start++] = undefined
    if (this.#start < this.length) return
    this.#items = this.#items.slice(this.#start)
    this.#start = 0
  }

  /** Returns up to `count` items, from the index `from` on. */
  first(count: number, from = 0): readonly Item[] {
    const start = this.#start + from
    return this.#items.slice(start, start + count).filter((item) => item !== undefined)
  }

  findLast(isWanted: (item: Item) => boolean): Item | undefined {
    return this.#items.findLast((item) => item !== undefined && isWanted(item))
  }

  sort(compare: (a: Item, b: Item) => number): void {
    this.#items = [...this].sort(compare)
    this.#start = 0
  }

  [Symbol.iterator](): Iterator<Item> {
    return this.first(this.length).values()
  }
}
