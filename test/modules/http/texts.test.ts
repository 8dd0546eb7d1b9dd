// Client strings must be read back from a log or a checkpoint unchanged, or a lock would have another name after a
// restart. Decoding depends on a string's length, first character and bytes, so this test varies all of them.
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { formats } from '../../../src/api/formats.ts'
import { limits } from '../../../src/api/limits.ts'
import { asClusterTime, asLockName, asNodeId, asProcessEpoch, asRequestId } from '../../../src/base/ids.ts'
import { decodePayload, encodeCommand } from '../../../src/codec/command.ts'
import { decodeRecord, encodeRecord } from '../../../src/codec/record.ts'
import type { Acquire } from '../../../src/lockfsm/state/command.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { cursorOf, lockAfter, metadataText } from '../../../src/service/operations/inputs.ts'
import { records } from '../codec/records.ts'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'

/** Characters at the limits of UTF-8 lengths, surrogates and noncharacters, and any others. */
const character = fc.oneof(
  fc.constantFrom('\0', '~', '\u0080', '\u07ff', '\u0800', '\ud7ff', '\ue000', '\ufeff', '\uffff', '\u{10000}'),
  fc.string({ unit: 'binary', minLength: 1, maxLength: 1 }),
)
/** Up to 256 characters. Many texts repeat one character, up to lengths at which decoders change their method. */
const text = fc.oneof(
  fc.array(character, { maxLength: 80 }).map((characters) => characters.join('')),
  fc
    .tuple(character, character, fc.constantFrom(14, 15, 16, 31, 32, 63, 64, 65, 127, 128, 255))
    .map(([first, other, count]) => first + other.repeat(count)),
)
const lockName = text.filter(formats['lock-name'].isMet).map(asLockName)
const label = text.filter(formats.label.isMet)
const metadata = fc
  .dictionary(text, text, { maxKeys: 3 })
  .filter((one) => Buffer.byteLength(JSON.stringify(one)) <= limits.metadataBytesMax)
  .map((one) => metadataText(one))

const commandId = { node: asNodeId('n1'), epoch: asProcessEpoch(1), number: 1 }
const acquire: Omit<Acquire, 'lock' | 'owner' | 'metadata'> = {
  kind: 'acquire',
  isMultiplexed: false,
  session: null,
  requestId: asRequestId('some-request-of-ours'),
  ttlMs: 1000,
  waitMs: 0,
  pollMs: 0,
  submittedAt: asClusterTime(0),
  ...defaultLockOptions,
}

t.test('accepted names, labels and metadata come back unchanged from logs, checkpoints and cursors', async () => {
  const same = (one: unknown, other: unknown): void => {
    if (!isDeepStrictEqual(one, other)) throw new Error(`${JSON.stringify(one)} became ${JSON.stringify(other)}`)
  }
  const { wait } = records
  if (wait?.kind !== 'request') throw new Error('not a request')
  await fc.assert(
    fc.property(lockName, label, metadata, (lock, owner, metadata) => {
      const sent = { commandId, command: { ...acquire, lock, owner, metadata } }
      same([sent], decodePayload(encodeCommand(sent)))
      const kept = { ...wait, lock, owner, metadata, key: undefined }
      same(kept, decodeRecord(encodeRecord(kept)))
      same(lock, lockAfter(cursorOf('locks', lock) ?? ''))
    }),
    { numRuns: runCount(1000) },
  )
})
