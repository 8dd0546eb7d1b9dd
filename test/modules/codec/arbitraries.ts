// fast-check generators for every kind of command, message and frame, with fields up to their limits.
import { fc } from '../../support/fast-check.ts'
import { rejectReasons } from '../../../src/codec/frame.ts'
import type { LinkFrame, ReplaceRejectionReason } from '../../../src/codec/frame.ts'
import type { Handshake } from '../../../src/codec/handshake.ts'
import { firstRelease, protocolVersion } from '../../../src/codec/handshake.ts'
import type { SnapshotFrame } from '../../../src/codec/snapshot-frame.ts'
import {
  asClusterId,
  asClusterTime,
  asDigest,
  asDiskId,
  asIndex,
  asLockName,
  asNodeId,
  asRequestId,
  asProcessEpoch,
  asSequence,
  asSessionId,
  asTerm,
  asToken,
  asClusterVersion,
} from '../../../src/base/ids.ts'
import type { Command, NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import type { Entry, EntryNote } from '../../../src/raft/entry.ts'
import type { Message } from '../../../src/raft/message.ts'
import type { BootstrapRecord } from '../../../src/codec/bootstrap-record.ts'
import type { Checkpoint } from '../../../src/codec/checkpoint.ts'
import { modes } from '../../../src/base/enums.ts'

/** Small numbers, the boundaries of MessagePack's number formats, and anything up to the largest safe integer. */
export const count = fc.oneof(
  fc.nat(300),
  fc.constantFrom(0, 127, 128, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER),
  fc.maxSafeNat(),
)
const text = fc.oneof(fc.string({ maxLength: 40 }), fc.string({ unit: 'grapheme', maxLength: 40 }))
const orNull = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: null })

const node = fc.stringMatching(/^[A-Za-z0-9._-]{1,32}$/).map(asNodeId)
const epoch = count.map(asProcessEpoch)
const session = fc.nat().map((sequence) => asSessionId(`s-${sequence}`))
const requestId = fc.stringMatching(/^[A-Za-z0-9._:-]{1,128}$/).map(asRequestId)
const lock = fc.oneof(fc.constant('/'.repeat(512)), text).map(asLockName)
const token = count.map(asToken)
const time = count.map(asClusterTime)
const index = count.map(asIndex)
const term = count.map(asTerm)
const clusterId = fc.stringMatching(/^[0-9a-f]{32}$/).map(asClusterId)

const kind = <Kind extends string>(name: Kind) => fc.constant(name)

const keyValue = fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes).toString('latin1'))
const keyChange = fc.oneof(
  fc.record({ kind: kind('create'), value: keyValue, ttlMs: orNull(count) }),
  fc.record({ kind: kind('update'), value: orNull(keyValue), ttlMs: fc.oneof(orNull(count), kind('keep')) }),
  fc.record({ kind: kind('delete') }),
)
const keyState = fc.oneof(kind('free'), kind('native'), fc.record({ token, revision: count }))

export const command: fc.Arbitrary<Command> = fc.oneof(
  fc.record({ kind: kind('nodeStarted') }),
  fc.record({ kind: kind('nodeLost'), node, epoch, number: count }),
  fc.record({
    kind: kind('openSession'),
    supportsRevoke: fc.boolean(),
    requestId,
    ttlMs: count,
    name: orNull(text),
    metadata: orNull(text),
    submittedAt: time,
  }),
  fc.record({
    kind: kind('renewSessions'),
    renewals: fc.array(fc.record({ session, ttlMs: orNull(count) }), { maxLength: 20 }),
  }),
  fc.record({ kind: kind('closeSession'), session }),
  fc.record({ kind: kind('forceCloseSession'), session }),
  fc.record({
    kind: kind('closeSession'),
    session,
    by: fc.record({ identity: orNull(requestId), mayOperate: fc.boolean(), limit: orNull(count) }),
  }),
  fc.record({ kind: kind('requireAccess') }),
  fc.record({ kind: kind('setIdentities'), replaces: count, document: fc.json() }),
  fc.record({ kind: kind('recordKeyUses'), ids: fc.array(requestId), at: count }),
  fc.record({ kind: kind('endWaits'), identity: requestId }),
  fc.record({
    kind: kind('startQuarantine'),
    durationMs: count,
    scopes: fc.option(fc.array(fc.record({ name: lock, isPrefix: fc.boolean(), durationMs: count }))),
  }),
  fc.record({ kind: kind('shortenQuarantine'), remainingMs: count }),
  fc.record({
    kind: kind('pause'),
    submittedAt: time,
    name: lock,
    isPrefix: fc.boolean(),
    durationMs: orNull(count),
    reason: orNull(requestId),
    owner: orNull(requestId),
    at: count,
    mayShorten: fc.constantFrom(undefined, true as const),
  }),
  fc.record({ kind: kind('resume'), submittedAt: time, name: lock, isPrefix: fc.boolean() }),
  fc.record({ kind: kind('restoreRuns'), runs: fc.constant([]) }),
  fc.record({ kind: kind('downgrade'), lock, token }),
  fc.record({
    kind: kind('nodeCapacity'),
    memoryBytes: orNull(count),
    shortage: fc.constantFrom(null, 'disk' as const, 'memory' as const),
  }),
  fc.record({ kind: kind('releaseAll'), grants: fc.array(fc.record({ lock, token })), session: orNull(session) }),
  fc.record({ kind: kind('proclaim'), lock, token, metadata: orNull(text), revision: orNull(fc.nat()) }),
  fc.record({ kind: kind('revokeRenewals'), session, reason: orNull(text) }),
  fc.record({
    kind: kind('revokeLock'),
    lock,
    token: orNull(token),
    reason: orNull(text),
    mayRevokeAnySession: fc.boolean(),
  }),
  fc.record({ kind: kind('breakLock'), lock, token: orNull(token), reason: orNull(text) }),
  fc.record({
    kind: kind('acquire'),
    isMultiplexed: fc.boolean(),
    minHoldMs: fc.constantFrom(0, 1, 2 ** 31),
    maxHoldMs: fc.constantFrom(0, 1, 2 ** 31),
    once: orNull(
      fc.record({
        run: text,
        maxAttempts: count,
        attempt: count,
        at: count,
        retryMs: fc.nat(),
        mustConfirm: fc.boolean(),
        keep: fc.boolean(),
      }),
    ),
    lockDelayMs: fc.constantFrom(0, 1, 2 ** 31),
    others: fc.option(fc.array(lock, { minLength: 1, maxLength: 3 })),
    lock,
    session: orNull(session),
    requestId,
    mode: fc.constantFrom(...modes),
    permits: fc.constantFrom(0, 3),
    limit: fc.constantFrom(0, 2 ** 20),
    ttlMs: orNull(count),
    waitMs: count,
    pollMs: count,
    owner: orNull(text),
    metadata: orNull(text),
    submittedAt: time,
  }),
  fc.record({
    kind: kind('release'),
    lock,
    token,
    session: orNull(session),
    lacksOutcome: fc.constantFrom(undefined, true),
  }),
  fc.record({
    kind: kind('releaseFailed'),
    lock,
    token,
    session: orNull(session),
    cause: orNull(text),
    isInterrupted: fc.boolean(),
  }),
  fc.record({ kind: kind('confirmRun'), lock, token }),
  fc.record({ kind: kind('forgetRuns'), lock, run: orNull(text) }),
  fc.record({
    kind: kind('announceSchedule'),
    lock,
    dueAt: orNull(count),
    expression: fc.option(fc.record({ cron: fc.string(), timeZone: fc.string() }), { nil: undefined }),
  }),
  fc.record({
    kind: kind('changeLocks'),
    keys: fc.array(fc.record({ lock, expected: keyState, change: orNull(keyChange) }), { maxLength: 3 }),
    owner: orNull(text),
    submittedAt: time,
    validity: fc.option(fc.record({ term, until: time }), { nil: undefined }),
  }),
  fc.record({ kind: kind('retireGroup'), group: lock }),
  fc.record({ kind: kind('retryRun'), lock, run: orNull(text) }),
  fc.record({ kind: kind('runNow'), lock, run: text }),
  fc.record({ kind: kind('renewGrant'), lock, token, ttlMs: orNull(count) }),
  fc.record({ kind: kind('cancelRequest'), lock, session: orNull(session), requestId }),
  fc.record({
    kind: kind('withdraw'),
    attempts: fc.array(
      fc.record({
        of: fc.constantFrom('acquire' as const, 'openSession' as const),
        session: orNull(session),
        requestId,
        number: count,
      }),
      { maxLength: 20 },
    ),
  }),
)

export const numberedCommand: fc.Arbitrary<NumberedCommand> = fc.record({
  commandId: fc.record({ node, epoch, number: count }),
  command,
})

const diskId = fc.stringMatching(/^[0-9a-f]{32}$/).map(asDiskId)

const address = fc.constantFrom('a:1', '[::1]:7200', 'locks-3.example:65535')
const configuration = fc.array(fc.record({ id: node, diskId, address: orNull(address), isLearner: fc.boolean() }), {
  maxLength: 9,
})

/** An entry's note, which is usually absent, as in a real log. */
const note: fc.Arbitrary<{ note?: EntryNote }> = fc.oneof(
  { weight: 3, arbitrary: fc.constant({}) },
  fc.record({ note: fc.record({ kind: kind('checkpoint') }) }),
  fc.record({ note: fc.record({ kind: kind('memberReplaced'), member: node, diskId }) }),
  fc.record({
    note: fc.record({
      kind: kind('membersChanged'),
      change: fc.constantFrom('add', 'promote', 'remove', 'move'),
      member: node,
      configuration,
    }),
  }),
)

/** Entries with consecutive indices: a message carries only the first one. */
const entriesAfter = (prevLogIndex: number): fc.Arbitrary<readonly Entry[]> =>
  fc
    .array(fc.tuple(fc.record({ term, time, payload: fc.uint8Array({ maxLength: 100 }) }), note), { maxLength: 10 })
    .map((entries) =>
      entries.map(([entry, mark], position) => ({ index: asIndex(prevLogIndex + 1 + position), ...entry, ...mark })),
    )

const appendEntries = fc.maxSafeNat().chain((before) => {
  const prevLogIndex = asIndex(Math.min(before, Number.MAX_SAFE_INTEGER - 100))
  return fc.record({
    kind: kind('appendEntries'),
    term,
    prevLogIndex: fc.constant(prevLogIndex),
    prevLogTerm: term,
    entries: entriesAfter(prevLogIndex),
    leaderCommit: index,
    round: count,
  })
})

export const message: fc.Arbitrary<Message> = fc.oneof(
  fc.record({ kind: kind('preVote'), term, preVoteRound: count, lastLogIndex: index, lastLogTerm: term }),
  fc.record({ kind: kind('preVoteResponse'), term, preVoteRound: count, granted: fc.boolean() }),
  fc.record({ kind: kind('requestVote'), term, lastLogIndex: index, lastLogTerm: term, transfer: fc.boolean() }),
  fc.record({ kind: kind('requestVoteResponse'), term, granted: fc.boolean() }),
  appendEntries,
  fc.record({ kind: kind('appendAccepted'), term, round: count, matchIndex: index }),
  fc.record({
    kind: kind('appendRejected'),
    term,
    round: count,
    rejectedIndex: index,
    hintIndex: index,
    hintTerm: term,
  }),
  fc.record({ kind: kind('timeoutNow'), term, lastLogIndex: index }),
  fc.record({ kind: kind('readIndex'), term, id: count }),
  fc.record({ kind: kind('readIndexResponse'), term, id: count, index: orNull(index) }),
)

const limit = count.map((value) => Math.max(1, value))
const limits = fc.dictionary(fc.stringMatching(/^[a-z]{1,20}Max$/), limit, { maxKeys: 10 })
const sha256 = fc.stringMatching(/^[0-9a-f]{64}$/)

const bootstrapRecord: fc.Arbitrary<BootstrapRecord> = fc.record({
  clusterId,
  members: fc.uniqueArray(fc.record({ id: node, diskId }), {
    selector: ({ id }) => id,
    minLength: 1,
    maxLength: 5,
  }),
  limits,
  restored: orNull(fc.record({ from: clusterId, sha256, firstToken: token, firstSequence: count.map(asSequence) })),
})

const handshake: fc.Arbitrary<Handshake> = fc
  .record({
    version: fc.constant(protocolVersion),
    node,
    diskId,
    epoch,
    httpUrl: fc.webUrl(),
    address: orNull(address),
    memberSince: index,
    disk: fc.record({ term, lastIndex: index }),
    now: orNull(fc.record({ term, lastIndex: fc.nat().map(asIndex) })),
    bootstrap: fc.record({
      members: fc.constantFrom('n1', 'n1,n2,n3'),
      limits,
      backup: orNull(sha256),
      clusterId: orNull(clusterId),
      record: orNull(bootstrapRecord),
      bootstrapped: fc.boolean(),
    }),
    releaseInfo: fc.record({
      release: fc.stringMatching(/^\d\.\d+\.\d(-\w{1,9})?$/),
      maxVersion: fc.integer({ min: 2, max: 99 }).map(asClusterVersion),
    }),
  })
  // Only a member of a bootstrapped cluster reports its release and its current log end.
  .map((drawn) => (drawn.bootstrap.bootstrapped ? drawn : { ...drawn, releaseInfo: firstRelease, now: null }))

const checkpoint: fc.Arbitrary<Checkpoint> = fc.record({
  index,
  term,
  time,
  chain: fc.stringMatching(/^[0-9a-f]{32}$/),
  digest: count.map(asDigest),
  records: count,
  oldestBucket: count,
  configuration,
})

const recordBytes = fc.record({
  key: fc.uint8Array({ maxLength: 40 }),
  value: fc.uint8Array({ maxLength: 100 }),
})

const snapshotFrame: fc.Arbitrary<SnapshotFrame> = fc.oneof(
  fc.record({ kind: kind('snapshotOffer'), transfer: count, clusterId, term, checkpoint }),
  fc.record({
    kind: kind('snapshotChunk'),
    transfer: count,
    number: count,
    records: fc.array(recordBytes, { maxLength: 10 }),
  }),
  fc.record({ kind: kind('snapshotEnd'), transfer: count, chunks: count }),
  fc.record({
    kind: kind('snapshotReply'),
    transfer: count,
    number: count,
    result: fc.constantFrom('taken' as const, 'installed' as const, 'refused' as const),
  }),
  fc.record({ kind: kind('snapshotWanted') }),
)

const refusals: readonly ReplaceRejectionReason[] = [
  'notLeader',
  'transferring',
  'unknownMember',
  'takingOver',
  'underWay',
  'alreadyCurrent',
]

export const frame: fc.Arbitrary<LinkFrame> = fc.oneof(
  fc.record({ kind: kind('hello'), to: node, from: handshake }),
  fc.record({ kind: kind('welcome'), from: handshake }),
  fc.record({
    kind: kind('rejected'),
    reason: fc.constantFrom(...rejectReasons),
    detail: text,
    absentAt: orNull(index),
  }),
  fc.record({
    kind: kind('description'),
    node,
    diskId,
    maxVersion: count.map(asClusterVersion),
    record: orNull(bootstrapRecord),
    isJoining: fc.boolean(),
    joins: orNull(clusterId),
    index,
    configuration,
    memoryBytes: orNull(count),
  }),
  fc.record({ kind: kind('bootstrapUpdate'), clusterId: orNull(clusterId), bootstrapped: fc.boolean() }),
  {
    weight: 4,
    arbitrary: fc.record({ kind: kind('raft'), voter: orNull(fc.record({ disk: diskId, since: index })), message }),
  },
  fc.record({
    kind: kind('forward'),
    batch: count,
    commands: fc.array(fc.uint8Array({ maxLength: 200 }), { maxLength: 10 }),
  }),
  fc.record({
    kind: kind('forwardRefused'),
    batch: count,
    reason: fc.constantFrom('no_leader' as const, 'overloaded' as const, 'disk_low' as const),
    numbers: fc.array(count, { maxLength: 20 }),
  }),
  fc.record({ kind: kind('transferRequest'), to: orNull(node) }),
  fc.record({ kind: kind('keepalive') }),
  fc.record({ kind: kind('replaceRequest'), member: node, diskId }),
  fc.record({ kind: kind('replaceRefused'), member: node, diskId, reason: fc.constantFrom(...refusals) }),
  fc.record({ kind: kind('digest'), index, digest: count.map(asDigest) }),
  { weight: 3, arbitrary: snapshotFrame },
)
