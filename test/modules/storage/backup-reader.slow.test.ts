import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { hashRecord } from '../../../src/codec/record.ts'
import {
  asClusterId,
  asDigest,
  asDiskId,
  asIndex,
  asNodeId,
  asSequence,
  asToken,
  firstClusterVersion,
} from '../../../src/base/ids.ts'
import { initialConfiguration } from '../../../src/raft/configuration.ts'
import { BackupError, BackupEncoder, backupMagic } from '../../../src/storage/backup-format.ts'
import { hashBackup, readBackup } from '../../../src/storage/backup-reader.ts'
import type { BackupPart } from '../../../src/storage/backup-format.ts'
import { formatVersion } from '../../../src/storage/log-record.ts'
import type { RecordBytes } from '../../../src/codec/record.ts'
import type { Checkpoint } from '../../../src/codec/checkpoint.ts'
import { comparable, someEntries, someBootstrapRecord, someReplacement, someTip } from './builders.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { backupHashBytes } from '../../../src/storage/backup-checksum.ts'

const path = join(temporaryDirectory(t), 'some.backup')
const records: readonly RecordBytes[] = [1, 2, 3].map((n) => ({ key: Buffer.of(n), value: Buffer.alloc(n * 10, n) }))
const version = firstClusterVersion
const digest = asDigest(records.reduce((sum, record) => (sum + hashRecord(record)) % 2 ** 48, 0))
const checkpoint: Checkpoint = {
  ...someTip,
  digest,
  records: 3,
  oldestBucket: 7,
  configuration: initialConfiguration([{ id: asNodeId('n2'), diskId: asDiskId('5'.repeat(32)) }]),
}
const entries = someEntries({ from: 11, to: 14, term: 3 }).map((entry) =>
  entry.index === 12 ? { ...entry, note: someReplacement } : entry,
)

interface Made {
  readonly checkpoint?: Checkpoint | null
  readonly records?: readonly RecordBytes[]
  readonly entries?: typeof entries
}

function make(made: Made = {}): Buffer {
  const parts = { checkpoint, records, entries, ...made }
  const encoder = new BackupEncoder()
  return Buffer.concat([
    encoder.open({ ...someBootstrapRecord, version, checkpoint: parts.checkpoint }),
    encoder.records(parts.records.slice(0, 1)),
    encoder.records(parts.records.slice(1)),
    encoder.entries(parts.entries.slice(0, 3)),
    encoder.entries(parts.entries.slice(3)),
    encoder.close(),
  ])
}

/** Appends a correct checksum, so that only the content checks can reject the bytes. */
function sealed(body: Buffer): Buffer {
  return Buffer.concat([body, createHash('sha256').update(body).digest()])
}

async function readWhole(bytes: Uint8Array): Promise<BackupPart[]> {
  writeFileSync(path, bytes)
  await hashBackup(path)
  const parts: BackupPart[] = []
  for await (const part of readBackup(path)) parts.push(part)
  return parts
}

t.test('a backup round-trips its header, records, and entries with their notes', async (t) => {
  const restored = {
    from: asClusterId('d'.repeat(32)),
    sha256: 'b'.repeat(64),
    firstToken: asToken(5),
    firstSequence: asSequence(6),
  }
  const encoder = new BackupEncoder()
  const opened = encoder.open({ ...someBootstrapRecord, version, restored, checkpoint })
  const bytes = Buffer.concat([opened, encoder.records(records), encoder.entries(entries), encoder.close()])
  const [header, first, second] = await readWhole(bytes)
  t.same(header, { kind: 'header', ...someBootstrapRecord, restored, checkpoint, version })
  t.same(
    first?.kind === 'records' && first.records.map(({ key, value }) => [[...key], [...value]]),
    records.map(({ key, value }) => [[...key], [...value]]),
  )
  t.same(second?.kind === 'entries' && second.entries.map(comparable), entries.map(comparable))
})

t.test('a backup without a checkpoint begins with entry 1, or is empty', async (t) => {
  const parts = await readWhole(make({ checkpoint: null, records: [], entries: someEntries({ from: 1, to: 5 }) }))
  t.equal(parts.flatMap((part) => (part.kind === 'entries' ? part.entries : [])).length, 5)
  const [header] = await readWhole(make({ checkpoint: null, records: [], entries: [] }))
  t.match(header, { kind: 'header', checkpoint: null })
})

t.test('a backup in another version of the format is refused as such, not as damaged', async (t) => {
  const bytes = make()
  t.equal(bytes[backupMagic.length], formatVersion)
  bytes[backupMagic.length] = formatVersion - 1
  await t.rejects(readWhole(sealed(bytes.subarray(0, -backupHashBytes))), /has format version \d+/)
})

t.test('the hash of a backup identifies its contents', async (t) => {
  writeFileSync(path, make())
  const first = await hashBackup(path)
  t.match(first, /^[0-9a-f]{64}$/)
  t.equal(await hashBackup(path), first)
  writeFileSync(path, make({ entries: entries.slice(0, 3) }))
  t.not(await hashBackup(path), first)
})

t.test(
  'a backup is refused if a bit is flipped in any byte, or if it is cut off or followed by more bytes',
  async (t) => {
    const bytes = make()
    const refused = async (wrong: Uint8Array, what: string): Promise<void> => {
      writeFileSync(path, wrong)
      const error: unknown = await hashBackup(path).then(
        () => null,
        (reason: unknown) => reason,
      )
      if (!(error instanceof BackupError)) throw new Error(`${what}: ${String(error)}`)
    }
    for (let at = 0; at < bytes.length; at++) {
      const wrong = Buffer.from(bytes)
      wrong[at] = (wrong[at] ?? 0) ^ (1 << (at % 8))
      await refused(wrong, `a bit of byte ${at}`)
      await refused(bytes.subarray(0, at), `cut to ${at}`)
    }
    await refused(Buffer.concat([bytes, Buffer.of(0)]), 'one byte too many')
    await refused(Buffer.concat([bytes, bytes]), 'the file twice')
    t.pass()
  },
)

t.test('even with a correct checksum, damaged contents never cause an error other than a BackupError', async (t) => {
  const body = make().subarray(0, -backupHashBytes)
  const damage = fc.array(fc.record({ at: fc.nat(body.length - 1), to: fc.nat(255) }), { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(damage, fc.option(fc.nat(body.length)), async (bytes, cut) => {
      const wrong = Buffer.from(body)
      for (const { at, to } of bytes) wrong[at] = to
      try {
        await readWhole(sealed(wrong.subarray(0, cut ?? body.length)))
      } catch (error) {
        if (!(error instanceof BackupError)) throw error
      }
    }),
    { numRuns: 300 },
  )
  t.pass()
})

t.test('contents that contradict each other are refused, and the error says what is wrong', async (t) => {
  const encoder = () => new BackupEncoder()
  const opened = { ...someBootstrapRecord, version, checkpoint }
  const cases: readonly (readonly [RegExp, Buffer])[] = [
    [/2 records instead of 3/, make({ records: records.slice(1) })],
    [
      /digest of its records does not match/,
      make({ records: [...records.slice(1), { key: Buffer.of(1), value: Buffer.of(9) }] }),
    ],
    [/entry 11 of its log is invalid/, make({ entries: entries.slice(1) })],
    [/entry 14 of its log is invalid/, make({ entries: [...entries.slice(0, 3), ...entries.slice(2)] })],
    [
      /entry 11 of its log is invalid/,
      make({
        checkpoint: { ...checkpoint, term: someEntries({ from: 1, to: 1, term: 9 })[0]?.term ?? checkpoint.term },
      }),
    ],
    [/no end/, sealed(encoder().open(opened))],
    [/out of order/, sealed(Buffer.concat([encoder().open(opened), encoder().open(opened).subarray(17)]))],
    [/0 records instead of 3/, make({ records: [] })],
  ]
  for (const [said, bytes] of cases) await t.rejects(readWhole(bytes), said)
})

t.test('a backup is refused if its log does not end where its last part says', async (t) => {
  const short = new BackupEncoder()
  const parts = [short.open({ ...someBootstrapRecord, version, checkpoint }), short.records(records)]
  const endOf = (other: Partial<Checkpoint>): Buffer => {
    const end = new BackupEncoder()
    end.open({ ...someBootstrapRecord, version, checkpoint: { ...checkpoint, ...other } })
    end.records(records)
    return end.close().subarray(0, -backupHashBytes)
  }
  const withEnd = (end: Buffer) => readWhole(sealed(Buffer.concat([...parts, end])))
  await t.rejects(withEnd(endOf({ index: asIndex(9) })), /ends at entry 10, and the block names entry 9/)
  await t.rejects(withEnd(endOf({ chain: 'cd'.repeat(16) })), /does not match its end block/)
  t.equal((await withEnd(endOf({}))).length, 2)
})

t.test('a missing file and a directory are rejected with the reason', async (t) => {
  await t.rejects(hashBackup(`${path}.missing`), { code: 'backup_damaged', message: /ENOENT/ })
  await t.rejects(hashBackup(temporaryDirectory(t)), { code: 'backup_damaged', message: /not a file/ })
})
