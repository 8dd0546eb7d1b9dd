// An indexed binary min-heap of deadlines, ordered by (time, sequence). Every item stores its heap position, so
// rescheduling or removing it costs O(log n) and leaves no stale entry. Sequence numbers are unique, so the order is
// total and independent of insertion order: a heap rebuilt from records behaves like the original.
import { assert } from '../../base/assert.ts'
import type { ClusterTime, Sequence } from '../../base/ids.ts'

export interface HeapItem {
  readonly sequence: Sequence
  /** The item's index in the heap, maintained by the heap. Null while the item is not scheduled. */
  heapPosition: number | null
}

/** Times are in a parallel array, so comparisons follow no pointer and unscheduled items need no time field. */
export interface DeadlineHeap<Item extends HeapItem> {
  readonly times: ClusterTime[]
  readonly items: Item[]
}

export function createDeadlineHeap<Item extends HeapItem>(): DeadlineHeap<Item> {
  return { times: [], items: [] }
}

/** Inserts `item`, or moves it to its new time. */
export function schedule<Item extends HeapItem>(heap: DeadlineHeap<Item>, item: Item, at: ClusterTime): void {
  if (item.heapPosition === null) {
    item.heapPosition = heap.items.length
    heap.items.push(item)
    heap.times.push(at)
    siftUp(heap, item.heapPosition)
    return
  }
  const before = entryAt(heap.times, item.heapPosition)
  if (at === before) return
  heap.times[item.heapPosition] = at
  if (at < before) siftUp(heap, item.heapPosition)
  else siftDown(heap, item.heapPosition)
}

/** Removes `item`, if it is in the heap. */
export function unschedule<Item extends HeapItem>(heap: DeadlineHeap<Item>, item: Item): void {
  const position = item.heapPosition
  if (position === null) return
  const last = heap.items.length - 1
  if (position !== last) swap(heap, position, last)
  heap.items.pop()
  heap.times.pop()
  item.heapPosition = null
  if (position === last) return
  siftUp(heap, position)
  siftDown(heap, position)
}

/** Returns the earliest item that is due at or before `time`, without removing it. */
export function firstDue<Item extends HeapItem>(heap: DeadlineHeap<Item>, time: ClusterTime): Item | null {
  const earliest = heap.times[0]
  const item = heap.items[0]
  return earliest === undefined || item === undefined || earliest > time ? null : item
}

function siftUp<Item extends HeapItem>(heap: DeadlineHeap<Item>, from: number): void {
  let position = from
  while (position > 0) {
    const parent = (position - 1) >> 1
    if (!isBefore(heap, position, parent)) return
    swap(heap, position, parent)
    position = parent
  }
}

function siftDown<Item extends HeapItem>(heap: DeadlineHeap<Item>, from: number): void {
  const size = heap.items.length
  let position = from
  for (;;) {
    let child = 2 * position + 1
    if (child >= size) return
    if (child + 1 < size && isBefore(heap, child + 1, child)) child += 1
    if (!isBefore(heap, child, position)) return
    swap(heap, child, position)
    position = child
  }
}

function isBefore<Item extends HeapItem>(heap: DeadlineHeap<Item>, a: number, b: number): boolean {
  const timeOfA = entryAt(heap.times, a)
  const timeOfB = entryAt(heap.times, b)
  if (timeOfA !== timeOfB) return timeOfA < timeOfB
  return entryAt(heap.items, a).sequence < entryAt(heap.items, b).sequence
}

function swap<Item extends HeapItem>(heap: DeadlineHeap<Item>, a: number, b: number): void {
  const itemOfA = entryAt(heap.items, a)
  const itemOfB = entryAt(heap.items, b)
  const timeOfA = entryAt(heap.times, a)
  heap.items[a] = itemOfB
  heap.items[b] = itemOfA
  heap.times[a] = entryAt(heap.times, b)
  heap.times[b] = timeOfA
  itemOfB.heapPosition = a
  itemOfA.heapPosition = b
}

function entryAt<T>(list: readonly T[], index: number): T {
  const entry = list[index]
  assert(entry !== undefined, 'a heap position lies inside the heap')
  return entry
}
