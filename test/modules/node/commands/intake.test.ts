import { fc } from '../../../support/fast-check.ts'
import t from 'tap'
import { decodePayload, encodeCommand } from '../../../../src/codec/command.ts'
import { FormatError } from '../../../../src/codec/msgpack.ts'
import { asClusterTime, asLockName, asNodeId, asRequestId, asProcessEpoch, asToken } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { entryBytesMax, Intake } from '../../../../src/node/commands/intake.ts'
import { entryCostMax } from '../../../../src/lockfsm/rules/work-budget.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'

const a = asNodeId('a')
const b = asNodeId('b')
const plenty = { ordinary: 1e9, exempt: 1e9, isDiskLow: false }

const release: Command = { kind: 'release', lock: asLockName('x'), token: asToken(1), session: null }
const acquire: Command = {
  kind: 'acquire',
  isMultiplexed: false,
  ...defaultLockOptions,
  lock: asLockName('x'),
  session: null,
  requestId: asRequestId('request-of-somebody'),
  ttlMs: 1000,
  waitMs: 0,
  pollMs: 0,
  owner: null,
  metadata: null,
  submittedAt: asClusterTime(0),
}

function bytesOf(node: NodeId, number: number, command: Command = release): Uint8Array {
  return encodeCommand({ commandId: { node, epoch: asProcessEpoch(1), number }, command })
}

function harness() {
  const rejected: string[] = []
  const intake = new Intake((node, batch, reason, numbers) =>
    rejected.push(`${node} ${batch} ${reason} ${numbers.join(',')}`),
  )
  const packed = () =>
    decodePayload(intake.pack().payload).map(({ commandId }) => `${commandId.node}${commandId.number}`)
  return { intake, rejected, packed }
}

t.test('H21 commands are packed in the order of their arrival, whatever their kind', async (t) => {
  const { intake, packed } = harness()
  intake.take(a, { batch: 1, commands: [bytesOf(a, 1, acquire), bytesOf(a, 2, release)] }, plenty)
  intake.take(b, { batch: 1, commands: [bytesOf(b, 1, acquire)] }, plenty)
  intake.take(a, { batch: 2, commands: [bytesOf(a, 3, acquire), bytesOf(a, 4, release)] }, plenty)
  t.same(packed(), ['a1', 'a2', 'b1', 'a3', 'a4'])
  t.equal(intake.isEmpty, true)
  t.equal(intake.bytes, 0)
})

t.test('the bytes of commands are copied into the entry unchanged', async (t) => {
  const { intake } = harness()
  const commands = [bytesOf(a, 1), bytesOf(a, 2, acquire)]
  intake.take(a, { batch: 1, commands }, plenty)
  t.same(Buffer.from(intake.pack().payload), Buffer.concat(commands))
})

t.test('without headroom, acquires are rejected by batch number, but releases may use the reserve', async (t) => {
  const { intake, rejected, packed } = harness()
  const commands = [bytesOf(a, 1, acquire), bytesOf(a, 2, release), bytesOf(a, 3, acquire)]
  intake.take(a, { batch: 4, commands }, { ordinary: 0, exempt: 1000, isDiskLow: false })
  t.same(rejected, ['a 4 overloaded 1,3'])
  t.same(packed(), ['a2'])
})

t.test('while disk space is low, acquires are rejected and releases are accepted', async (t) => {
  const { intake, rejected, packed } = harness()
  const commands = [bytesOf(a, 1, acquire), bytesOf(a, 2, release), bytesOf(a, 3, acquire)]
  intake.take(a, { batch: 4, commands }, { ...plenty, isDiskLow: true })
  t.same(rejected, ['a 4 disk_low 1,3'])
  t.same(packed(), ['a2'])
})

t.test('commands that wait to be packed use up headroom', async (t) => {
  const { intake, rejected } = harness()
  const size = bytesOf(a, 1).length
  const headroom = { ordinary: 2 * size, exempt: 2 * size, isDiskLow: false }
  intake.take(a, { batch: 1, commands: [bytesOf(a, 1), bytesOf(a, 2)] }, headroom)
  t.same(rejected, [])
  intake.take(a, { batch: 2, commands: [bytesOf(a, 3)] }, headroom)
  t.same(rejected, ['a 2 overloaded 3'])
})

t.test('when the node no longer leads, all waiting commands are rejected, one batch at a time', async (t) => {
  const { intake, rejected } = harness()
  intake.take(a, { batch: 1, commands: [bytesOf(a, 1), bytesOf(a, 2)] }, plenty)
  intake.take(b, { batch: 1, commands: [bytesOf(b, 1)] }, plenty)
  intake.take(a, { batch: 2, commands: [bytesOf(a, 3)] }, plenty)
  intake.rejectAll()
  t.same(rejected, ['a 1 no_leader 1,2', 'b 1 no_leader 1', 'a 2 no_leader 3'])
  t.equal(intake.isEmpty, true)
  t.equal(intake.bytes, 0)
})

t.test('if a payload cannot be appended, all commands in it are rejected', async (t) => {
  const { intake, rejected } = harness()
  intake.take(a, { batch: 1, commands: [bytesOf(a, 1)] }, plenty)
  intake.take(b, { batch: 7, commands: [bytesOf(b, 5)] }, plenty)
  intake.pack().reject('overloaded')
  t.same(rejected, ['a 1 overloaded 1', 'b 7 overloaded 5'])
})

t.test(
  'invalid bytes, or a command of another node, cause a FormatError, and the whole frame is rejected',
  async (t) => {
    const { intake } = harness()
    t.throws(() => intake.take(a, { batch: 1, commands: [bytesOf(a, 1), bytesOf(b, 2)] }, plenty), FormatError)
    t.throws(() => intake.take(a, { batch: 1, commands: [bytesOf(a, 1), Buffer.from('garbage')] }, plenty), FormatError)
    t.equal(intake.isEmpty, true)
  },
)

t.test('entries are limited in commands and bytes, and no command is lost, repeated or reordered', async (t) => {
  const sizes = fc.array(fc.oneof({ weight: 50, arbitrary: fc.constant(0) }, fc.integer({ min: 1, max: 4096 })), {
    maxLength: 3000,
  })
  await fc.assert(
    fc.property(sizes, (lengths) => {
      const { intake } = harness()
      const commands = lengths.map((length, position) =>
        bytesOf(a, position + 1, { ...acquire, metadata: 'm'.repeat(length) }),
      )
      intake.take(a, { batch: 1, commands }, plenty)
      const numbers: number[] = []
      while (!intake.isEmpty) {
        const { payload, count } = intake.pack()
        const found = decodePayload(payload)
        if (found.length !== count || count === 0) throw new Error('the count differs from the payload')
        if (count > entryCostMax) throw new Error(`${count} commands in an entry`)
        if (payload.length > entryBytesMax && count > 1) throw new Error(`${payload.length} bytes in an entry`)
        numbers.push(...found.map(({ commandId }) => commandId.number))
      }
      if (numbers.some((number, position) => number !== position + 1) || numbers.length !== lengths.length) {
        throw new Error(`packed ${numbers.join(' ')}`)
      }
    }),
    { numRuns: 30 },
  )
  t.pass()
})

t.test('an entry has only as many commands as its cost allows', async (t) => {
  const { intake } = harness()
  const others = Array.from({ length: 63 }, (_, position) => asLockName(String(position)))
  const commands = Array.from({ length: 40 }, (_, position) => bytesOf(a, position + 1, { ...acquire, others }))
  intake.take(a, { batch: 1, commands }, plenty)
  t.match([intake.pack(), intake.pack(), intake.pack()], [{ count: 15, cost: 960 }, { count: 15 }, { count: 10 }])
})
