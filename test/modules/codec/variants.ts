// Sample values that differ from samples.ts and records.ts in every optional field, and that cover every enum value
// encoded as a number. A missing kind is a compile error.
import type { LinkFrame } from '../../../src/codec/frame.ts'
import { firstRelease, protocolVersion } from '../../../src/codec/handshake.ts'
import {
  asClusterId,
  asClusterTime,
  asClusterVersion,
  asDigest,
  asDiskId,
  asIndex,
  asLockName,
  asNodeId,
  asProcessEpoch,
  asRequestId,
  asSequence,
  asSessionId,
  asTerm,
  asToken,
} from '../../../src/base/ids.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { defaultLockOptions, defaultStoredOptions } from '../../../src/lockfsm/state/lock-options.ts'
import type { Message } from '../../../src/raft/message.ts'

type Variants<Of extends { readonly kind: string }> = {
  readonly [Kind in Of['kind']]: readonly Omit<Extract<Of, { readonly kind: Kind }>, 'kind'>[]
}

const lock = asLockName('b')
const session = asSessionId('s-300')
const requestId = asRequestId('r2')
const term = asTerm(300)
const index = asIndex(70_000)
const time = asClusterTime(2 ** 33)
const member = asNodeId('n2')
const diskId = asDiskId('5a'.repeat(16))
const clusterId = asClusterId('c3'.repeat(16))
const disk = { term, lastIndex: index }
const token = asToken(2 ** 40)

export const commands: Variants<Command> = {
  nodeStarted: [{}],
  nodeLost: [{ node: member, epoch: asProcessEpoch(2 ** 40), number: 2 ** 32 }],
  openSession: [false, true].map((supportsRevoke) => ({
    requestId,
    ttlMs: 1,
    name: null,
    metadata: null,
    submittedAt: time,
    supportsRevoke,
  })),
  revokeRenewals: [{ session, reason: 'stuck' }],
  renewSessions: [{ renewals: [] }],
  forceCloseSession: [{ session }],
  closeSession: [{ session }, { session, by: { identity: 'ann', mayOperate: true, limit: 5 } }],
  requireAccess: [{}],
  setIdentities: [{ replaces: 300, document: '{"identities":{}}' }],
  recordKeyUses: [{ ids: ['3f9c1a7be042'], at: 2 ** 41 }],
  endWaits: [{ identity: 'ann' }],
  startQuarantine: [
    { durationMs: 30_000, scopes: null },
    { durationMs: 30_000, scopes: [{ name: 'a/', isPrefix: true, durationMs: 60_000 }] },
  ],
  shortenQuarantine: [{ remainingMs: 0 }],
  pause: [
    {
      name: 'a/',
      isPrefix: true,
      durationMs: 60_000,
      reason: 'freeze',
      owner: 'ann',
      at: 1_800_000_000_000,
      submittedAt: time,
    },
    { name: 'a', isPrefix: false, durationMs: null, reason: null, owner: null, at: 0, submittedAt: time },
    {
      name: 'a/',
      isPrefix: false,
      durationMs: 1,
      reason: null,
      owner: null,
      at: 0,
      submittedAt: time,
      mayShorten: true,
    },
  ],
  resume: [{ name: 'a/', isPrefix: true, submittedAt: time }],
  restoreRuns: [{ runs: [] }],
  acquire: [
    {
      ...{ lock, session, requestId, ttlMs: null, waitMs: 0, pollMs: 50000 },
      ...{ owner: null, metadata: '{}', submittedAt: time, isMultiplexed: false },
      ...defaultLockOptions,
    },
    {
      ...{ lock, session, requestId, ttlMs: null, waitMs: 0, pollMs: 50000 },
      ...{ owner: null, metadata: null, submittedAt: time, isMultiplexed: false },
      ...{ ...defaultLockOptions, mode: 'permits', permits: 2, limit: 5 },
    },
    {
      ...{ lock, session, requestId, ttlMs: null, waitMs: 0, pollMs: 50000 },
      ...{ owner: null, metadata: null, submittedAt: time, isMultiplexed: false },
      ...{ ...defaultLockOptions, others: [asLockName('c'), asLockName('a')] },
    },
    {
      ...{ lock, session, requestId, ttlMs: null, waitMs: 1, pollMs: 1 },
      ...{ owner: null, metadata: null, submittedAt: time, isMultiplexed: true },
      ...defaultLockOptions,
    },
  ],
  nodeCapacity: [
    { memoryBytes: null, shortage: null },
    { memoryBytes: 2 ** 33, shortage: 'disk' },
    { memoryBytes: 1, shortage: 'memory' },
  ],
  downgrade: [{ lock, token }],
  proclaim: [
    { lock, token, metadata: null, revision: null },
    { lock, token, metadata: '{}', revision: 7 },
  ],
  revokeLock: [
    { lock, token: null, reason: null, mayRevokeAnySession: false },
    { lock, token, reason: 'stuck', mayRevokeAnySession: true },
  ],
  breakLock: [
    { lock, token: null, reason: null },
    { lock, token, reason: 'stuck' },
  ],
  release: [
    { lock, token, session: null },
    { lock, token, session: null, lacksOutcome: true },
  ],
  releaseFailed: [
    { lock, token, session, cause: null, isInterrupted: false },
    { lock, token, session, cause: 'why', isInterrupted: true },
  ],
  confirmRun: [{ lock, token }],
  forgetRuns: [
    { lock, run: null },
    { lock, run: 'monday' },
  ],
  announceSchedule: [
    { lock, dueAt: 2 ** 41, expression: undefined },
    { lock, dueAt: null, expression: undefined },
    { lock, dueAt: 2 ** 41, expression: { cron: '@daily', timeZone: 'UTC' } },
  ],
  retireGroup: [{ group: lock }],
  retryRun: [
    { lock, run: null },
    { lock, run: 'monday' },
  ],
  runNow: [{ lock, run: 'now' }],
  releaseAll: [{ grants: [{ lock, token }], session }],
  renewGrant: [{ lock, token, ttlMs: 5000 }],
  cancelRequest: [{ lock, session: null, requestId }],
  withdraw: [{ attempts: [] }],
  changeLocks: [
    { keys: [], owner: null, submittedAt: time, validity: undefined },
    {
      keys: [
        { lock, expected: 'native', change: null },
        { lock, expected: 'free', change: { kind: 'create', value: '\x00\xff', ttlMs: null } },
        { lock, expected: { token, revision: 0 }, change: { kind: 'update', value: null, ttlMs: 2 ** 40 } },
        { lock, expected: { token, revision: 1 }, change: { kind: 'update', value: '', ttlMs: 'keep' } },
        { lock, expected: { token, revision: 2 }, change: { kind: 'delete' } },
      ],
      owner: 'worker',
      submittedAt: time,
      validity: undefined,
    },
    { keys: [], owner: null, submittedAt: time, validity: { term: asTerm(7), until: asClusterTime(9) } },
  ],
}

export const messages: Variants<Message> = {
  preVote: [{ term, preVoteRound: 0, lastLogIndex: asIndex(0), lastLogTerm: asTerm(0) }],
  preVoteResponse: [{ term, preVoteRound: 0, granted: false }],
  requestVote: [{ term, lastLogIndex: index, lastLogTerm: term, transfer: true }],
  requestVoteResponse: [{ term, granted: true }],
  appendEntries: [{ term, prevLogIndex: index, prevLogTerm: term, leaderCommit: index, round: 1, entries: [] }],
  appendAccepted: [{ term, round: 1, matchIndex: asIndex(0) }],
  appendRejected: [{ term, round: 1, rejectedIndex: index, hintIndex: asIndex(0), hintTerm: asTerm(0) }],
  timeoutNow: [{ term, lastLogIndex: asIndex(0) }],
  readIndex: [{ term, id: 1 }],
  readIndexResponse: [{ term, id: 1, index }],
}

const handshake = {
  ...{ version: protocolVersion, node: member, diskId, epoch: asProcessEpoch(1), httpUrl: 'http://b:1', disk },
  bootstrap: {
    ...{ members: 'n2', limits: { a: 1, b: 2 }, backup: null, clusterId, bootstrapped: false },
    record: { clusterId, members: [{ id: member, diskId }], limits: {}, restored: null },
  },
  releaseInfo: firstRelease,
  now: null,
  address: null,
  memberSince: asIndex(0),
}

export const frames: Variants<LinkFrame> = {
  hello: [{ to: member, from: handshake }],
  welcome: [{ from: handshake }, { from: { ...handshake, address: 'b:2', memberSince: index } }],
  rejected: (
    [
      ...(['wrong_address', 'not_a_member', 'other_members', 'other_backup', 'foreign_cluster'] as const),
      ...(['stranger', 'old_run', 'replaced', 'lost_data'] as const),
    ] as const
  ).map((reason) => ({ reason, detail: '', absentAt: null })),
  bootstrapUpdate: [{ clusterId, bootstrapped: true }],
  raft: Object.entries(messages).flatMap(([kind, list]) =>
    list.map((fields) => ({ voter: null, message: { kind, ...fields } as Message })),
  ),
  forward: [{ batch: 2 ** 32, commands: [] }],
  forwardRefused: (['no_leader', 'overloaded', 'disk_low'] as const).map((reason) => ({
    ...{ batch: 1, reason, numbers: [] },
  })),
  transferRequest: [{ to: member }],
  keepalive: [{}],
  replaceRequest: [{ member, diskId }],
  replaceRefused: (
    ['notLeader', 'transferring', 'unknownMember', 'takingOver', 'underWay', 'alreadyCurrent'] as const
  ).map((reason) => ({ member, diskId, reason })),
  digest: [{ index, digest: asDigest(0) }],
  snapshotOffer: [
    {
      ...{ transfer: 1, clusterId, term },
      checkpoint: {
        ...{ index, term, time, chain: 'ab'.repeat(16), digest: asDigest(1), records: 1, oldestBucket: 0 },
        configuration: [],
      },
    },
  ],
  snapshotChunk: [{ transfer: 1, number: 1, records: [] }],
  snapshotEnd: [{ transfer: 1, chunks: 0 }],
  snapshotReply: (['taken', 'installed', 'refused'] as const).map((result) => ({ transfer: 1, number: 0, result })),
  snapshotWanted: [{}],
  inquiry: [{}],
  description: [
    {
      node: member,
      diskId,
      maxVersion: asClusterVersion(4),
      record: null,
      isJoining: true,
      joins: clusterId,
      index,
      configuration: [{ id: member, diskId, address: 'b:2', isLearner: true }],
      memoryBytes: 1,
    },
  ],
  changeRequest: [
    ...(['add', 'move'] as const).map((kind) => ({ kind, member, diskId, address: 'b:2' })),
    ...(['promote', 'remove'] as const).map((kind) => ({ kind, member, diskId })),
  ].map((change) => ({ id: 1, change, isForced: true })),
  changeRefused: [
    ...(['notLeader', 'transferring', 'takingOver', 'underWay', 'unknownMember', 'alreadyMember'] as const),
    ...(['tooMany', 'lastVoter', 'notCaughtUp', 'removeFirst', 'noMajority'] as const),
  ].map((reason) => ({ id: 1, reason, silent: [member] })),
  raiseRequest: [{ version: asClusterVersion(2), without: [member] }],
  healthReport: [
    { echo: null, delayMs: null, cause: null, canLead: true, relievedMs: 4, delays: null },
    { echo: 5, delayMs: 6, cause: 'cpu' as const, canLead: false, relievedMs: 0, delays: null },
    { echo: 5, delayMs: 6, cause: null, canLead: true, relievedMs: 0, delays: { disk: 1, cpu: 2, link: 6, local: 3 } },
  ].map((fields) => ({ sentAt: 1, lagMs: 2, localMs: 3, ...fields })),
  statusRequest: [{ id: 1 }],
  statusDetails: [true, false, false, false].map((flag, place) => ({
    ...{ id: 1, certificates: [], configErrors: [], lags: [], isReady: false, linked: [member] },
    ...{ redisAddresses: { redis: null, sentinel: null }, servesClients: flag, canVote: !flag, isStopPending: flag },
    sharedSettings: flag ? [{ setting: 'access_mode', value: 'open' }] : [],
    missingSources: place >= 2 ? ['issuer_keys:k8s'] : [],
    preferredLeaders: place === 3 ? [{ member, waitMs: 10_000 }] : [],
    slowLinks: place === 3 ? [member] : [],
  })),
}

const attempt = { node: member, epoch: asProcessEpoch(1), number: 1 }
const living = { sequence: asSequence(2 ** 33), requestId, metadata: null, reclaimAt: time }
const request = { kind: 'request', ...living, isMultiplexed: false } as const

const unrevoked = { supportsRevoke: false, taken: null, revocation: null, closure: null, cleanupAt: null }

/** Includes a record for every end reason, to pin its number. */
export const records: Readonly<Record<string, StateRecord>> = {
  session: {
    ...{ kind: 'session', ...living, openedTtlMs: 1, ttlMs: 1, deadline: time, name: null },
    ...{ attempts: [attempt, attempt], claimed: false, lost: 0, identity: null, ...unrevoked },
  },
  wait: {
    ...{
      kind: 'request',
      isMultiplexed: false,
      ...defaultStoredOptions,
      ...living,
      lock,
      session: null,
      owner: null,
      askedTtlMs: 1,
      ttlMs: 1,
      attempts: [],
    },
    ...{ answeredAttempts: [], token: null, since: time, deadline: null, claimed: true },
  },
  waitForSeveral: {
    ...{ ...request, lock, session, owner: null, askedTtlMs: null, ttlMs: null, attempts: [] },
    ...{ answeredAttempts: [], token: null, since: time, deadline: time, claimed: false },
    ...{ ...defaultStoredOptions, others: [asLockName('c')] },
  },
  multiplexedWait: {
    ...{ ...request, lock, session, owner: null, askedTtlMs: null, ttlMs: null, attempts: [] },
    ...{ answeredAttempts: [], token: null, since: time, deadline: time, claimed: false, isMultiplexed: true },
    ...defaultStoredOptions,
  },
  sharedGrant: {
    ...{ ...request, lock, session, owner: null, askedTtlMs: null, ttlMs: null, attempts: [] },
    ...{ answeredAttempts: [], token, since: time, deadline: null, claimed: true },
    ...{ ...defaultStoredOptions, mode: 'shared', fence: asToken(2 ** 33) },
  },
  run: {
    ...{ kind: 'run', sequence: living.sequence, lock, name: 'monday', isDone: true, attempt: 2, maxAttempts: 3 },
    ...{ requestId, owner: 'a', token, identity: null, endedBy: 'expired', startedAt: 2 ** 40, endedAt: 2 ** 41 },
    ...{ failures: null, interruptions: 0, retryAt: null, keep: false, jobFailures: 0, jobSucceededAt: 0 },
    ...{ firstToken: null, givenUpBy: null },
  },
  runInBackoff: {
    ...{ kind: 'run', sequence: living.sequence, lock, name: 'monday', isDone: false, attempt: 1, maxAttempts: 3 },
    ...{ requestId, owner: 'a', token, identity: null, endedBy: 'released', startedAt: 5, endedAt: 6 },
    failures: [{ attempt: 1, owner: 'a', endedAt: 6, endedBy: 'released', cause: 'why', isCounted: true }],
    ...{ interruptions: 2, retryAt: time, keep: true, jobFailures: 7, jobSucceededAt: 4, firstToken: null },
    givenUpBy: null,
  },
  givenUpRun: {
    ...{ kind: 'run', sequence: living.sequence, lock, name: 'monday', isDone: false, attempt: 1, maxAttempts: 1 },
    ...{ requestId, owner: 'a', token, identity: null, endedBy: 'released', startedAt: 5, endedAt: 6 },
    ...{ failures: null, interruptions: 0, retryAt: null, keep: false, jobFailures: 1, jobSucceededAt: 0 },
    ...{ firstToken: null, givenUpBy: token },
  },
  schedule: {
    kind: 'schedule',
    sequence: living.sequence,
    lock,
    dueAt: 2 ** 41,
    identity: 'a',
    requested: ['monday'],
    expression: null,
    previousExpression: null,
  },
  changedSchedule: {
    ...{ kind: 'schedule', sequence: living.sequence, lock, dueAt: 2 ** 41, identity: 'a', requested: [] },
    expression: { cron: '@daily', timeZone: 'UTC' },
    previousExpression: { cron: '@hourly', timeZone: 'UTC' },
  },
  identities: { kind: 'identities', revision: 300, document: '{"identities":{}}' },
  keyUses: { kind: 'keyUses', uses: [{ id: '3f9c1a7be042', at: 2 ** 41 }] },
  group: { kind: 'group', sequence: living.sequence, name: lock, partitions: 12, identity: 'a' },
  proclaimedGrant: {
    ...{ ...request, lock, session, owner: null, askedTtlMs: null, ttlMs: null, attempts: [] },
    ...{
      answeredAttempts: [],
      token,
      since: time,
      deadline: null,
      claimed: true,
      ...defaultStoredOptions,
      revision: 7,
    },
  },
  released: { kind: 'rememberedRequest', bucket: 1, session: null, requestId, how: 'released', token },
  expired: { kind: 'rememberedRequest', bucket: 1, session: null, requestId, how: 'expired', token },
  session_closed: { kind: 'rememberedRequest', bucket: 1, session: null, requestId, how: 'session_closed', token },
  unclaimed: { kind: 'rememberedRequest', bucket: 1, session: null, requestId, how: 'unclaimed', token },
  withdrawn: { kind: 'rememberedRequest', bucket: 1, session, requestId, how: 'withdrawn', token: null },
  cancelled_before_arrival: {
    ...{ kind: 'rememberedRequest', bucket: 1, session, requestId, how: 'cancelled_before_arrival', token: null },
  },
  'token expired': { kind: 'endedToken', token, lock, endedBy: 'expired', reason: null, endedAt: time, ordinal: 1 },
  'token session_closed': {
    kind: 'endedToken',
    token,
    lock,
    endedBy: 'session_closed',
    reason: null,
    endedAt: time,
    ordinal: 1,
  },
  max_hold: { kind: 'rememberedRequest', bucket: 1, session: null, requestId, how: 'max_hold', token },
  'token max_hold': {
    ...{ kind: 'endedToken', token, lock, endedBy: 'max_hold', reason: null, endedAt: time, ordinal: 1 },
  },
  sessionThatLost: {
    ...{ kind: 'session', ...living, openedTtlMs: 1000, ttlMs: 1000, deadline: time, name: null },
    ...{ attempts: [], claimed: true, lost: 2, identity: null, ...unrevoked },
  },
  ownedSession: {
    ...{ kind: 'session', ...living, openedTtlMs: 1000, ttlMs: 1000, deadline: time, name: null },
    ...{ attempts: [], claimed: true, lost: 0, identity: 'ann', ...unrevoked },
  },
  revokedSession: {
    ...{ kind: 'session', ...living, openedTtlMs: 1000, ttlMs: 1000, deadline: time, name: null },
    ...{ attempts: [], claimed: true, lost: 1, identity: null, supportsRevoke: true, revocation: { reason: null } },
    taken: [{ token, endedBy: 'revoked', reason: 'stuck', listedUntil: time }],
    ...{ closure: null, cleanupAt: null },
  },
  closedSession: {
    ...{ kind: 'session', ...living, openedTtlMs: 1000, ttlMs: 1000, deadline: time, name: null },
    ...{ attempts: [], claimed: true, lost: 0, identity: null, ...unrevoked, cleanupAt: time },
    closure: { isForced: true, by: { identity: 'ann', mayOperate: true, limit: null } },
  },
  countersWithBacklog: {
    ...{ kind: 'counters', time, nextSequence: living.sequence, nextToken: token, nextEnding: 1 },
    version: asClusterVersion(5),
    requiresAccess: false,
    breaks: [{ lock, below: token, reason: 'stuck' }],
    quarantineUntil: null,
    quarantinedScopes: null,
    pauses: null,
    tombstoneCharges: null,
    sweep: {
      session: 3,
      sequence: 7,
      lostNodes: [attempt],
      identities: [{ identity: 'ann', before: living.sequence }],
    },
  },
  countersInQuarantine: {
    ...{ kind: 'counters', time, nextSequence: living.sequence, nextToken: token, nextEnding: 1 },
    ...{ version: asClusterVersion(5), sweep: null, breaks: null, quarantineUntil: time },
    ...{ requiresAccess: false, tombstoneCharges: null, quarantinedScopes: null, pauses: null },
  },
  countersWithQuarantinedScope: {
    ...{ kind: 'counters', time, nextSequence: living.sequence, nextToken: token, nextEnding: 1 },
    ...{ version: asClusterVersion(6), sweep: null, breaks: null, quarantineUntil: null },
    ...{
      requiresAccess: true,
      tombstoneCharges: null,
      quarantinedScopes: [{ name: 'a/', isPrefix: true, until: time }],
      pauses: null,
    },
  },
  countersWithPause: {
    ...{ kind: 'counters', time, nextSequence: living.sequence, nextToken: token, nextEnding: 1 },
    ...{ version: asClusterVersion(7), sweep: null, breaks: null, quarantineUntil: null },
    ...{
      requiresAccess: true,
      tombstoneCharges: null,
      quarantinedScopes: null,
      pauses: [
        { name: 'a/', isPrefix: true, reason: 'freeze', owner: null, identity: 'ann', pausedAt: 5, until: time },
      ],
    },
  },
  revokedGrant: {
    ...{ ...request, lock, session, owner: null, askedTtlMs: null, ttlMs: null, attempts: [] },
    ...{
      answeredAttempts: [],
      token,
      since: time,
      deadline: time,
      claimed: true,
      ...defaultStoredOptions,
      revocation: { reason: 'stuck' },
    },
  },
  key: {
    ...{ ...request, lock, session: null, owner: null, askedTtlMs: null, ttlMs: null, attempts: [] },
    ...{ answeredAttempts: [], token, since: time, deadline: null, claimed: true, ...defaultStoredOptions },
    key: { value: '\x00\xff', isOverwritten: true },
  },
  revoked: { kind: 'rememberedRequest', bucket: 1, session: null, requestId, how: 'revoked', token },
  'token revoked': { kind: 'endedToken', token, lock, endedBy: 'revoked', reason: 'stuck', endedAt: time, ordinal: 1 },
  broken: { kind: 'rememberedRequest', bucket: 1, session: null, requestId, how: 'broken', token },
  'token broken': { kind: 'endedToken', token, lock, endedBy: 'broken', reason: 'stuck', endedAt: time, ordinal: 1 },
  'token unclaimed': { kind: 'endedToken', token, lock, endedBy: 'unclaimed', reason: null, endedAt: time, ordinal: 1 },
}
