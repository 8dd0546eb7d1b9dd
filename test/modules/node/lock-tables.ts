// Lock tables that hold locks, and their checkpoints, for tests of code that stores, sends or loads records.
import { createDigestBuilder, digestLoaded } from '../../../src/codec/digest.ts'
import { encodeRecord } from '../../../src/codec/record.ts'
import type { RecordBytes } from '../../../src/codec/record.ts'
import {
  asClusterTime,
  asDiskId,
  asIndex,
  asLockName,
  asNodeId,
  asRequestId,
  asProcessEpoch,
  asSessionId,
  asTerm,
} from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { initialConfiguration } from '../../../src/raft/configuration.ts'
import type { Checkpoint } from '../../../src/codec/checkpoint.ts'

const submittedAt = asClusterTime(0)

/** A table with one session that holds `locks` locks. */
export function lockTable(locks: number): LockState {
  const state = createState(defaultLimits)
  const opening = { requestId: asRequestId('opening'), ttlMs: 30_000, name: null, metadata: null, submittedAt }
  run(state, { kind: 'openSession', supportsRevoke: false, ...opening })
  for (let number = 1; number <= locks; number++) hold(state, `lock-${number}`)
  return state
}

/** The session acquires one more lock. */
export function hold(state: LockState, lock: string): void {
  const session = asSessionId('s-1')
  const how = { ttlMs: null, waitMs: 0, pollMs: 0, owner: null, metadata: null } as const
  run(state, {
    kind: 'acquire',
    isMultiplexed: false,
    ...defaultLockOptions,
    lock: asLockName(lock),
    session,
    requestId: asRequestId(lock),
    ...how,
    submittedAt,
  })
}

/** Applies a command of n1 in its first epoch. */
export function run(state: LockState, command: Command): void {
  const node = asNodeId('n1')
  const number = (state.epochs.get(node)?.number ?? 0) + 1
  apply(state, { time: state.time, commands: [{ commandId: { node, epoch: asProcessEpoch(1), number }, command }] })
}

export function recordsOf(state: LockState): readonly RecordBytes[] {
  return inKeyOrder([...toRecords(state)].map(encodeRecord))
}

/** A checkpoint of these records, even if they are invalid. */
export function checkpointOf(records: readonly RecordBytes[], place: Partial<Checkpoint> = {}): Checkpoint {
  const builder = createDigestBuilder()
  // The digest needs the decoded record only to find its bucket, and there are no buckets here.
  const anyRecord: StateRecord = {
    kind: 'nodeEpoch',
    node: asNodeId('n1'),
    epoch: asProcessEpoch(1),
    number: 0,
    memoryBytes: null,
    shortage: null,
  }
  for (const bytes of records) digestLoaded(builder, anyRecord, bytes)
  return {
    index: asIndex(10),
    term: asTerm(1),
    time: asClusterTime(0),
    chain: '00112233445566778899aabbccddeeff',
    digest: builder.digest,
    records: builder.records,
    oldestBucket: 0,
    configuration: initialConfiguration([{ id: asNodeId('n1'), diskId: asDiskId('n1.1') }]),
    ...place,
  }
}

/** The table as text, to compare it with another. */
export function textOf(state: LockState): string {
  return recordsOf(state)
    .map(({ key, value }) => Buffer.concat([key, value]).toString('hex'))
    .join('\n')
}

function inKeyOrder(records: readonly RecordBytes[]): readonly RecordBytes[] {
  return [...records].sort((a, b) => Buffer.compare(a.key, b.key))
}
