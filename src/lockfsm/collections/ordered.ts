// An ordered set: a list of sorted chunks. Adding or deleting costs a binary search and a move within one chunk, and
// iteration can start anywhere. Unlike a Map, it never rehashes all its items at once, and its first item is found in
// constant time however many were deleted before it.
import { assert } from '../../base/assert.ts'

export interface Ordered<Item> {
  /** Must be a total order, and must not change for an item that is in the set. */
  readonly isBefore: (a: Item, b: Item) => boolean
  /** The chunks, and the items in them, ascend; no chunk is empty. */
  chunks: Item[][]
  size: number
}

const chunkSizeMax = 512

export function createOrdered<Item>(isBefore: (a: Item, b: Item) => boolean): Ordered<Item> {
  return { isBefore, chunks: [], size: 0 }
}

/** Does nothing if the set has the item already. */
export function addOrdered<Item>(ordered: Ordered<Item>, item: Item): void {
  const { chunks } = ordered
  if (ordered.size === 0) {
    // Most sets stay this small, and a literal has no spare capacity.
    ordered.chunks = [[item]]
    ordered.size = 1
    return
  }
  const isBefore = (other: Item): boolean => ordered.isBefore(other, item)
  const chunkIndex = Math.min(chunkWith(chunks, isBefore), chunks.length - 1)
  const chunk = chunkAt(chunks, chunkIndex)
  const place = placeIn(chunk, isBefore)
  if (place === chunk.length) chunk.push(item)
  else if (chunk[place] === item) return
  else chunk.splice(place, 0, item)
  ordered.size += 1
  if (chunk.length > chunkSizeMax) chunks.splice(chunkIndex + 1, 0, chunk.splice(chunkSizeMax >> 1))
}

/** Returns whether the set had the item. */
export function deleteOrdered<Item>(ordered: Ordered<Item>, item: Item): boolean {
  if (ordered.size === 0) return false
  const { chunks } = ordered
  const isBefore = (other: Item): boolean => ordered.isBefore(other, item)
  const chunkIndex = chunkWith(chunks, isBefore)
  const chunk = chunks[chunkIndex] ?? []
  const place = placeIn(chunk, isBefore)
  if (chunk[place] !== item) return false
  chunk.splice(place, 1)
  ordered.size -= 1
  if (chunk.length === 0) chunks.splice(chunkIndex, 1)
  else {
    joinWithNext(chunks, chunkIndex)
    joinWithNext(chunks, chunkIndex - 1)
  }
  return true
}

const nothing = (): boolean => false

/** The first item for which `isBefore` is false. It must be true only for a prefix of the order. */
export function firstOrdered<Item>(
  { chunks }: Ordered<Item>,
  isBefore: (item: Item) => boolean = nothing,
): Item | null {
  const chunk = chunks[chunkWith(chunks, isBefore)]
  return chunk?.[placeIn(chunk, isBefore)] ?? null
}

/** That item and all after it. The set must not change during the iteration. */
export function* orderedFrom<Item>(
  { chunks }: Ordered<Item>,
  isBefore: (item: Item) => boolean = nothing,
): Generator<Item> {
  const first = chunkWith(chunks, isBefore)
  for (let index = first; index < chunks.length; index += 1) {
    const chunk = chunkAt(chunks, index)
    for (let place = index === first ? placeIn(chunk, isBefore) : 0; place < chunk.length; place += 1)
      yield itemAt(chunk, place)
  }
}

/** Joins small neighbors, so that the number of chunks shrinks with the number of items. */
function joinWithNext<Item>(chunks: Item[][], chunkIndex: number): void {
  const chunk = chunks[chunkIndex]
  const next = chunks[chunkIndex + 1]
  if (chunk === undefined || next === undefined || chunk.length + next.length > chunkSizeMax >> 2) return
  chunk.push(...next)
  chunks.splice(chunkIndex + 1, 1)
}

/** Index of the first chunk whose last item is not before; the number of chunks if there is none. */
function chunkWith<Item>(chunks: readonly Item[][], isBefore: (item: Item) => boolean): number {
  let low = 0
  let high = chunks.length
  while (low < high) {
    const middle = (low + high) >> 1
    const chunk = chunkAt(chunks, middle)
    if (isBefore(itemAt(chunk, chunk.length - 1))) low = middle + 1
    else high = middle
  }
  return low
}

/** Index of the first item in an ascending list that is not before; the list's length if there is none. */
function placeIn<Item>(list: readonly Item[], isBefore: (item: Item) => boolean): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (isBefore(itemAt(list, middle))) low = middle + 1
    else high = middle
  }
  return low
}

function chunkAt<Item>(chunks: readonly Item[][], index: number): Item[] {
  const chunk = chunks[index]
  assert(chunk !== undefined, 'the chunk exists')
  return chunk
}

function itemAt<Item>(chunk: readonly Item[], place: number): Item {
  const item = chunk[place]
  assert(item !== undefined, 'the place lies inside the chunk')
  return item
}
