// Compares an ordered index with the items that it must list.
import { assert } from '../../../../src/base/assert.ts'
import { orderedFrom } from '../../../../src/lockfsm/collections/ordered-set.ts'
import type { LazySortedSet, OrderedSet } from '../../../../src/lockfsm/collections/ordered-set.ts'

export function checkOrdered<Item>(ordered: OrderedSet<Item>, items: readonly Item[], rule: string): void {
  const listed = [...orderedFrom(ordered)]
  const expected = items.toSorted((a, b) => (ordered.isBefore(a, b) ? -1 : 1))
  const isSame = listed.length === expected.length && listed.every((item, index) => item === expected[index])
  assert(isSame && ordered.size === listed.length, rule)
}

export function checkIndex<Item>(
  index: LazySortedSet<Item>,
  items: Pick<ReadonlyMap<unknown, Item>, 'size' | 'values'>,
): void {
  assert(
    index.chunks.every(({ length }) => length > 0),
    'no chunk is empty',
  )
  const sorted = index.chunks.flat()
  const listed = new Set([...sorted, ...index.unsorted])
  assert(listed.size === sorted.length + index.unsorted.size, 'an index lists a record once')
  assert(
    listed.size === items.size && [...items.values()].every((item) => listed.has(item)),
    'an index lists every record',
  )
  sorted.forEach((item, position) => {
    const before = sorted[position - 1]
    assert(before === undefined || index.isBefore(before, item), 'an index is in order')
  })
}
