// The arithmetic of the digest. `test/modules/lockfsm/checkpoint/checkpoint.slow.test.ts` checks that it equals the sum over all
// records after any history.
import t from 'tap'
import { createDigestBuilder, digestChange, digestLoaded } from '../../../src/codec/digest.ts'
import { encodeRecord, hashRecord } from '../../../src/codec/record.ts'
import { asClusterTime, asDigest, asLockName, asNodeId, asProcessEpoch, asToken } from '../../../src/base/ids.ts'
import type { TombstoneRecord, StateRecord } from '../../../src/lockfsm/state/record-types.ts'

const nodeEpoch = (number: number): StateRecord => ({
  kind: 'nodeEpoch',
  memoryBytes: null,
  shortage: null,
  node: asNodeId('n1'),
  epoch: asProcessEpoch(1),
  number,
})
const released = (bucket: number, token: number): TombstoneRecord => ({
  kind: 'releasedToken',
  bucket,
  token: asToken(token),
  lock: asLockName('x'),
})
const hashOf = (record: StateRecord): number => hashRecord(encodeRecord(record))

t.test('a record that was changed twice is in the delta once, with its latest value', async (t) => {
  const builder = createDigestBuilder()
  const owner = { digested: 0 }
  for (const number of [1, 2, 3]) {
    digestChange(builder, { kind: 'put', record: nodeEpoch(number), owner }, null)
    t.same([builder.digest, builder.records, owner.digested], [hashOf(nodeEpoch(number)), 1, hashOf(nodeEpoch(number))])
  }
  digestChange(builder, { kind: 'remove', record: nodeEpoch(3), owner, was: null }, null)
  t.same([builder.digest, builder.records], [0, 0])
})

t.test('the digest wraps at 48 bits, and does not depend on the order of the records', async (t) => {
  const farUp = asDigest(2 ** 48 - 1)
  const there = { ...createDigestBuilder(), digest: farUp }
  const back = { ...createDigestBuilder(), digest: farUp }
  const records = Array.from({ length: 50 }, (_, token) => released(1, token))
  for (const record of records) digestChange(there, { kind: 'put', record, owner: null }, encodeRecord(record))
  for (const record of records.toReversed()) digestLoaded(back, record, encodeRecord(record))
  t.equal(there.digest, records.reduce((sum, record) => sum + hashOf(record), 0) - 1)
  t.same([back.digest, back.records], [there.digest, 50])
})

t.test('dropping a bucket subtracts the records that are still in it', async (t) => {
  const builder = createDigestBuilder()
  const kept: StateRecord = {
    kind: 'endedToken',
    token: asToken(9),
    lock: asLockName('x'),
    endedBy: 'expired',
    reason: null,
    endedAt: asClusterTime(0),
    ordinal: 1,
  }
  for (const record of [kept, released(1, 1), released(1, 2), released(2, 3)]) {
    digestChange(builder, { kind: 'put', record, owner: null }, null)
  }
  const was = released(1, 1)
  digestChange(builder, { kind: 'remove', record: was, owner: null, was }, null)
  digestChange(builder, { kind: 'dropBucket', bucket: 1 }, null)
  digestChange(builder, { kind: 'dropBucket', bucket: 7 }, null)
  t.same([builder.digest, builder.records], [(hashOf(kept) + hashOf(released(2, 3))) % 2 ** 48, 2])
})
