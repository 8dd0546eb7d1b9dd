import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import { ShardedMap } from '../../../../src/lockfsm/collections/sharded-map.ts'

t.test('behaves like a Map under random sets and deletes', async (t) => {
  const key = fc.oneof(fc.constantFrom('', 'a', 'b', '__proto__'), fc.string({ maxLength: 3 }))
  await fc.assert(
    fc.property(fc.array(fc.record({ key, value: fc.option(fc.nat()) }), { maxLength: 300, size: 'max' }), (steps) => {
      const sharded = new ShardedMap<string, number>()
      const plain = new Map<string, number>()
      for (const { key, value } of steps) {
        if (value === null) {
          if (sharded.delete(key) !== plain.delete(key)) throw new Error('deleted otherwise')
        } else {
          sharded.set(key, value)
          plain.set(key, value)
        }
        if (sharded.size !== plain.size || sharded.get(key) !== plain.get(key)) throw new Error('differs')
        if (sharded.has(key) !== plain.has(key)) throw new Error('differs in what it has')
      }
      const entries = new Map(sharded)
      if (entries.size !== plain.size || [...plain].some(([key, value]) => entries.get(key) !== value)) {
        throw new Error('other entries')
      }
      if (new Set(sharded.keys()).size !== plain.size || [...sharded.values()].length !== plain.size) {
        throw new Error('other keys or values')
      }
    }),
  )
  t.pass()
})
