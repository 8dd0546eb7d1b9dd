import t from 'tap'
import { asClusterTime, asDigest, asDiskId, asIndex, asNodeId, asTerm } from '../../../src/base/ids.ts'
import type { Configuration } from '../../../src/raft/entry.ts'
import { decodeNote, encodeNote } from '../../../src/storage/note-record.ts'
import { decodePointer, encodePointer } from '../../../src/storage/state-record.ts'

const diskId = asDiskId('a'.repeat(32))
// Member IDs that a JavaScript object would reorder, or already has as properties.
const configuration: Configuration = [
  { id: asNodeId('10'), diskId, address: '[::1]:7200', isLearner: false },
  { id: asNodeId('9'), diskId, address: 'b:1', isLearner: true },
  { id: asNodeId('__proto__'), diskId, address: 'c:1', isLearner: false },
  { id: asNodeId('constructor'), diskId, address: null, isLearner: false },
]

t.test('a membership change round-trips through its note, and a truncated note is rejected', async (t) => {
  const note = { kind: 'membersChanged', change: 'add', member: asNodeId('9'), configuration } as const
  const bytes = encodeNote(note)
  t.strictSame(decodeNote(Buffer.concat([bytes, Buffer.from('payload')]), 0), { note, end: bytes.length })
  t.ok([...bytes.keys()].every((length) => decodeNote(bytes.subarray(0, length), 0) === null))
  t.doesNotThrow(() => {
    for (const [place, byte] of bytes.entries()) decodeNote(Buffer.from(bytes.with(place, ~byte)), 0)
  })
})

t.test(
  'members round-trip through a checkpoint with their addresses and learner flags, whatever their IDs',
  async (t) => {
    const place = { index: asIndex(5), term: asTerm(1), time: asClusterTime(0), chain: 'b'.repeat(32) }
    const current = {
      batches: 1,
      generation: 0,
      checkpoint: { ...place, digest: asDigest(0), records: 0, oldestBucket: 0, configuration },
    }
    t.strictSame(decodePointer('state', encodePointer(current)), current)
  },
)
