// A sample state record of every kind, and a generator of random records.
import { fc } from '../../support/fast-check.ts'
import {
  asClusterTime,
  asClusterVersion,
  asLockName,
  asNodeId,
  asRequestId,
  asProcessEpoch,
  asSequence,
  asSessionId,
  asToken,
  firstClusterVersion,
} from '../../../src/base/ids.ts'
import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { count } from './arbitraries.ts'
import { defaultStoredOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { grantEndReasons, modes, enumValues, takenReasons } from '../../../src/base/enums.ts'

const lock = asLockName('jobs/nightly')
const session = asSessionId('s-17')
const requestId = asRequestId('r-1234567890abcdef')
const time = asClusterTime(70_000)
const attempt = {
  node: asNodeId('n1'),
  epoch: asProcessEpoch(2),
  number: 300,
  carriedAt: time,
  pollUntil: asClusterTime(80_000),
}

const living = {
  sequence: asSequence(18),
  requestId,
  metadata: '{"a":1}',
  ttlMs: 30_000,
  deadline: asClusterTime(100_000),
  reclaimAt: null,
}

export const records: Readonly<Record<string, StateRecord>> = {
  counters: {
    kind: 'counters',
    time,
    nextSequence: asSequence(19),
    nextToken: asToken(2 ** 33),
    nextEnding: 3,
    version: firstClusterVersion,
    sweep: null,
    breaks: null,
    quarantineUntil: null,
    quarantinedScopes: null,
    pauses: null,
    requiresAccess: false,
    tombstoneCharges: null,
  },
  nodeEpoch: {
    kind: 'nodeEpoch',
    node: asNodeId('n2'),
    epoch: asProcessEpoch(4),
    number: 70_000,
    memoryBytes: null,
    shortage: null,
  },
  session: {
    kind: 'session',
    ...living,
    openedTtlMs: 20_000,
    name: 'worker 7',
    attempts: [{ node: asNodeId('n3'), epoch: asProcessEpoch(1), number: 5 }],
    claimed: true,
    lost: 0,
    supportsRevoke: false,
    taken: null,
    revocation: null,
    closure: null,
    cleanupAt: null,
    identity: null,
  },
  wait: {
    kind: 'request',
    isMultiplexed: false,
    ...defaultStoredOptions,
    ...living,
    lock,
    session,
    owner: 'worker ö',
    askedTtlMs: null,
    ttlMs: null,
    attempts: [attempt],
    answeredAttempts: [],
    token: null,
    since: time,
    claimed: false,
  },
  grant: {
    kind: 'request',
    isMultiplexed: false,
    ...defaultStoredOptions,
    ...living,
    lock,
    session: null,
    owner: null,
    askedTtlMs: 10_000,
    attempts: [],
    answeredAttempts: [{ node: asNodeId('n1'), epoch: asProcessEpoch(2), number: 300 }],
    token: asToken(99),
    since: time,
    reclaimAt: asClusterTime(72_000),
    claimed: false,
  },
  released: { kind: 'rememberedRequest', bucket: 7, session, requestId, how: 'released', token: asToken(98) },
  refused: {
    kind: 'rememberedRequest',
    bucket: 7,
    session: null,
    requestId,
    how: 'cancelled_before_arrival',
    token: null,
  },
  rememberedOpening: { kind: 'rememberedOpening', bucket: 7, requestId, session },
  releasedToken: { kind: 'releasedToken', bucket: 7, token: asToken(98), lock },
  releaseBlock: {
    kind: 'releaseBlock',
    bucket: 7,
    number: 2,
    tokens: [asToken(98), asToken(2 ** 33)],
    locks: [lock, asLockName('x')],
    requestIds: [requestId, asRequestId('r-2')],
    sessions: [null, session],
  },
  endedToken: {
    kind: 'endedToken',
    token: asToken(97),
    lock,
    endedBy: 'unclaimed',
    reason: null,
    endedAt: time,
    ordinal: 2,
  },
}

const orNull = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: null })
const kind = <Kind extends string>(name: Kind) => fc.constant(name)
const text = fc.string({ unit: 'grapheme', maxLength: 40 })
const node = fc.stringMatching(/^[A-Za-z0-9._-]{1,32}$/).map(asNodeId)
const anyId = fc.stringMatching(/^[A-Za-z0-9._:-]{1,128}$/).map(asRequestId)
const anySession = fc.nat().map((sequence) => asSessionId(`s-${sequence}`))
const anyTime = count.map(asClusterTime)
const commandId = { node, epoch: count.map(asProcessEpoch), number: count }
const fields = {
  sequence: count.map(asSequence),
  requestId: anyId,
  metadata: orNull(text),
  reclaimAt: orNull(anyTime),
  claimed: fc.boolean(),
}
const token = count.map(asToken)
const anyLock = text.map(asLockName)

export const anyRecord: fc.Arbitrary<StateRecord> = fc.oneof(
  fc.record({
    kind: kind('counters'),
    time: anyTime,
    nextSequence: fields.sequence,
    nextToken: token,
    nextEnding: count,
    version: fc.integer({ min: 1, max: 2 ** 16 - 1 }).map(asClusterVersion),
    tombstoneCharges: orNull(fc.array(fc.record({ bucket: count, identity: text, count, bytes: count }))),
    requiresAccess: fc.boolean(),
    breaks: orNull(fc.array(fc.record({ lock: anyLock, below: token, reason: orNull(text) }))),
    quarantineUntil: orNull(anyTime),
    quarantinedScopes: orNull(fc.array(fc.record({ name: anyLock, isPrefix: fc.boolean(), until: anyTime }))),
    pauses: orNull(
      fc.array(
        fc.record({
          name: anyLock,
          isPrefix: fc.boolean(),
          reason: orNull(text),
          owner: orNull(text),
          identity: orNull(text),
          pausedAt: count,
          until: orNull(anyTime),
        }),
      ),
    ),
    sweep: orNull(
      fc.record({
        session: count,
        sequence: count,
        lostNodes: fc.array(fc.record(commandId)),
        identities: fc.array(fc.record({ identity: text, before: fields.sequence })),
      }),
    ),
  }),
  fc.record({
    kind: kind('nodeEpoch'),
    ...commandId,
    memoryBytes: orNull(count),
    shortage: fc.constantFrom(null, 'disk' as const, 'memory' as const),
  }),
  fc.record({
    kind: kind('session'),
    identity: fc.constantFrom(null, 'billing'),
    lost: fc.constantFrom(0, 1, 2 ** 31),
    supportsRevoke: fc.boolean(),
    closure: orNull(
      fc.record({
        isForced: fc.boolean(),
        by: orNull(fc.record({ identity: orNull(text), mayOperate: fc.boolean(), limit: orNull(count) })),
      }),
    ),
    cleanupAt: orNull(anyTime),
    taken: orNull(
      fc.array(
        fc.record({
          token,
          endedBy: fc.constantFrom(...enumValues(takenReasons)),
          reason: orNull(text),
          listedUntil: anyTime,
        }),
      ),
    ),
    revocation: orNull(fc.record({ reason: orNull(text) })),
    ...fields,
    openedTtlMs: count,
    ttlMs: count,
    deadline: anyTime,
    name: orNull(text),
    attempts: fc.array(fc.record(commandId), { maxLength: 8 }),
  }),
  fc.record({
    kind: kind('request'),
    minHoldMs: fc.constantFrom(0, 1, 2 ** 31),
    maxHoldMs: fc.constantFrom(0, 1, 2 ** 31),
    identity: fc.constantFrom(null, 'billing'),
    once: orNull(
      fc.record({
        run: text,
        maxAttempts: count,
        attempt: count,
        at: count,
        retryMs: count,
        mustConfirm: fc.boolean(),
        keep: fc.boolean(),
      }),
    ),
    lockDelayMs: fc.constantFrom(0, 1, 2 ** 31),
    others: fc.option(fc.array(fc.constant(lock), { minLength: 1, maxLength: 3 })),
    revision: fc.constantFrom(0, 1, 2 ** 40),
    revocation: orNull(fc.record({ reason: orNull(text) })),
    isMultiplexed: fc.boolean(),
    key: fc.option(fc.record({ value: fc.string({ unit: 'binary-ascii' }), isOverwritten: fc.boolean() }), {
      nil: undefined,
    }),
    mode: fc.constantFrom(...modes),
    permits: fc.constantFrom(0, 3),
    limit: fc.constantFrom(0, 2 ** 20),
    fence: orNull(token),
    ...fields,
    lock: anyLock,
    session: orNull(anySession),
    owner: orNull(text),
    askedTtlMs: orNull(count),
    ttlMs: orNull(count),
    attempts: fc.array(fc.record({ ...commandId, carriedAt: anyTime, pollUntil: anyTime }), { maxLength: 8 }),
    answeredAttempts: fc.array(fc.record(commandId), { maxLength: 8 }),
    token: orNull(token),
    since: anyTime,
    deadline: orNull(anyTime),
  }),
  fc.record({
    kind: kind('rememberedRequest'),
    bucket: count,
    session: orNull(anySession),
    requestId: anyId,
    how: fc.constantFrom(...enumValues(grantEndReasons)),
    token,
  }),
  fc.record({
    kind: kind('rememberedRequest'),
    bucket: count,
    session: orNull(anySession),
    requestId: anyId,
    how: fc.constantFrom('withdrawn' as const, 'cancelled_before_arrival' as const),
    token: fc.constant(null),
  }),
  fc.record({ kind: kind('rememberedOpening'), bucket: count, requestId: anyId, session: anySession }),
  fc.record({
    kind: kind('group'),
    ...{ sequence: fields.sequence, name: anyLock, partitions: count, identity: fc.constantFrom(null, 'billing') },
  }),
  fc.record({
    kind: kind('schedule'),
    ...{ sequence: fields.sequence, lock: anyLock, dueAt: count, requested: fc.array(text, { maxLength: 3 }) },
    identity: fc.constantFrom(null, 'billing'),
    expression: fc.option(fc.record({ cron: text, timeZone: text })),
    previousExpression: fc.option(fc.record({ cron: text, timeZone: text })),
  }),
  fc.record({
    kind: kind('run'),
    ...{ sequence: fields.sequence, lock: anyLock, name: text, isDone: fc.boolean(), attempt: count },
    ...{ maxAttempts: count, requestId: anyId, owner: orNull(text), token, startedAt: count, endedAt: count },
    ...{ interruptions: count, retryAt: orNull(count.map(asClusterTime)), keep: fc.boolean() },
    ...{ jobFailures: count, jobSucceededAt: count, firstToken: orNull(token), givenUpBy: orNull(token) },
    failures: orNull(
      fc.array(
        fc.record({
          ...{ attempt: count, owner: orNull(text), endedAt: count, cause: orNull(text), isCounted: fc.boolean() },
          endedBy: fc.constantFrom(...enumValues(grantEndReasons)),
        }),
        { maxLength: 3 },
      ),
    ),
    identity: fc.constantFrom(null, 'billing'),
    endedBy: fc.constantFrom(...enumValues(grantEndReasons)),
  }),
  fc.record({ kind: kind('identities'), revision: count, document: text }),
  fc.record({ kind: kind('keyUses'), uses: fc.array(fc.record({ id: anyId, at: count }), { maxLength: 3 }) }),
  fc.record({ kind: kind('releasedToken'), bucket: count, token, lock: anyLock }),
  fc
    .tuple(count, count, fc.array(fc.tuple(token, anyLock, anyId, orNull(anySession)), { maxLength: 8 }))
    .map(([bucket, number, releases]) => ({
      kind: 'releaseBlock' as const,
      bucket,
      number,
      tokens: releases.map(([each]) => each),
      locks: releases.map(([, each]) => each),
      requestIds: releases.map(([, , each]) => each),
      sessions: releases.map(([, , , each]) => each),
    })),
  fc.record({
    kind: kind('endedToken'),
    token,
    lock: anyLock,
    endedBy: fc.constantFrom('expired', 'session_closed', 'unclaimed', 'broken', 'max_hold'),
    reason: orNull(text),
    endedAt: anyTime,
    ordinal: count,
  }),
)
