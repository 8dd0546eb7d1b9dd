import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import { openMailbox } from '../../../src/client/renewal/mailbox.ts'

t.test('messages arrive complete and in order, also those that wrap around the end of the buffer', (t) => {
  const step = fc.oneof(fc.constant('take' as const), fc.string({ maxLength: 30, unit: 'grapheme' }))
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const putting = openMailbox(128)
      const taking = openMailbox(putting.memory)
      const context: string[] = []
      for (const text of steps) {
        if (text === 'take') {
          const expected = context.shift()
          if (taking.take() !== expected) throw new Error(`not ${expected}`)
        } else if (putting.put(text)) context.push(text)
        else if (context.reduce((sum, one) => sum + 4 + Buffer.byteLength(one), 5 + Buffer.byteLength(text)) <= 128)
          throw new Error('there was room')
        if (taking.isEmpty() !== (context.length === 0)) throw new Error('empty?')
      }
    }),
    { numRuns: 500 },
  )
  t.pass()
  t.end()
})

t.test('a message that does not fit is rejected and changes nothing', (t) => {
  const mailbox = openMailbox(32)
  t.notOk(mailbox.put('x'.repeat(28)))
  t.ok(mailbox.put('x'.repeat(20)))
  t.notOk(mailbox.put('12345678'))
  t.equal(mailbox.take(), 'x'.repeat(20))
  t.equal(mailbox.take(), undefined)
  t.ok(mailbox.put('12345678'))
  t.equal(mailbox.take(), '12345678')
  t.end()
})

t.test('a sleeping reader is woken once, and a reader with unread messages does not fall asleep', (t) => {
  const putting = openMailbox(64)
  const taking = openMailbox(putting.memory)
  t.notOk(putting.needsWakeUp(), 'awake')
  t.ok(taking.fallAsleep())
  t.ok(putting.put('a'))
  t.ok(putting.needsWakeUp())
  t.notOk(putting.needsWakeUp(), 'once')
  t.notOk(taking.fallAsleep(), '"a" is unread')
  t.notOk(putting.needsWakeUp(), 'it stayed awake')
  t.equal(taking.take(), 'a')
  t.ok(taking.fallAsleep())
  t.end()
})
