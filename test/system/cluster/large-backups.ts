// Builds the backups of large clusters without running one, by repeating a record of a small lock table.
import assert from 'node:assert/strict'
import { asDigest, asIndex, asLockName, asRequestId, asSequence, asTerm, asToken } from '../../../src/base/ids.ts'
import { encodeRecord, hashRecord } from '../../../src/codec/record.ts'
import { releasesPerBlock } from '../../../src/lockfsm/dedup/release-blocks.ts'
import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { countersRecord } from '../../../src/lockfsm/state/records.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { initialConfiguration } from '../../../src/raft/configuration.ts'
import { BackupEncoder } from '../../../src/storage/backup-format.ts'
import { chainStart } from '../../../src/storage/log-record.ts'
import { Table } from '../../modules/lockfsm/table.ts'
import { someBootstrapRecord } from '../../modules/storage/builders.ts'
import { toRecords } from '../../support/lockfsm/records.ts'

interface Size {
  readonly count: number
  readonly nameLength: number
}

const recordsPerBlock = 400
const jobs = 200

export function backupOfLocks({ count, nameLength }: Size): Buffer {
  const table = new Table()
  table.hold()
  const held = [...toRecords(table.state)].find((record) => record.kind === 'request') ?? assert.fail()
  return backupOf(table.state, count, (n) => ({ ...held, ...identifiers(n), lock: lockName(n, nameLength) }))
}

/** The long names are those of the owners. They all differ, because Node.js 26 stores equal ones only once. */
export function backupOfRuns({ count, nameLength }: Size): Buffer {
  const table = new Table()
  table.release(table.hold({ once: 'done' }).token)
  const run = [...toRecords(table.state)].find((record) => record.kind === 'run') ?? assert.fail()
  return backupOf(table.state, count, (n) => {
    const name = new Date(Date.UTC(2026, 0, 1, 0, n)).toISOString().replace('.000', '')
    const owner = String(n).padEnd(nameLength, 'x')
    return { ...run, ...identifiers(n), lock: asLockName(`job-${n % jobs}`), name, owner }
  })
}

/** The tombstones of the releases that a busy cluster has made in the last minute. */
export function backupOfReleases(count: number): Buffer {
  return backupOf(new Table().state, Math.ceil(count / releasesPerBlock), (number) => {
    const tokens = Array.from({ length: releasesPerBlock }, (_, index) => asToken(number * releasesPerBlock + index))
    return {
      kind: 'releaseBlock',
      bucket: 0,
      number,
      tokens,
      locks: tokens.map((token) => asLockName(`orders/${token}`)),
      requestIds: tokens.map((token) => asRequestId(String(token).padStart(22, 'r'))),
      sessions: tokens.map(() => null),
    }
  })
}

function identifiers(n: number) {
  return { sequence: asSequence(n), token: asToken(n), requestId: asRequestId(`request-${n}`) }
}

function lockName(n: number, length: number) {
  return asLockName(String(n).padEnd(length, 'x'))
}

function backupOf(state: LockState, count: number, recordAt: (n: number) => StateRecord): Buffer {
  const counters = { ...countersRecord(state), nextSequence: asSequence(count + 1), nextToken: asToken(count + 1) }
  // The limit of a large node, under which no run was evicted.
  const capacity = [...toRecords(state)].flatMap((record) =>
    record.kind === 'nodeEpoch' ? [{ ...record, memoryBytes: 2 ** 32 }] : [],
  )
  const records = [counters, ...capacity].map(encodeRecord)
  for (let n = 1; n <= count; n++) records.push(encodeRecord(recordAt(n)))
  const checkpoint = {
    index: asIndex(1),
    term: asTerm(1),
    time: state.time,
    chain: chainStart,
    digest: asDigest(records.reduce((sum, record) => (sum + hashRecord(record)) % 2 ** 48, 0)),
    records: records.length,
    oldestBucket: 0,
    configuration: initialConfiguration(someBootstrapRecord.members),
  }
  const encoder = new BackupEncoder()
  const blocks = [encoder.open({ ...someBootstrapRecord, checkpoint, version: state.version })]
  for (let first = 0; first < records.length; first += recordsPerBlock)
    blocks.push(encoder.records(records.slice(first, first + recordsPerBlock)))
  return Buffer.concat([...blocks, encoder.close()])
}
