// Memoizes a function of two integers in a flat, open-addressing hash table. These lookups dominate the exploration
// time.

export class PairCache {
  readonly #compute: (a: number, b: number) => number
  #count = 0
  #table = new Int32Array(3 * 1024).fill(free)

  constructor(compute: (a: number, b: number) => number) {
    this.#compute = compute
  }

  of(a: number, b: number): number {
    const at = placeOf(this.#table, a, b)
    const known = this.#table[at + 2] ?? free
    if (known !== free) return known
    // Computing the result may have grown the table.
    const result = this.#compute(a, b)
    if (6 * ++this.#count > this.#table.length) this.#grow()
    put(this.#table, a, b, result)
    return result
  }

  #grow(): void {
    const before = this.#table
    this.#table = new Int32Array(2 * before.length).fill(free)
    for (let at = 0; at < before.length; at += 3) {
      const [a = 0, b = 0, result = free] = before.subarray(at, at + 3)
      if (result !== free) put(this.#table, a, b, result)
    }
  }
}

/** Marks an empty slot. */
const free = -1

function put(table: Int32Array, a: number, b: number, result: number): void {
  table.set([a, b, result], placeOf(table, a, b))
}

function placeOf(table: Int32Array, a: number, b: number): number {
  const mask = table.length / 3 - 1
  let hash = Math.imul(a ^ (a >>> 15), 0x85ebca6b) ^ Math.imul(b, 0xc2b2ae35)
  hash ^= hash >>> 15
  for (let place = hash & mask; ; place = (place + 1) & mask) {
    const at = 3 * place
    if ((table[at] === a && table[at + 1] === b) || table[at + 2] === free) return at
  }
}
