// A list from which mostly the first item leaves. Once an array is large, its `shift` moves all the others: 30 us for
// 20,000 of them. Here the places at the front stay empty until they are half of all, so the cost is constant.

export class Fifo<Item extends object> implements Iterable<Item> {
  #items: (Item | undefined)[]
  #start = 0

  constructor(items: readonly Item[] = []) {
    this.#items = items.slice()
  }

  get length(): number {
    return this.#items.length - this.#start
  }

  /** As of an array: 0 is the first, -1 the last. */
  at(place: number): Item | undefined {
    return this.#items.at(place < 0 ? place : this.#start + place)
  }

  push(item: Item): void {
    this.#items.push(item)
  }

  /** There must be an item at this place, counted from the first. */
  remove(place: number): void {
    if (place > 0) this.#items.splice(this.#start + place, 1)
    else this.#items[this.#start++] = undefined
    if (this.#start < this.length) return
    this.#items = this.#items.slice(this.#start)
    this.#start = 0
  }

  first(count: number): readonly Item[] {
    return this.#items.slice(this.#start, this.#start + count).filter((item) => item !== undefined)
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
