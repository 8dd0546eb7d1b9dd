import { fc } from '../../../support/fast-check.ts'
import t from 'tap'
import { cancel, Deadlines } from '../../../../src/node/host/deadlines.ts'
import type { Deadline } from '../../../../src/node/host/deadlines.ts'

t.test('an item becomes due when its time has passed, at most 50 ms later', async (t) => {
  const deadlines = new Deadlines<string>()
  deadlines.add('a', 101)
  t.same(deadlines.takeDue(100), [])
  t.same(deadlines.takeDue(151), ['a'])
  t.same(deadlines.takeDue(10_000), [], 'it becomes due only once')
})

t.test('an item is never due before its time, even within the same 50 ms', async (t) => {
  const deadlines = new Deadlines<string>()
  deadlines.add('a', 140)
  t.same(deadlines.takeDue(120), [])
  t.same(deadlines.takeDue(149), [])
  t.same(deadlines.takeDue(150), ['a'])
})

t.test('a canceled deadline never becomes due, and releases its item', async (t) => {
  const deadlines = new Deadlines<string>()
  const a = deadlines.add('a', 100)
  const b = deadlines.add('b', 100)
  cancel(a)
  t.equal(a.item, null)
  t.same(deadlines.takeDue(1000), ['b'])
  cancel(b)
  t.equal(b.item, null)
})

t.test('earlier deadlines become due first', async (t) => {
  const deadlines = new Deadlines<string>()
  deadlines.add('late', 900)
  deadlines.add('early', 100)
  deadlines.add('early too', 100)
  t.same(deadlines.takeDue(1000), ['early', 'early too', 'late'])
})

t.test('takeAll returns all items that are left', async (t) => {
  const deadlines = new Deadlines<string>()
  deadlines.add('a', 100)
  deadlines.add('b', 10_000)
  t.same(deadlines.takeAll(), ['a', 'b'])
  t.same(deadlines.takeDue(20_000), [])
})

t.test('every item becomes due once, never early and at most 50 ms late, whatever is added and canceled', async (t) => {
  const step = fc.record({
    passMs: fc.nat(200),
    addInMs: fc.option(fc.nat(500), { nil: null }),
    cancels: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const deadlines = new Deadlines<number>()
      const waiting = new Map<number, { at: number; deadline: Deadline<number> }>()
      let now = 0
      for (const [item, { passMs, addInMs, cancels }] of steps.entries()) {
        now += passMs
        for (const due of deadlines.takeDue(now)) {
          const at = waiting.get(due)?.at
          if (at === undefined || at > now) throw new Error(`${due} was returned at ${now}, but is due at ${at}`)
          waiting.delete(due)
        }
        for (const [left, { at }] of waiting)
          if (at + 50 <= now) throw new Error(`${left} was due at ${at}, and it is ${now}`)
        if (addInMs !== null) {
          const at = now + 1 + addInMs
          waiting.set(item, { at, deadline: deadlines.add(item, at) })
        }
        const [first] = waiting
        if (cancels && first !== undefined) {
          const [left, { deadline }] = first
          cancel(deadline)
          waiting.delete(left)
        }
      }
    }),
  )
  t.pass()
})
