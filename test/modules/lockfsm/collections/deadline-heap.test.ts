import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import { asClusterTime, asSequence } from '../../../../src/base/ids.ts'
import {
  createDeadlineHeap,
  firstDue,
  schedule,
  unschedule,
} from '../../../../src/lockfsm/collections/deadline-heap.ts'
import type { DeadlineHeap, HeapItem } from '../../../../src/lockfsm/collections/deadline-heap.ts'

const items = (count: number): HeapItem[] =>
  Array.from({ length: count }, (_, index) => ({ sequence: asSequence(index + 1), heapPosition: null }))

function drain(heap: DeadlineHeap<HeapItem>): number[] {
  const order: number[] = []
  for (;;) {
    const next = firstDue(heap, asClusterTime(Number.MAX_SAFE_INTEGER))
    if (next === null) return order
    order.push(next.sequence)
    unschedule(heap, next)
  }
}

t.test('items come out by time, then by sequence, whatever was moved or removed before', async (t) => {
  const step = fc.record({ index: fc.nat(19), time: fc.option(fc.nat(9), { nil: null }) })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const heap = createDeadlineHeap<HeapItem>()
      const all = items(20)
      const expected = new Map<HeapItem, number>()
      for (const { index, time } of steps) {
        const item = all[index]
        if (item === undefined) throw new Error('the index lies inside')
        if (time === null) {
          unschedule(heap, item)
          expected.delete(item)
        } else {
          schedule(heap, item, asClusterTime(time))
          expected.set(item, time)
        }
        heap.items.forEach((entry, position) => {
          if (entry.heapPosition !== position) throw new Error('an item does not know its place')
        })
      }
      const sorted = [...expected]
        .sort(([a, x], [b, y]) => x - y || a.sequence - b.sequence)
        .map(([{ sequence }]) => sequence)
      const drained = drain(heap)
      if (drained.join() !== sorted.join()) throw new Error(`${drained.join()} instead of ${sorted.join()}`)
    }),
  )
  t.pass()
})

t.test('an item is due exactly at its time, not a millisecond before', async (t) => {
  const heap = createDeadlineHeap<HeapItem>()
  const [item] = items(1)
  if (item === undefined) throw new Error('there is one')
  schedule(heap, item, asClusterTime(100))
  t.equal(firstDue(heap, asClusterTime(99)), null)
  t.equal(firstDue(heap, asClusterTime(100)), item)
})

t.test('equally many insertions and removals leave nothing behind', async (t) => {
  const heap = createDeadlineHeap<HeapItem>()
  const [stays, ...others] = items(100)
  if (stays === undefined) throw new Error('there are many')
  schedule(heap, stays, asClusterTime(1))
  for (const item of others) {
    schedule(heap, item, asClusterTime(50))
    unschedule(heap, item)
    t.equal(item.heapPosition, null)
  }
  t.equal(heap.items.length, 1)
  t.equal(heap.times.length, 1)
})
