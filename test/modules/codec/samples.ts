// One value of every kind that is written to disk or sent to a peer. The fields of a value differ from each other.
import type { Frame, LinkFrame } from '../../../src/codec/frame.ts'
import type { Handshake } from '../../../src/codec/handshake.ts'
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
  asRequestId,
  asProcessEpoch,
  asSequence,
  asSessionId,
  asTerm,
  asToken,
} from '../../../src/base/ids.ts'
import type { Command, NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { initialConfiguration } from '../../../src/raft/configuration.ts'
import type { Message } from '../../../src/raft/message.ts'

/** Makes an id of 32 digits from eight. */
const hex = (digits: string) => digits.repeat(4)

const lock = asLockName('jobs/nightly')
const session = asSessionId('s-17')
const requestId = asRequestId('r-1234567890abcdef')
const submittedAt = asClusterTime(70_000)
const term = asTerm(3)
const index = asIndex(1000)

const commands: readonly Command[] = [
  { kind: 'nodeStarted' },
  { kind: 'nodeLost', node: asNodeId('n2'), epoch: asProcessEpoch(4), number: 300 },
  {
    kind: 'openSession',
    supportsRevoke: false,
    requestId,
    ttlMs: 30_000,
    name: 'worker 7',
    metadata: '{"a":1}',
    submittedAt,
  },
  {
    kind: 'renewSessions',
    renewals: [
      { session, ttlMs: null },
      { session: asSessionId('s-18'), ttlMs: 5000 },
    ],
  },
  { kind: 'closeSession', session },
  {
    kind: 'acquire',
    isMultiplexed: false,
    ...defaultLockOptions,
    lock,
    session: null,
    requestId,
    ttlMs: 10_000,
    waitMs: 2000,
    pollMs: 0,
    owner: 'worker ö',
    metadata: null,
    submittedAt,
  },
  { kind: 'release', lock, token: asToken(99), session },
  { kind: 'renewGrant', lock, token: asToken(99), ttlMs: null },
  { kind: 'cancelRequest', lock, session, requestId },
  {
    kind: 'withdraw',
    attempts: [
      { of: 'acquire', session, requestId, number: 5 },
      { of: 'openSession', session: null, requestId, number: 6 },
    ],
  },
]

export const numberedCommands: readonly NumberedCommand[] = commands.map((command, position) => ({
  commandId: { node: asNodeId('n1'), epoch: asProcessEpoch(2), number: position + 1 },
  command,
}))

const messages: readonly Message[] = [
  { kind: 'preVote', term, preVoteRound: 4, lastLogIndex: index, lastLogTerm: asTerm(2) },
  { kind: 'preVoteResponse', term, preVoteRound: 4, granted: true },
  { kind: 'requestVote', term, lastLogIndex: index, lastLogTerm: asTerm(2), transfer: false },
  { kind: 'requestVoteResponse', term, granted: false },
  {
    kind: 'appendEntries',
    term,
    prevLogIndex: index,
    prevLogTerm: asTerm(2),
    leaderCommit: asIndex(998),
    round: 70_000,
    entries: [
      { index: asIndex(1001), term, time: asClusterTime(123_456), payload: new Uint8Array([1, 2, 3]) },
      {
        index: asIndex(1002),
        term,
        time: asClusterTime(123_457),
        payload: new Uint8Array(0),
        note: { kind: 'checkpoint' },
      },
      {
        index: asIndex(1003),
        term,
        time: asClusterTime(123_457),
        payload: new Uint8Array(0),
        note: { kind: 'memberReplaced', member: asNodeId('n2'), diskId: asDiskId(hex('fedcba98')) },
      },
    ],
  },
  { kind: 'appendAccepted', term, round: 70_000, matchIndex: index },
  { kind: 'appendRejected', term, round: 70_000, rejectedIndex: index, hintIndex: asIndex(900), hintTerm: asTerm(1) },
  { kind: 'timeoutNow', term, lastLogIndex: index },
  { kind: 'readIndex', term, id: 2 ** 40 },
  { kind: 'readIndexResponse', term, id: 2 ** 40, index: null },
]

/** The handshake of a node without a bootstrap record, used in the welcome frame. The hello frame has a record. */
const newcomer: Handshake = {
  releaseInfo: firstRelease,
  now: null,
  address: null,
  memberSince: asIndex(0),
  version: protocolVersion,
  node: asNodeId('n3'),
  diskId: asDiskId(hex('89abcdef')),
  epoch: asProcessEpoch(1),
  httpUrl: 'http://127.0.0.1:7103',
  disk: { term: asTerm(0), lastIndex: asIndex(0) },
  bootstrap: {
    members: 'n1,n2,n3',
    limits: {},
    backup: null,
    clusterId: null,
    record: null,
    bootstrapped: false,
  },
}

const from: Handshake = {
  releaseInfo: { release: '1.3.0', maxVersion: asClusterVersion(10) },
  now: null,
  address: null,
  memberSince: asIndex(0),
  version: protocolVersion,
  node: asNodeId('n1'),
  diskId: asDiskId('0123456789abcdef0123456789abcdef'),
  epoch: asProcessEpoch(2),
  httpUrl: 'http://127.0.0.1:7101',
  disk: { term, lastIndex: index },
  bootstrap: {
    members: 'n1,n2,n3',
    limits: { sessionsMax: 1_000_000 },
    backup: 'a5'.repeat(32),
    clusterId: asClusterId(hex('fedcba98')),
    record: {
      clusterId: asClusterId(hex('fedcba98')),
      members: [
        { id: asNodeId('n1'), diskId: asDiskId(hex('01234567')) },
        { id: asNodeId('n2'), diskId: asDiskId(hex('76543210')) },
      ],
      limits: { sessionsMax: 500_000 },
      restored: {
        from: asClusterId(hex('0fedcba9')),
        sha256: 'a5'.repeat(32),
        firstToken: asToken(2 ** 33),
        firstSequence: asSequence(2 ** 34),
      },
    },
    bootstrapped: true,
  },
}

export const frames: readonly LinkFrame[] = [
  { kind: 'hello', to: asNodeId('n2'), from },
  { kind: 'welcome', from: newcomer },
  { kind: 'rejected', reason: 'stranger', detail: 'who are you', absentAt: null },
  { kind: 'bootstrapUpdate', clusterId: null, bootstrapped: false },
  ...messages.map((message): Frame => {
    // One of the messages is from a disk that is not a voter.
    return {
      kind: 'raft',
      voter: message.kind === 'readIndex' ? null : { disk: asDiskId(hex('fedcba98')), since: index },
      message,
    }
  }),
  { kind: 'forward', batch: 8, commands: [new Uint8Array([9, 8, 7])] },
  { kind: 'forwardRefused', batch: 8, reason: 'overloaded', numbers: [1, 300] },
  { kind: 'transferRequest', to: null },
  { kind: 'keepalive' },
  { kind: 'replaceRequest', member: asNodeId('n2'), diskId: asDiskId(hex('fedcba98')) },
  { kind: 'replaceRefused', member: asNodeId('n2'), diskId: asDiskId(hex('fedcba98')), reason: 'underWay' },
  { kind: 'digest', index, digest: asDigest(2 ** 48 - 1) },
  {
    kind: 'snapshotOffer',
    transfer: 2 ** 40,
    clusterId: asClusterId(hex('fedcba98')),
    term,
    checkpoint: {
      index,
      term: asTerm(2),
      time: asClusterTime(123_456),
      chain: '00112233445566778899aabbccddeeff',
      digest: asDigest(2 ** 47),
      records: 70_000,
      oldestBucket: 12,
      configuration: initialConfiguration([
        { id: asNodeId('n1'), diskId: asDiskId(hex('01234567')) },
        { id: asNodeId('n2'), diskId: asDiskId(hex('fedcba98')) },
      ]),
    },
  },
  {
    kind: 'snapshotChunk',
    transfer: 2 ** 40,
    number: 300,
    records: [
      { key: new Uint8Array([1]), value: new Uint8Array([0x92, 1, 2]) },
      { key: new Uint8Array([3, 0, 9]), value: new Uint8Array(0) },
    ],
  },
  { kind: 'snapshotEnd', transfer: 2 ** 40, chunks: 300 },
  { kind: 'snapshotReply', transfer: 2 ** 40, number: 299, result: 'taken' },
  { kind: 'snapshotWanted' },
]
