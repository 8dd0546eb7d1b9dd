// Generates random commands for fuzzing. They are well-typed, use few enough nodes, locks, sessions and ids to collide,
// and include numbers that the API would reject.
import { fc } from '../../support/fast-check.ts'
import {
  asClusterTime,
  asLockName,
  asNodeId,
  asRequestId,
  asProcessEpoch,
  asSessionId,
  asToken,
} from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import type { Command, NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import { modes } from '../../../src/base/enums.ts'
import type { Limits } from '../../../src/lockfsm/state/state.ts'

const node = fc.constantFrom('n1', 'n2', 'n3').map(asNodeId)
const epoch = fc.nat(3).map(asProcessEpoch)
const lock = fc.constantFrom('a', 'a', 'b', 'b', 'c').map(asLockName)
const sessionId = fc
  .oneof(
    { weight: 9, arbitrary: fc.integer({ min: 1, max: 10 }).map((sequence) => `s-${sequence}`) },
    { weight: 1, arbitrary: fc.constantFrom('', 's-', 's-01', 's-9007199254740993', 'toString', '__proto__') },
  )
  .map(asSessionId)
const requestId = fc.constantFrom('r1', 'r2', 'r3', 'r4', '', '__proto__').map(asRequestId)
const run = fc.constantFrom('', '__proto__')
const token = fc.oneof({ weight: 9, arbitrary: fc.nat(20) }, fc.constantFrom(-1, 0.5, NaN, 2 ** 53)).map(asToken)
const text = fc.option(fc.constantFrom('', 'text', '{"n":1}'), { nil: null })
// A time that is never reached, so the command is never too old.
const submittedAt = fc
  .oneof({ weight: 9, arbitrary: fc.constant(2 ** 53) }, fc.constantFrom(0, -1, NaN))
  .map(asClusterTime)
const ttlMs = fc.oneof(
  { weight: 4, arbitrary: fc.constantFrom(1_000, 5_000, 30_000, 100_000) },
  fc.constantFrom(0, -1, 0.5, NaN, Infinity, 2 ** 53),
)

const permitCount = fc.oneof(
  { weight: 4, arbitrary: fc.integer({ min: 1, max: 3 }) },
  fc.constantFrom(0, -1, 0.5, NaN, Infinity),
)

const session = fc.option(sessionId, { nil: null })
const attempt = fc.record({
  of: fc.constantFrom('acquire' as const, 'openSession' as const),
  session,
  requestId,
  number: fc.nat(60),
})

const identity = fc.constantFrom('ann', 'bob')
const by = fc.record({ identity: fc.option(identity), mayOperate: fc.boolean(), limit: fc.option(fc.nat(6)) })
const onBehalf = fc.record({ by }, { requiredKeys: [] })

const value = fc.constantFrom('', 'mine', '\xff')
const keyStep = fc.record({
  lock,
  expected: fc.oneof({ weight: 3, arbitrary: fc.constant('free' as const) }, fc.constant('native' as const), {
    weight: 3,
    arbitrary: fc.record({ token: fc.integer({ min: 1, max: 4 }).map(asToken), revision: fc.nat(1) }),
  }),
  change: fc.option(
    fc.oneof(
      fc.record({ kind: fc.constant('create' as const), value, ttlMs: fc.option(ttlMs) }),
      fc.record({
        kind: fc.constant('update' as const),
        value: fc.option(value),
        ttlMs: fc.oneof(fc.constant('keep' as const), fc.option(ttlMs)),
      }),
      fc.constant({ kind: 'delete' as const }),
    ),
  ),
})

type Generators = {
  readonly [Kind in Command['kind']]: fc.Arbitrary<Omit<Extract<Command, { readonly kind: Kind }>, 'kind'>>
}

/** Has an entry for every kind of command, so adding a command without a generator is a compile error. */
const generators: Generators = {
  nodeStarted: fc.constant({}),
  nodeLost: fc.record({ node, epoch, number: fc.nat(60) }),
  openSession: fc.record({ requestId, ttlMs, name: text, metadata: text, submittedAt, supportsRevoke: fc.boolean() }),
  renewSessions: fc.record({
    renewals: fc.array(fc.record({ session: sessionId, ttlMs: fc.option(ttlMs, { nil: null }) }), { maxLength: 4 }),
  }),
  closeSession: fc.record({ session: sessionId }),
  forceCloseSession: fc.record({ session: sessionId }),
  revokeRenewals: fc.record({ session: sessionId, reason: text }),
  acquire: fc.record({
    isMultiplexed: fc.boolean(),
    lock,
    session,
    requestId,
    mode: fc.constantFrom(...modes),
    permits: permitCount,
    limit: permitCount,
    ttlMs: fc.option(ttlMs, { nil: null }),
    waitMs: ttlMs,
    pollMs: ttlMs,
    owner: text,
    metadata: text,
    submittedAt,
    minHoldMs: fc.oneof({ weight: 3, arbitrary: fc.constant(0) }, ttlMs),
    maxHoldMs: fc.oneof({ weight: 3, arbitrary: fc.constant(0) }, ttlMs),
    lockDelayMs: fc.oneof({ weight: 3, arbitrary: fc.constant(0) }, ttlMs),
    once: fc.option(
      fc.record({
        run,
        maxAttempts: permitCount,
        attempt: permitCount,
        at: ttlMs,
        retryMs: ttlMs,
        mustConfirm: fc.boolean(),
        keep: fc.boolean(),
      }),
      { freq: 2 },
    ),
    others: fc.oneof(fc.constant(null), fc.array(lock, { maxLength: 3 })),
  }),
  releaseAll: fc.record({ grants: fc.array(fc.record({ lock, token }), { maxLength: 4 }), session }),
  release: fc.record({ lock, token, session }),
  requireAccess: fc.constant({}),
  setIdentities: fc.record({ replaces: fc.nat(2), document: fc.constantFrom('{}', '{"identities":{}}') }),
  recordKeyUses: fc.record({ ids: fc.array(fc.constantFrom('a', 'b', 'c'), { maxLength: 3 }), at: fc.nat() }),
  endWaits: fc.record({ identity }),
  startQuarantine: fc.record({
    durationMs: fc.nat(5000),
    scopes: fc.option(
      fc.array(fc.record({ name: lock, isPrefix: fc.boolean(), durationMs: fc.nat(20_000) }), { maxLength: 3 }),
    ),
  }),
  pause: fc.record({
    submittedAt,
    name: lock,
    isPrefix: fc.boolean(),
    durationMs: fc.option(fc.nat(5000)),
    reason: text,
    owner: text,
    at: fc.nat(),
    mayShorten: fc.constantFrom(undefined, true as const),
  }),
  resume: fc.record({ submittedAt, name: lock, isPrefix: fc.boolean() }),
  shortenQuarantine: fc.record({ remainingMs: fc.nat(5000) }),
  // Runs are restored only into a table without requests, which rules/quarantine.test.ts covers.
  restoreRuns: fc.constant({ runs: [] }),
  releaseFailed: fc.record({ lock, token, session, cause: text, isInterrupted: fc.boolean() }),
  confirmRun: fc.record({ lock, token }),
  forgetRuns: fc.record({ lock, run: fc.option(run) }),
  retireGroup: fc.record({ group: lock }),
  announceSchedule: fc.record({
    lock,
    dueAt: fc.constantFrom(null, 0, 1),
    expression: fc.constantFrom(undefined, { cron: '@daily', timeZone: 'UTC' }, { cron: '', timeZone: 'Ü' }),
  }),
  retryRun: fc.record({ lock, run: fc.option(run) }),
  runNow: fc.record({ lock, run }),
  downgrade: fc.record({ lock, token }),
  nodeCapacity: fc.record({
    memoryBytes: fc.constantFrom(null, 0, 20_000, 40_000, 2 ** 40),
    shortage: fc.constant(null),
  }),
  proclaim: fc.record({
    lock,
    token,
    metadata: text,
    revision: fc.constantFrom(null, 0, 1, 2, Number.MAX_SAFE_INTEGER),
  }),
  revokeLock: fc.record({ lock, token: fc.option(token), reason: text, mayRevokeAnySession: fc.boolean() }),
  breakLock: fc.record({ lock, token: fc.option(token, { nil: null }), reason: text }),
  renewGrant: fc.record({ lock, token, ttlMs: fc.option(ttlMs, { nil: null }) }),
  cancelRequest: fc.record({ lock, session, requestId }),
  changeLocks: fc.record({ keys: fc.array(keyStep, { maxLength: 2 }), owner: text, submittedAt }),
  withdraw: fc.record({ attempts: fc.array(attempt, { maxLength: 5 }) }),
}
const weights: Readonly<Partial<Record<string, number>>> = { acquire: 8, release: 4, changeLocks: 6 }

export const anyQuarantine = generators.startQuarantine.map((fields): Command => ({
  kind: 'startQuarantine',
  ...fields,
}))

export const anyCommand = fc.oneof(
  ...Object.entries<fc.Arbitrary<object>>(generators).map(([kind, fields]) => ({
    weight: weights[kind] ?? 1,
    arbitrary: fc.tuple(fields, onBehalf).map(([each, actor]) => ({ kind, ...each, ...actor }) as Command),
  })),
)

const sent = fc.record({
  node,
  life: fc.oneof(
    { weight: 30, arbitrary: fc.constant('next' as const) },
    fc.constantFrom('old' as const, 'restart' as const),
  ),
  command: anyCommand,
})

/** One entry: how far the time advances, and its commands. */
export interface FuzzEntry {
  readonly movedMs: number
  readonly commands: readonly NumberedCommand[]
}

const movedMs = fc.oneof(fc.constantFrom(0, 1, 999, 1_000, 1_001, 2_000, 10_000), fc.nat(3_000))

/** Command numbers increase within an epoch. Some commands are duplicated, and nodes occasionally restart. */
export const anyHistory: fc.Arbitrary<readonly FuzzEntry[]> = fc
  .array(fc.record({ movedMs, commands: fc.array(sent, { maxLength: 6 }) }), { maxLength: 60, size: 'max' })
  .map((entries) => {
    const lives = new Map<NodeId, { epoch: number; number: number }>()
    return entries.map(({ movedMs, commands }) => ({
      movedMs,
      commands: commands.map(({ node, life: kind, command }) => {
        const life = lives.get(node) ?? { epoch: 1, number: 0 }
        lives.set(node, life)
        if (kind === 'restart') Object.assign(life, { epoch: life.epoch + 1, number: 0 })
        if (kind !== 'old') life.number += 1
        return { commandId: { node, epoch: asProcessEpoch(life.epoch), number: life.number }, command }
      }),
    }))
  })

export const anyLimits: fc.Arbitrary<Partial<Limits>> = fc.record(
  {
    sessionsMax: fc.nat(4),
    perSessionMax: fc.nat(3),
    waitersPerLockMax: fc.nat(3),
    sessionlessMax: fc.nat(3),
    attemptsMax: fc.integer({ min: 1, max: 3 }),
    rememberedMax: fc.nat(10),
    endedTokensMax: fc.nat(3),
  },
  { requiredKeys: [] },
)
