import { fc } from '../../support/fast-check.ts'
import { Packr } from 'msgpackr'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { decodeCommand, decodePayload, encodeCommand } from '../../../src/codec/command.ts'
import { decodeFrame, encodeFrame } from '../../../src/codec/frame.ts'
import { frame, numberedCommand } from './arbitraries.ts'
import { modes } from '../../../src/base/enums.ts'

/** The value as text, with bytes in hexadecimal, so that a Buffer equals a Uint8Array of the same bytes. */
function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return `x${Buffer.from(value).toString('hex')}`
  if (Array.isArray(value)) return `[${value.map(textOf).join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  return `{${Object.entries(value)
    .map(([key, field]) => `${key}:${textOf(field)}`)
    .sort()
    .join()}}`
}

function same(ours: unknown, theirs: unknown): void {
  const a = textOf(ours)
  const b = textOf(theirs)
  if (a !== b) throw new Error(`${a} decoded to ${b}`)
}

t.test('every command decodes to itself', async (t) => {
  await fc.assert(
    fc.property(numberedCommand, (value) => same(value, decodeCommand(encodeCommand(value)))),
    { numRuns: 500 },
  )
  t.pass()
})

t.test('every frame, and every Raft message in it, decodes to itself', async (t) => {
  await fc.assert(
    fc.property(frame, (value) => same(value, decodeFrame(encodeFrame(value)))),
    { numRuns: 1000 },
  )
  t.pass()
})

t.test(
  'the payload of an entry is its encoded commands one after the other, and is empty without commands',
  async (t) => {
    await fc.assert(
      fc.property(fc.array(numberedCommand, { maxLength: 30 }), (values) => {
        const payload = Buffer.concat(values.map(encodeCommand))
        same(values, decodePayload(payload))
      }),
    )
    t.same(decodePayload(new Uint8Array(0)), [])
  },
)

t.test('equal values have the same encoding, so it can be hashed', async (t) => {
  await fc.assert(
    fc.property(frame, (value) => {
      if (!isDeepStrictEqual(encodeFrame(value), encodeFrame(structuredClone(value))))
        throw new Error('the bytes differ')
    }),
  )
  t.pass()
})

t.test('encoded bytes are not overwritten when more values are encoded (B39)', async (t) => {
  await fc.assert(
    fc.property(fc.array(frame, { minLength: 2, maxLength: 40 }), (values) => {
      const kept = values.map((value) => ({ bytes: encodeFrame(value), copy: Buffer.from(encodeFrame(value)) }))
      for (const { bytes, copy } of kept) if (!copy.equals(bytes)) throw new Error('the bytes were overwritten')
    }),
    { numRuns: 30 },
  )
  t.pass()
})

t.test('the payloads of decoded entries are copies, so the buffer of their frame may be reused', async (t) => {
  const entries = [{ index: 1, term: 1, time: 1, payload: new Uint8Array([1, 2, 3]) }]
  const append = { kind: 'appendEntries', term: 1, prevLogIndex: 0, prevLogTerm: 0, leaderCommit: 0, round: 1, entries }
  // Packed by hand, as a peer would send it.
  const bytes = Buffer.from(
    new Packr({ useRecords: false }).pack([5, null, 0, [5, 1, 0, 0, 0, 1, [[1, 1, append.entries[0]?.payload]]]]),
  )
  const decoded = decodeFrame(bytes)
  bytes.fill(0xff)
  t.match(decoded, { kind: 'raft', message: { entries: [{ index: 1, payload: { 0: 1, 1: 2, 2: 3, length: 3 } }] } })
})

t.test('B132 a new Packr with default options decodes everything to arrays of plain values', async (t) => {
  const isPlain = (value: unknown): boolean =>
    value === null ||
    // With default options, counts of more than 32 bits decode to bigint.
    ['number', 'bigint', 'string', 'boolean'].includes(typeof value) ||
    value instanceof Uint8Array ||
    (Array.isArray(value) && value.every(isPlain))
  await fc.assert(
    fc.property(frame, numberedCommand, (someFrame, someCommand) => {
      for (const bytes of [encodeFrame(someFrame), encodeCommand(someCommand)]) {
        const value: unknown = new Packr().unpack(bytes)
        if (!Array.isArray(value) || !isPlain(value)) throw new Error(`not plain: ${textOf(value)}`)
      }
    }),
  )
  t.pass()
})

t.test('an encoded command contains no field names: fields are identified by their position', async (t) => {
  await fc.assert(
    fc.property(numberedCommand, ({ commandId, command }) => {
      const bytes = Buffer.from(encodeCommand({ commandId, command }))
      // The lock mode is encoded as a string, and one mode (`permits`) is also a field name.
      const words = ['of', ...modes]
      const names = Object.keys(command).filter((name) => name.length > 5 && bytes.includes(name))
      if (names.every((name) => words.includes(name))) return
      if (names.length > 0) throw new Error(`field names: ${names.join(' ')}`)
    }),
  )
  t.pass()
})
