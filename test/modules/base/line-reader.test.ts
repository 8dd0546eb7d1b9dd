import { Buffer } from 'node:buffer'
import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { LineError, LineReader } from '../../../src/base/line-reader.ts'

t.test('lines are the same wherever the stream is cut into chunks', async () => {
  const line = fc
    .string({ unit: 'binary', maxLength: 20 })
    .filter((text) => !text.includes('\n') && !/\p{Cs}/u.test(text))
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 8 }), fc.array(fc.nat(200)), (lines, cuts) => {
      const bytes = Buffer.from(lines.map((text) => `${text}\n`).join(''))
      const at = [0, ...cuts.map((cut) => cut % (bytes.length + 1)).sort((a, b) => a - b), bytes.length]
      const reader = new LineReader(1000)
      const read = at.flatMap((end, number) => reader.take(bytes.subarray(at[number - 1] ?? 0, end)))
      t.same(read, lines)
    }),
  )
})

t.test('an overlong line is rejected, whether it is still incomplete or arrives whole', async (t) => {
  const reader = new LineReader(10)
  t.same(reader.take(Buffer.from('0123456789\n')), ['0123456789'])
  t.throws(() => reader.take(Buffer.from('a\n01234567890\nb\n')), new LineError('a line of more than 10 bytes'))
  const slow = new LineReader(10)
  t.same(slow.take(Buffer.from('01234')), [])
  t.throws(() => slow.take(Buffer.from('567890')), LineError)
  t.throws(() => new LineReader(10).take(Buffer.from('äöüäöü\n')), LineError, 'bytes count, not characters')
})

t.test('invalid UTF-8 is rejected', async (t) => {
  t.throws(() => new LineReader(10).take(Buffer.from([0x61, 0xc3, 0x0a])), new LineError('not valid UTF-8'))
})
