// The parser of Redis requests, with properties over fragmented, damaged and random input.
import t from 'tap'
import { redisLimits } from '../../../src/redis/protocol/limits.ts'
import { ErrorReply } from '../../../src/redis/protocol/reply.ts'
import { RequestReader } from '../../../src/redis/protocol/request-reader.ts'
import { fc } from '../../support/fast-check.ts'
import { frame } from './resp.ts'

/** Returns the commands in the chunks, followed by the error that ended them, if any. */
function read(...chunks: string[]): unknown[] {
  const reader = new RequestReader()
  const found: unknown[] = []
  try {
    for (const chunk of chunks) {
      reader.push(chunk)
      for (let words = reader.next(); words !== null; words = reader.next()) found.push(words)
    }
  } catch (error) {
    if (!(error instanceof ErrorReply)) throw error
    found.push(error.message)
  }
  return found
}

const byte = fc.oneof(fc.constantFrom('*', '$', '\r', '\n', '0', '1', '-', ' '), fc.nat(255).map(String.fromCharCode))
const bytes = fc.string({ unit: byte })
const commands = fc.array(fc.array(bytes, { minLength: 1, maxLength: 5 }), { maxLength: 5 })
const cuts = fc.array(fc.nat(200))

function fragments(input: string, positions: readonly number[]): string[] {
  const sorted = [0, ...positions.toSorted((a, b) => a - b)]
  return sorted.map((start, index) => input.slice(start, sorted[index + 1]))
}

t.test('commands arrive intact, however their bytes are fragmented', async (t) => {
  const property = fc.property(commands, cuts, (sent, at) => {
    const input = sent.map((words) => frame(...words)).join('')
    return JSON.stringify(read(...fragments(input, at))) === JSON.stringify(sent)
  })
  await t.resolves(fc.assert(property, { numRuns: 1000 }))
})

t.test('damaged input gives commands or a protocol error, which do not depend on fragmentation', async (t) => {
  const property = fc.property(commands, fc.nat(60), fc.nat(3), bytes, cuts, (sent, at, removed, added, cutAt) => {
    const valid = sent.map((words) => frame(...words)).join('')
    const input = valid.slice(0, at) + added + valid.slice(at + removed)
    return JSON.stringify(read(...fragments(input, cutAt))) === JSON.stringify(read(input))
  })
  await t.resolves(fc.assert(property, { numRuns: 3000 }))
})

t.test('inline commands are split at white space, and empty ones are skipped', async (t) => {
  t.same(read('PING\r\n\r\n*0\r\n  get \t a\n'), [['PING'], ['get', 'a']])
})

t.test('input beyond a limit is rejected as soon as its size is known', async (t) => {
  const { requestBytes, requestWords, inlineBytes } = redisLimits
  const half = 'x'.repeat(requestBytes / 2)
  t.same(read(frame(half, half)), [[half, half]])
  t.match(read(`*3\r\n$${half.length}\r\n${half}\r\n$${half.length + 1}\r\n`), [/larger than 131072 bytes/])
  t.match(read(`*${requestWords + 1}\r\n`), [/more than 1024 arguments/])
  t.match(read('\n'.repeat(100)), [/too many empty commands/])
  t.match(read('x'.repeat(inlineBytes + 1)), [/a line is too long/])
  t.match(read(`*${'9'.repeat(20)}`), [/a line is too long/])
})

t.test('malformed input is rejected with its cause', async (t) => {
  t.match(read('*1\r\n*1\r\n'), [/expected '\$' and a length, got '\*1'/])
  t.match(read('*-1\r\n'), [/expected '\*' and a length/])
  t.match(read('*1\r\n$1\r\nab\r\n'), [/longer than its announced length/])
  t.match(read('POST / HTTP/1.1\r\n\r\nDEL a\r\n'), { 0: /not HTTP/, length: 1 })
  t.match(read('\x16\x03\x01'), [/does not use TLS/])
  t.match(read('SET a "b c" NX\r\n'), [/cannot contain quotes/])
})
