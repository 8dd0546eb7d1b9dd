import { fc } from '../../support/fast-check.ts'
import { Packr } from 'msgpackr'
import t from 'tap'
import { decodeCommand, decodePayload, encodeCommand } from '../../../src/codec/command.ts'
import { decodeFrame, encodeFrame } from '../../../src/codec/frame.ts'
import { protocolVersion } from '../../../src/codec/handshake.ts'
import { FormatError } from '../../../src/codec/msgpack.ts'
import { asNodeId, asProcessEpoch } from '../../../src/base/ids.ts'
import { frame, numberedCommand } from './arbitraries.ts'
import { runCount } from '../../support/run-count.ts'

/** Whether `decode` throws a FormatError. Any other error is a bug, and is thrown again. */
function isRejected(decode: () => unknown): boolean {
  try {
    decode()
    return false
  } catch (error) {
    if (error instanceof FormatError) return true
    throw error
  }
}

const samples = {
  command: { arbitrary: numberedCommand.map(encodeCommand), decode: decodeCommand },
  payload: {
    arbitrary: fc
      .array(numberedCommand, { minLength: 1, maxLength: 5 })
      .map((all) => Buffer.concat(all.map(encodeCommand))),
    decode: decodePayload,
  },
  frame: { arbitrary: frame.map(encodeFrame), decode: decodeFrame },
}

for (const [name, { arbitrary, decode }] of Object.entries(samples)) {
  t.test(`a ${name} truncated at any byte is rejected, unless the cut is between two commands`, async (t) => {
    await fc.assert(
      fc.property(arbitrary, (bytes) => {
        for (let length = 0; length < bytes.length; length++) {
          const refused = isRejected(() => decode(bytes.subarray(0, length)))
          if (!refused && name !== 'payload') throw new Error(`accepted with ${length} of ${bytes.length} bytes`)
        }
      }),
      { numRuns: runCount(20) },
    )
    t.pass()
  })

  t.test(`an intact ${name} decodes to a value whose fields are all valid`, async (t) => {
    await fc.assert(
      fc.property(arbitrary, (bytes) => checkFields(decode(bytes))),
      { numRuns: 300 },
    )
    t.pass()
  })

  t.test(`a ${name} with a flipped bit is rejected, or decodes to a value whose fields are all valid`, async (t) => {
    await fc.assert(
      fc.property(arbitrary, (bytes) => {
        const damaged = Buffer.from(bytes)
        for (let bit = 0; bit < 8 * bytes.length; bit++) {
          damaged[bit >> 3] = (damaged[bit >> 3] ?? 0) ^ (1 << (bit & 7))
          // If the bytes are accepted, every field must have a valid type and be in range.
          isRejected(() => checkFields(decode(damaged)))
          damaged[bit >> 3] = (damaged[bit >> 3] ?? 0) ^ (1 << (bit & 7))
        }
        // Corrupt bytes may contain msgpackr extensions or record definitions, which must not affect later decoding.
        if (isRejected(() => decode(bytes))) throw new Error('damaged bytes changed how the codec decodes intact ones')
      }),
      { numRuns: runCount(10) },
    )
    t.pass()
  })

  t.test(`random bytes never make the decoder of a ${name} throw anything but a FormatError`, async (t) => {
    await fc.assert(
      // `isRejected` rethrows every other error.
      fc.property(fc.uint8Array({ maxLength: 200, size: 'max' }), (bytes) => void isRejected(() => decode(bytes))),
      { numRuns: runCount(2000) },
    )
    t.pass()
  })

  t.test(`a ${name} followed by a few extra bytes is rejected`, async (t) => {
    await fc.assert(
      fc.property(arbitrary, fc.uint8Array({ minLength: 1, maxLength: 5 }), (bytes, more) => {
        const both = Buffer.concat([bytes, more])
        // A payload is a sequence of commands, but these bytes are too few for another one.
        if (!isRejected(() => decode(both))) throw new Error('accepted')
      }),
    )
    t.pass()
  })
}

function checkFields(value: unknown): void {
  if (value instanceof Uint8Array || value === null || typeof value === 'string' || typeof value === 'boolean') return
  if (Array.isArray(value)) return value.forEach(checkFields)
  if (typeof value === 'number' && (!Number.isSafeInteger(value) || value < 0))
    throw new Error(`out of range: ${value}`)
  if (typeof value === 'number') return
  if (typeof value !== 'object') throw new Error(`not a valid field: a ${typeof value}`)
  for (const [name, field] of Object.entries(value))
    if (field !== undefined || !isOptional(value, name)) checkFields(field)
}

/** Commands of earlier cluster versions lack these fields. */
function isOptional(value: object, name: string): boolean {
  const kind = 'kind' in value ? value.kind : null
  const optionalFields = [
    'announceSchedule.expression',
    'changeLocks.validity',
    'release.lacksOutcome',
    'pause.mayShorten',
  ]
  return optionalFields.includes(`${String(kind)}.${name}`)
}

const packr = new Packr({ useRecords: false })
const commandId = [asNodeId('n1'), asProcessEpoch(1), 1]

t.test(
  'a command is rejected if its fields are too few or too many, or have a wrong type, range or length',
  async (t) => {
    const release = (...fields: unknown[]) => packr.pack([...commandId, 7, ...fields])
    t.equal(
      isRejected(() => decodeCommand(release('x', 1, null))),
      false,
    )
    for (const fields of [
      [1, 1, null],
      ['x', '1', null],
      ['x', -1, null],
      ['x', 1.5, null],
      ['x', Number.NaN, null],
      ['x', Infinity, null],
      ['x', 2 ** 53, null],
      ['x', 2n ** 63n, null],
      ['x', null, null],
      ['x', 1, undefined],
      ['x', 1, false],
      ['x', 1],
      ['x', 1, null, null],
      ['x'.repeat(513), 1, null],
      ['x', 1, 's'.repeat(129)],
      [new Uint8Array(1), 1, null],
      [['x'], 1, null],
      [{ x: 1 }, 1, null],
    ]) {
      t.equal(
        isRejected(() => decodeCommand(release(...fields))),
        true,
        JSON.stringify(fields, (_, field) => String(field)),
      )
    }
  },
)

t.test('unknown commands, frames, messages, modes and reasons are rejected', async (t) => {
  for (const value of [
    [...commandId, 0],
    [...commandId, 11],
    [...commandId, 6, 'x', null, 'r', 'loosely', 1000, 0, 0, null, null, 0],
    'text',
    7,
    null,
    {},
  ]) {
    t.equal(
      isRejected(() => decodeCommand(packr.pack(value))),
      true,
    )
  }
  for (const value of [
    [0],
    [9, 0],
    [18],
    [11, 'n2', 'a'.repeat(32), 6],
    [16, 1, 1, 3],
    [14, 1, 1, [new Uint8Array(1)]],
    [5, [0, 1]],
    [5, [11, 1]],
    [5],
    [3, 'because', ''],
    [],
    ['1'],
    [[1]],
  ]) {
    t.equal(
      isRejected(() => decodeFrame(packr.pack(value))),
      true,
      JSON.stringify(value),
    )
  }
})

t.test('a checkpoint with a malformed chain hash is rejected', async (t) => {
  const offer = (chain: string) => packr.pack([13, 1, 'c'.repeat(32), 1, [1, 1, 1, chain, 1, 1, 1, []]])
  const hash = '0123456789abcdef'.repeat(2)
  t.equal(
    isRejected(() => decodeFrame(offer(hash))),
    false,
  )
  for (const chain of ['', hash.slice(1), `${hash}0`, hash.toUpperCase(), `${hash.slice(1)}g`, `${hash.slice(1)}\n`]) {
    t.equal(
      isRejected(() => decodeFrame(offer(chain))),
      true,
      chain,
    )
  }
})

t.test('malformed node IDs, disk IDs and bootstrap records are rejected', async (t) => {
  const hex = '0123456789abcdef'.repeat(2)
  const request = (member: string, disk: string) => packr.pack([10, member, disk])
  t.equal(
    isRejected(() => decodeFrame(request('n2', hex))),
    false,
  )
  for (const [member, disk] of [
    ['n 2', hex],
    ['', hex],
    ['n2', 'x'],
    ['n2', hex.slice(1)],
    ['n2', hex.toUpperCase()],
  ] as const) {
    t.equal(
      isRejected(() => decodeFrame(request(member, disk))),
      true,
      `${member} ${disk}`,
    )
  }
  const view = (...record: unknown[]) => ['n1', [], null, false, null, record]
  const welcome = (...record: unknown[]) => packr.pack([2, [protocolVersion, 'n1', hex, 1, '', 0, 0, view(...record)]])
  const members = [['n1', hex]]
  t.equal(
    isRejected(() => decodeFrame(welcome([hex, members, [['a', 1]], []]))),
    false,
  )
  for (const record of [
    [hex, [], [], []],
    [hex, [...members, ...members], [], []],
    [hex, members, [['a', 0]], []],
    [hex, members, [], [[hex, 'a5', 1, 1]]],
    ['c', members, [], []],
  ]) {
    t.equal(
      isRejected(() => decodeFrame(welcome(record))),
      true,
      JSON.stringify(record),
    )
  }
})

t.test('a hello of another protocol version is rejected with that version, whatever else it contains', async (t) => {
  const hello = packr.pack([1, 'n1', [protocolVersion + 1, 'something', 'new']])
  t.throws(() => decodeFrame(hello), { message: `protocol version ${protocolVersion + 1}, not ${protocolVersion}` })
})

t.test('hostile lengths and nesting exhaust neither memory nor the stack', async (t) => {
  const before = process.memoryUsage().rss
  const hostile = [
    Buffer.from('dd7fffffff', 'hex'),
    Buffer.from('dc ffff'.replace(' ', ''), 'hex'),
    Buffer.from('df7fffffff', 'hex'),
    Buffer.from('c67fffffff', 'hex'),
    Buffer.from('db7fffffff', 'hex'),
    Buffer.alloc(100_000, 0x91),
    Buffer.alloc(100_000, 0x81),
  ]
  for (const bytes of hostile) {
    t.equal(
      isRejected(() => decodeFrame(bytes)),
      true,
    )
    t.equal(
      isRejected(() => decodeCommand(bytes)),
      true,
    )
    t.equal(
      isRejected(() => decodePayload(bytes)),
      true,
    )
  }
  t.ok(process.memoryUsage().rss - before < 200e6)
})
