// An ordered set, stored as a list of sorted chunks, and a lazily sorted variant. Adding or deleting costs a binary
// search and a move within one chunk, and iteration can start anywhere. Unlike a Map, it never rehashes all items at
// once, and it finds its first item in constant time however many were deleted.
import { assert } from '../../base/assert.ts'

export interface OrderedSet<Item> {
  /** Must be a total order, and must not change for an item that is in the set. */
  readonly isBefore: (a: Item, b: Item) => boolean
  /** Non-empty chunks in ascending order, each sorted. */
  chunks: Item[][]
  size: number
}

const chunkSizeMax = 512

export function createOrderedSet<Item>(isBefore: (a: Item, b: Item) => boolean): OrderedSet<Item> {
  return { isBefore, chunks: [], size: 0 }
}

/** Does nothing if the set has the item already. */
export function addOrdered<Item>(ordered: OrderedSet<Item>, item: Item): void {
  const { chunks } = ordered
  if (ordered.size === 0) {
    // Most sets have one item, and an array literal allocates no spare capacity.
    ordered.chunks = [[item]]
    ordered.size = 1
    return
  }
  const isBefore = (other: Item): boolean => ordered.isBefore(other, item)
  const lastChunk = chunkAt(chunks, chunks.length - 1)
  // Tokens and numbered names mostly arrive in order. Skipping their search saves 3 % of a restart.
  const isLast = isBefore(itemAt(lastChunk, lastChunk.length - 1))
  const chunkIndex = isLast ? chunks.length - 1 : findChunk(chunks, isBefore)
  const chunk = chunkAt(chunks, chunkIndex)
  const offset = isLast ? chunk.length : lowerBound(chunk, isBefore)
  if (offset === chunk.length) chunk.push(item)
  else if (chunk[offset] === item) return
  else chunk.splice(offset, 0, item)
  ordered.size += 1
  if (chunk.length > chunkSizeMax) chunks.splice(chunkIndex + 1, 0, chunk.splice(chunkSizeMax >> 1))
}

/** Returns whether the set had the item. */
export function deleteOrdered<Item>(ordered: OrderedSet<Item>, item: Item): boolean {
  if (ordered.size === 0) return false
  const { chunks } = ordered
  const isBefore = (other: Item): boolean => ordered.isBefore(other, item)
  // An evicted job run is the first item of several sets, whose searches would be a large part of its cost.
  const isFirst = chunks[0]?.[0] === item
  const chunkIndex = isFirst ? 0 : findChunk(chunks, isBefore)
  const chunk = chunks[chunkIndex] ?? []
  const offset = isFirst ? 0 : lowerBound(chunk, isBefore)
  if (chunk[offset] !== item) return false
  chunk.splice(offset, 1)
  ordered.size -= 1
  if (chunk.length === 0) chunks.splice(chunkIndex, 1)
  else {
    joinWithNext(chunks, chunkIndex)
    joinWithNext(chunks, chunkIndex - 1)
  }
  return true
}

/** Returns the first item without a search. */
export function firstItem<Item>({ chunks }: OrderedSet<Item>): Item | null {
  return chunks[0]?.[0] ?? null
}

/** Returns the last item without a search. */
export function lastItem<Item>({ chunks }: OrderedSet<Item>): Item | null {
  return chunks.at(-1)?.at(-1) ?? null
}

const alwaysFalse = (): boolean => false
const alwaysTrue = (): boolean => true

/** Returns the first item for which `isBefore` is false. `isBefore` must be true only for a prefix of the order. */
export function firstOrdered<Item>(
  { chunks }: OrderedSet<Item>,
  isBefore: (item: Item) => boolean = alwaysFalse,
): Item | null {
  const chunk = chunks[findChunk(chunks, isBefore)]
  return chunk?.[lowerBound(chunk, isBefore)] ?? null
}

/** Iterates from the first item for which `isBefore` is false. The set must not change during the iteration. */
export function* orderedFrom<Item>(
  { chunks }: OrderedSet<Item>,
  isBefore: (item: Item) => boolean = alwaysFalse,
): Generator<Item> {
  const first = findChunk(chunks, isBefore)
  for (let index = first; index < chunks.length; index += 1) {
    const chunk = chunkAt(chunks, index)
    for (let offset = index === first ? lowerBound(chunk, isBefore) : 0; offset < chunk.length; offset += 1)
      yield itemAt(chunk, offset)
  }
}

/** Like `orderedFrom`, but yields whole chunks, which is faster for a long scan. */
export function* chunksFrom<Item>(
  { chunks }: OrderedSet<Item>,
  isBefore: (item: Item) => boolean,
): Generator<readonly Item[]> {
  const first = findChunk(chunks, isBefore)
  for (let index = first; index < chunks.length; index += 1) {
    const chunk = chunkAt(chunks, index)
    const offset = index === first ? lowerBound(chunk, isBefore) : 0
    yield offset === 0 ? chunk : chunk.slice(offset)
  }
}

/** Returns up to `count` items, last first, of those for which `isBefore` is true. That must be a prefix of the order. */
export function lastOrdered<Item>(
  { chunks }: OrderedSet<Item>,
  count: number,
  isBefore: (item: Item) => boolean = alwaysTrue,
): readonly Item[] {
  const items: Item[] = []
  const last = Math.min(findChunk(chunks, isBefore), chunks.length - 1)
  for (let index = last; index >= 0 && items.length < count; index -= 1) {
    const chunk = chunkAt(chunks, index)
    for (let offset = lowerBound(chunk, isBefore) - 1; offset >= 0 && items.length < count; offset -= 1)
      items.push(itemAt(chunk, offset))
  }
  return items
}

/** Merges two small adjacent chunks, so that the number of chunks shrinks with the number of items. */
function joinWithNext<Item>(chunks: Item[][], chunkIndex: number): void {
  const chunk = chunks[chunkIndex]
  const next = chunks[chunkIndex + 1]
  if (chunk === undefined || next === undefined || chunk.length + next.length > chunkSizeMax >> 2) return
  chunk.push(...next)
  chunks.splice(chunkIndex + 1, 1)
}

/** Binary search for the first chunk whose last item fails `isBefore`. Returns `chunks.length` if there is none. */
function findChunk<Item>(chunks: readonly Item[][], isBefore: (item: Item) => boolean): number {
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

/** Binary search for the first item that fails `isBefore`. Returns `list.length` if there is none. */
export function lowerBound<Item>(list: readonly Item[], isBefore: (item: Item) => boolean): number {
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

function itemAt<Item>(chunk: readonly Item[], offset: number): Item {
  const item = chunk[offset]
  assert(item !== undefined, 'the index lies inside the chunk')
  return item
}

/**
 * An ordered set for listings that buffers new items and sorts them on demand. Most locks are deleted before a client
 * lists them, and for those this costs a fifth as much as sorting at once.
 */
export interface LazySortedSet<Item> extends OrderedSet<Item> {
  /** New items that are not in a chunk yet. They do not count toward `size`. */
  unsorted: Set<Item>
}

const unsortedMax = 1_024

export function createLazySortedSet<Item>(isBefore: (a: Item, b: Item) => boolean): LazySortedSet<Item> {
  return { isBefore, chunks: [], size: 0, unsorted: new Set() }
}

export function insertSorted<Item>(sorted: LazySortedSet<Item>, item: Item): void {
  sorted.unsorted.add(item)
  if (sorted.unsorted.size > unsortedMax) sortPending(sorted)
}

export function removeSorted<Item>(sorted: LazySortedSet<Item>, item: Item): void {
  assert(sorted.unsorted.delete(item) || deleteOrdered(sorted, item), 'only what was inserted is removed')
}

/** Iterates in order from the first item for which `isBefore` is false. It must be true only for a prefix. */
export function sortedFrom<Item>(sorted: LazySortedSet<Item>, isBefore: (item: Item) => boolean): Generator<Item> {
  sortPending(sorted)
  return orderedFrom(sorted, isBefore)
}

function sortPending<Item>(sorted: LazySortedSet<Item>): void {
  for (const item of sorted.unsorted) addOrdered(sorted, item)
  // A cleared Set would grow again in V8's old generation, and leave 130 bytes of garbage there for each item.
  sorted.unsorted = new Set()
}
