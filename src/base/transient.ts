// A map and a set for things that come and go by the thousand, such as calls under way. V8 copies the entries of a Map
// into a new table again and again. If the Map is old, so are all these tables, and until the next full collection they
// keep alive whatever was in them. These collections move to a new Map before theirs gets old.

/** Copying costs at most one entry for each that was deleted. */
const deletionsMin = 256

export class TransientMap<Key, Value> {
  #entries = new Map<Key, Value>()
  #deletions = 0

  get size(): number {
    return this.#entries.size
  }

  has(key: Key): boolean {
    return this.#entries.has(key)
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key)
  }

  set(key: Key, value: Value): void {
    this.#entries.set(key, value)
  }

  delete(key: Key): void {
    if (!this.#entries.delete(key) || ++this.#deletions < Math.max(deletionsMin, this.#entries.size)) return
    this.#entries = new Map(this.#entries)
    this.#deletions = 0
  }

  /** Those that are there now, in the order of insertion, unless they are deleted before their turn. */
  *[Symbol.iterator](): Generator<[Key, Value]> {
    for (const entry of [...this.#entries]) if (this.#entries.has(entry[0])) yield entry
  }

  *keys(): Generator<Key> {
    for (const [key] of this) yield key
  }

  *values(): Generator<Value> {
    for (const [, value] of this) yield value
  }
}

export class TransientSet<Item> {
  readonly #items = new TransientMap<Item, true>()

  get size(): number {
    return this.#items.size
  }

  add(item: Item): void {
    this.#items.set(item, true)
  }

  delete(item: Item): void {
    this.#items.delete(item)
  }

  [Symbol.iterator](): Generator<Item> {
    return this.#items.keys()
  }
}
