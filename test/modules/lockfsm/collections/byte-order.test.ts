import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import { isNameBefore, orderedName } from '../../../../src/lockfsm/collections/byte-order.ts'

const isBefore = (a: string, b: string): boolean => isNameBefore(orderedName(a), orderedName(b))
const isBeforeInBytes = (a: string, b: string): boolean => Buffer.compare(Buffer.from(a), Buffer.from(b)) < 0

t.test('names are compared by their UTF-8 bytes', async (t) => {
  // Code units around the values where UTF-16 order and UTF-8 order differ.
  const units = [
    'a',
    'b',
    '\u007f',
    '\u0080',
    '\u07ff',
    '\u0800',
    '\ud7ff',
    '\ue000',
    '\uffff',
    '\u{10000}',
    '\u{10ffff}',
  ]
  const names = fc.array(fc.constantFrom(...units), { maxLength: 5 }).map((list) => list.join(''))
  await fc.assert(
    fc.property(names, names, (a, b) => {
      if (isBefore(a, b) !== isBeforeInBytes(a, b)) throw new Error(`${JSON.stringify([a, b])} are not in byte order`)
    }),
    { numRuns: 5_000 },
  )
  t.pass()
})

t.test('a code point outside the basic plane sorts after every single code unit', async (t) => {
  t.same(['\uffee', '\u{1f512}'].sort(), ['\u{1f512}', '\uffee'], "in JavaScript's own order it does not")
  t.ok(isBefore('\uffee', '\u{1f512}'))
  t.notOk(isBefore('\u{1f512}', '\uffee'))
})

t.test('a name sorts before longer names that start with it, and not before itself', async (t) => {
  for (const name of ['', 'jobs', '\u{1f512}']) {
    t.notOk(isBefore(name, name))
    t.ok(isBefore(name, `${name}/`))
    t.notOk(isBefore(`${name}/`, name))
  }
})
