import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { TransientMap, TransientSet } from '../../../src/base/transient.ts'

t.test('a TransientMap has the same entries in the same order as a Map, however often it is copied', async (t) => {
  const steps = await fc.sample(fc.tuple(fc.boolean(), fc.nat(40)), { numRuns: 10_000 })
  const transient = new TransientMap()
  const model = new Map()
  const differing = steps.findIndex(([isSet, key], step) => {
    for (const map of [transient, model]) {
      if (isSet) map.set(key, step)
      else map.delete(key)
    }
    return (
      transient.size !== model.size ||
      transient.get(key) !== model.get(key) ||
      [...transient].join() !== [...model].join()
    )
  })
  t.equal(differing, -1)
})

t.test('iteration skips items deleted meanwhile, even if the set is copied during it', async (t) => {
  const numbers = Array.from({ length: 2000 }, (_, number) => number)
  const set = new TransientSet<number>()
  for (const number of numbers) set.add(number)
  const seen = []
  for (const number of set) {
    seen.push(number)
    set.delete(number)
    set.delete(number + 1)
  }
  t.same(
    seen,
    numbers.filter((number) => number % 2 === 0),
  )
  t.equal(set.size, 0)
})
