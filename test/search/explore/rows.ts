// An insertion-ordered set of integer rows, each with one associated value. It holds the visited states and their
// predecessors. Rows are compared in full, so hash collisions cannot hide a state. They are stored in blocks of typed
// arrays outside the JavaScript heap, so only physical memory limits their number.
import { assert } from '../../../src/base/assert.ts'

export type Row = Int32Array

const blockRows = 2 ** 16

export class Rows {
  readonly width: number
  count = 0
  /** Each row's numbers, followed by its associated value. */
  readonly #blocks: Int32Array[] = []
  /** Open addressing: the position of a row plus 1, or 0. At least half of the slots stay free. */
  #slots = new Int32Array(1024)

  constructor(width: number) {
    this.width = width
  }

  /** Adds a row unless it is present, and returns whether it was new. */
  add(row: Row, value: number): boolean {
    if (this.#slots.length < 2 * this.count + 2) this.#grow()
    const slot = this.#slotOf(row)
    if (this.#slots[slot] !== 0) return false
    const at = this.count % blockRows
    if (at === 0) this.#blocks.push(new Int32Array(blockRows * (this.width + 1)))
    const block = this.#blocks.at(-1)
    assert(block !== undefined, 'there is a block to write to')
    const start = at * (this.width + 1)
    for (let column = 0; column < this.width; column++) block[start + column] = row[column] ?? 0
    block[start + this.width] = value
    this.#slots[slot] = ++this.count
    return true
  }

  /** Returns the row's associated value, or null if the row is absent. */
  get(row: Row): number | null {
    const number = this.#slots[this.#slotOf(row)] ?? 0
    return number === 0 ? null : this.valueAt(number - 1)
  }

  read(place: number, into: Row): void {
    const block = this.#blocks[Math.floor(place / blockRows)]
    assert(block !== undefined && place < this.count, `there are ${this.count} rows, not ${place}`)
    const start = (place % blockRows) * (this.width + 1)
    for (let column = 0; column < this.width; column++) into[column] = block[start + column] ?? 0
  }

  valueAt(place: number): number {
    const block = this.#blocks[Math.floor(place / blockRows)]
    return block?.[(place % blockRows) * (this.width + 1) + this.width] ?? 0
  }

  /** The slot of `row`, or the free slot where it belongs. */
  #slotOf(row: Row): number {
    const mask = this.#slots.length - 1
    let slot = hashOf(row, this.width) & mask
    for (;;) {
      const number = this.#slots[slot] ?? 0
      if (number === 0 || this.#holds(number - 1, row)) return slot
      slot = (slot + 1) & mask
    }
  }

  #holds(place: number, row: Row): boolean {
    const block = this.#blocks[Math.floor(place / blockRows)]
    const start = (place % blockRows) * (this.width + 1)
    for (let column = 0; column < this.width; column++) if (block?.[start + column] !== row[column]) return false
    return true
  }

  #grow(): void {
    this.#slots = new Int32Array(2 * this.#slots.length)
    const mask = this.#slots.length - 1
    const row = new Int32Array(this.width)
    for (let place = 0; place < this.count; place++) {
      this.read(place, row)
      let slot = hashOf(row, this.width) & mask
      while (this.#slots[slot] !== 0) slot = (slot + 1) & mask
      this.#slots[slot] = place + 1
    }
  }
}

/** Multiplies and mixes like MurmurHash3. */
function hashOf(row: Row, width: number): number {
  let hash = 0
  for (let column = 0; column < width; column++) {
    hash = Math.imul(hash ^ (row[column] ?? 0), 0x85ebca6b)
    hash ^= hash >>> 13
  }
  hash = Math.imul(hash, 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
