import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { AssertionFailure } from '../../../src/base/assert.ts'
import { asClusterId, asNodeId, asSequence, asToken } from '../../../src/base/ids.ts'
import { FormatVersionError } from '../../../src/storage/damage.ts'
import { formatChecksummed, parseChecksummed } from '../../../src/storage/checksummed-json.ts'
import { BootstrapFile, type BootstrapStore } from '../../../src/storage/bootstrap-store.ts'
import { firstCounterKey } from '../../../src/codec/bootstrap-record.ts'
import type { BootstrapRecord, RestoreOrigin } from '../../../src/codec/bootstrap-record.ts'
import { DamagedError } from '../../../src/storage/log-store.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { someBootstrapRecord, store } from './builders.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const someRestored: RestoreOrigin = {
  from: asClusterId('f'.repeat(32)),
  sha256: 'a1'.repeat(32),
  firstToken: asToken(10 ** 12 + 5),
  firstSequence: asSequence(10 ** 12 + 9),
}

const adapters: readonly (readonly [string, (t: Parameters<typeof temporaryDirectory>[0]) => () => BootstrapStore])[] =
  [
    [
      'file',
      (t) => {
        const path = join(temporaryDirectory(t), 'n1', 'founding')
        return () => new BootstrapFile(path)
      },
    ],
    [
      'memory',
      () => {
        const disk = new MemoryDisk({ schedule: (_, run) => setImmediate(run), random: () => 0 })
        return () => disk.openBootstrap()
      },
    ],
  ]

for (const [name, newDisk] of adapters) {
  t.test(`${name}: the record can be read once it is confirmed, and after the store is reopened`, async (t) => {
    const open = newDisk(t)
    const founding = open()
    t.equal(founding.read(), null)
    await store(founding, someBootstrapRecord)
    t.same(founding.read(), someBootstrapRecord)
    t.same(open().read(), someBootstrapRecord)
  })

  t.test(`${name}: the record of a restored cluster names its backup`, async (t) => {
    const open = newDisk(t)
    const record = { ...someBootstrapRecord, restored: someRestored }
    await store(open(), record)
    t.same(open().read(), record)
  })

  t.test(`${name}: a cluster can be bootstrapped only once`, async (t) => {
    const open = newDisk(t)
    const founding = open()
    const first = store(founding, someBootstrapRecord)
    await t.rejects(store(founding, someBootstrapRecord), AssertionFailure, 'while the first write is in flight')
    await first
    await t.rejects(store(founding, someBootstrapRecord), AssertionFailure)
    await t.rejects(store(open(), someBootstrapRecord), AssertionFailure)
  })
}

t.test('a write that is cut off leaves no record', async (t) => {
  const path = join(temporaryDirectory(t), 'founding')
  writeFileSync(`${path}.new`, '{"version":1,"clusterId"')
  t.equal(new BootstrapFile(path).read(), null)
  await store(new BootstrapFile(path), someBootstrapRecord)
  t.same(new BootstrapFile(path).read(), someBootstrapRecord)
})

t.test('a bootstrap file with a flipped bit in any byte, or truncated anywhere, is damaged', async (t) => {
  const path = join(temporaryDirectory(t), 'founding')
  const founding = new BootstrapFile(path)
  await store(founding, someBootstrapRecord)
  const whole = readFileSync(path)
  const expectDamage = (bytes: Buffer): void => {
    writeFileSync(path, bytes)
    try {
      const record = founding.read()
      throw new Error(`read ${JSON.stringify(record)} from ${bytes.toString('latin1')}`)
    } catch (error) {
      if (!(error instanceof DamagedError)) throw error
    }
  }
  for (let offset = 0; offset < whole.length; offset++) {
    const bytes = Buffer.from(whole)
    bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << (offset % 8)), offset)
    expectDamage(bytes)
  }
  for (let length = 0; length < whole.length; length++) expectDamage(whole.subarray(0, length))
  t.pass()
})

t.test('an intact file with invalid fields is damaged, but one of a later version is not', async (t) => {
  const path = join(temporaryDirectory(t), 'founding')
  const record: BootstrapRecord = someBootstrapRecord
  const wrong: readonly object[] = [
    {},
    { ...record, clusterId: 'abc' },
    { ...record, members: [] },
    { ...record, members: [{ id: 'n 1', diskId: 'f'.repeat(32) }] },
    { ...record, members: [record.members[0], record.members[0]] },
    { ...record, members: [{ id: asNodeId('n1'), diskId: 7 }] },
    { ...record, limits: { sessions: 0 } },
    { ...record, limits: { sessions: 1.5 } },
    { ...record, limits: [1] },
    { ...record, restored: undefined },
    { ...record, restored: {} },
    { ...record, restored: { ...someRestored, from: 'abc' } },
    { ...record, restored: { ...someRestored, sha256: 'abc' } },
    { ...record, restored: { ...someRestored, firstToken: -1 } },
    { ...record, restored: { ...someRestored, firstSequence: null } },
  ]
  for (const fields of wrong) {
    writeFileSync(path, formatChecksummed({ version: 2, ...fields }))
    t.throws(() => new BootstrapFile(path).read(), DamagedError, JSON.stringify(fields))
  }
  writeFileSync(path, formatChecksummed({ version: 4, ...record }))
  t.throws(() => new BootstrapFile(path).read(), FormatVersionError)
})

t.test('only a record with a first counter has a format that releases before 2.0.0 reject', async (t) => {
  const counted = { ...someBootstrapRecord, limits: { [firstCounterKey]: 1_799_150_400_000_000 } }
  for (const [record, version] of [
    [someBootstrapRecord, 2],
    [counted, 3],
  ] as const) {
    const path = join(temporaryDirectory(t), 'founding')
    const file = new BootstrapFile(path)
    await promisify(file.write.bind(file))(record)
    t.match(parseChecksummed(readFileSync(path, 'utf8')), { version })
    t.same(new BootstrapFile(path).read(), record)
  }
})
