import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import { Fifo } from '../../../../src/lockfsm/collections/fifo.ts'

t.test('behaves like an array under random pushes and removals', async (t) => {
  const step = fc.tuple(fc.constantFrom('push', 'push', 'push', 'shift', 'remove', 'sort'), fc.nat(50))
  const isEven = ({ number }: { number: number }): boolean => number % 2 === 0
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const fifo = new Fifo<{ number: number }>()
      const array = new Array<{ number: number }>()
      for (const [what, number] of steps) {
        if (what === 'sort') for (const list of [fifo, array]) list.sort((a, b) => a.number - b.number)
        else if (what === 'push' || array.length === 0) for (const list of [fifo, array]) list.push({ number })
        else {
          const place = what === 'shift' ? 0 : number % array.length
          fifo.remove(place)
          array.splice(place, 1)
        }
        const [ours, theirs] = [fifo, array].map((list) => [
          [...list],
          list.length,
          list.at(number - 25),
          list.findLast(isEven),
        ])
        deepStrictEqual([ours, fifo.first(3)], [theirs, array.slice(0, 3)])
      }
    }),
  )
  t.pass()
})
