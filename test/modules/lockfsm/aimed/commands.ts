// Makes commands of every kind for the records that a lock table has at the moment. Durations are round numbers, so that
// deadlines often coincide, and memory limits lie at the table's current size.
import { asClusterTime, asLockName, asNodeId, asProcessEpoch, asRequestId, asTerm } from '../../../../src/base/ids.ts'
import type { ClusterTime, Term } from '../../../../src/base/ids.ts'
import { memberLockOf } from '../../../../src/base/partition-groups.ts'
import { keyStateOf } from '../../../../src/lockfsm/rules/key-conditions.ts'
import { headroomBytes } from '../../../../src/lockfsm/rules/memory-limit.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import type { Acquire, Action, KeyChange, KeyStep, OpenSession } from '../../../../src/lockfsm/state/command.ts'
import type { LockOptions, RunOptions } from '../../../../src/lockfsm/state/lock-options.ts'
import { clientRequestId } from '../../../../src/lockfsm/state/request-ids.ts'
import type { NameScope } from '../../../../src/lockfsm/state/scopes.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { usedBytes } from '../../../../src/lockfsm/state/usage.ts'
import type { Random } from '../../../support/random.ts'
import type { Targets } from './targets.ts'

export const requestStyles = ['exclusive', 'shared', 'permits', 'multi-lock', 'run', 'member'] as const
export const nodes = ['n1', 'n2', 'n3'].map(asNodeId)
export const identities = ['ann', 'bob', 'cy']

export interface Context {
  readonly state: LockState
  readonly time: ClusterTime
  readonly term: Term
  readonly random: Random
  readonly targets: Targets
  readonly styles: readonly (typeof requestStyles)[number][]
  /** With few TTLs, many leases end in the same entry. */
  readonly ttls: readonly number[]
  /** The probability of each uncommon option. */
  readonly oddity: number
  /** The commands that have created, or tried to create, a request or a session. */
  readonly acquires: Acquire[]
  readonly openings: OpenSession[]
}

/** A withdrawal must come from the node of its attempt, so history.ts makes it. Runs are restored in ../restores. */
type Kind = Exclude<Action['kind'], 'withdraw' | 'restoreRuns'>
type Makers = { readonly [K in Kind]: (context: Context) => Omit<Extract<Action, { kind: K }>, 'kind'> }

export const durations = [500, 1000, 2000, 2000, 5000, 10_000, 30_000, 100_000]
const days = ['2027-01-01', '2027-01-02', '2027-01-03', '2027-01-04T05:00:00Z', '2027-01-05T05:00:00Z']
const runs = ['migration', 'backfill', ...days]
const texts = [null, 'a', 'a longer text']
const expressions = ['@daily', '@hourly', '0 4 * * *'].map((cron) => ({ cron, timeZone: 'UTC' }))

/** Has an entry for every kind of command, so adding a command without a maker is a compile error. */
const makers: Makers = {
  openSession: opening,
  renewSessions: ({ random, targets }) => ({
    renewals: some(random, () => ({ session: targets.session(), ttlMs: random.pick([null, null, 1000, 30_000]) })),
  }),
  closeSession: ({ targets }) => ({ session: targets.session() }),
  forceCloseSession: ({ targets }) => ({ session: targets.session() }),
  revokeRenewals: ({ random, targets }) => ({ session: targets.session(), reason: random.pick(texts) }),
  acquire: (context) =>
    (context.random.chance(hasBacklog(context.state) ? 0.5 : 0.3) ? retry(context) : undefined) ?? newAcquire(context),
  cancelRequest: (context) => {
    const { lock, session, requestId } = earlierAcquire(context) ?? newAcquire(context)
    if (!isOdd(context)) return { lock, session, requestId }
    return context.random.pick(
      [newAcquire(context), { lock: context.targets.lock(), session, requestId }].map(addressOf),
    )
  },
  release,
  releaseFailed: (context) => ({
    cause: context.random.pick(texts),
    isInterrupted: context.random.chance(0.3),
    ...release(context),
  }),
  releaseAll: ({ random, targets }) => {
    const first = targets.grant()
    return { grants: [first, ...some(random, () => targets.grant())], session: targets.sessionOf(first) }
  },
  renewGrant: ({ random, targets }) => ({ ttlMs: random.pick([null, ...durations]), ...targets.grant() }),
  confirmRun: ({ targets }) => targets.grant(),
  downgrade: ({ targets }) => targets.grant(),
  proclaim: ({ random, targets }) => ({
    metadata: metadata(random),
    revision: random.pick([null, null, 0, 1, 2]),
    ...targets.grant(),
  }),
  changeLocks: (context) => {
    const { random, term, time } = context
    const until = asClusterTime(time - random.whole(0, 1))
    const validity = isOdd(context) ? { term: asTerm(term - random.whole(0, 1)), until } : undefined
    const keys = some(random, () => keyStep(context))
    return { keys, owner: random.pick(texts), submittedAt: submittedAt(context), validity }
  },
  announceSchedule: ({ random, targets }) => ({
    lock: targets.lock(),
    dueAt: random.pick([null, 1, 1, 1, 2, 2, 3]),
    expression: random.chance(0.75) ? random.pick(expressions) : undefined,
  }),
  retireGroup: ({ targets }) => ({ group: targets.lock() }),
  revokeLock: (context) => ({ mayRevokeAnySession: context.random.chance(0.6), ...takeAway(context) }),
  breakLock: takeAway,
  forgetRuns: (context) => ({ lock: context.targets.lock(), run: context.random.chance(0.2) ? null : run(context) }),
  retryRun: (context) => ({ lock: context.targets.lock(), run: context.random.chance(0.4) ? null : run(context) }),
  runNow: (context) => ({ lock: context.targets.lock(), run: run(context) }),
  pause: (context) => ({
    durationMs: context.random.pick([null, 0, 500, 1000, 2000, 5000]),
    reason: context.random.pick(texts),
    owner: context.random.pick(texts),
    at: context.time,
    submittedAt: submittedAt(context),
    mayShorten: context.time % 3 === 0 || undefined,
    ...scope(context),
  }),
  resume: (context) => {
    const { name, isPrefix } = (isOdd(context) ? null : context.targets.recent(context.state.pauses)) ?? scope(context)
    return { name, isPrefix, submittedAt: submittedAt(context) }
  },
  startQuarantine: (context) => {
    const { random } = context
    const scopes = some(random, () => ({ durationMs: random.pick([0, ...durations]), ...scope(context) }))
    return { durationMs: random.pick([0, 1000, 5000]), scopes: random.pick([null, scopes, scopes]) }
  },
  shortenQuarantine: ({ random }) => ({ remainingMs: random.pick([0, ...durations]) }),
  setIdentities: ({ random }) => ({ replaces: random.whole(0, 3), document: `{"n":${random.whole(0, 9)}}` }),
  recordKeyUses: ({ random, time }) => ({ ids: some(random, () => random.pick(identities)), at: time }),
  requireAccess: () => ({}),
  endWaits: ({ random }) => ({ identity: random.pick(identities) }),
  nodeStarted: () => ({}),
  nodeLost: ({ state, random }) => {
    const node = random.pick(nodes)
    const { epoch = 1, number = 0 } = state.epochs.get(node) ?? {}
    return {
      node,
      epoch: asProcessEpoch(epoch - random.pick([0, 0, 1])),
      number: Math.max(0, number - random.whole(0, 2)),
    }
  },
  nodeCapacity: (context) => ({ memoryBytes: memoryLimit(context), shortage: null }),
}

export const commandKinds = Object.keys(makers) as Kind[]

export function makeCommand(kind: Kind, context: Context): Action {
  return { kind, ...makers[kind](context) } as Action
}

function isOdd({ random, oddity }: Context): boolean {
  return random.chance(oddity)
}

function some<Item>(random: Random, make: () => Item): Item[] {
  return Array.from({ length: random.pick([1, 1, 2, 3]) }, make)
}

/** Sometimes a command has exactly the greatest age that is accepted, or is a millisecond older. */
function submittedAt({ time, random, oddity }: Context): ClusterTime {
  return asClusterTime(time - (random.chance(oddity / 4) ? random.whole(20_000, 20_001) : 0))
}

/** The history of runs has a quarter of the limit, and runs with `keep` have three quarters of that. */
function memoryLimit({ state, random }: Context): number | null {
  const { historyBytes, keptBytes } = state.jobs
  if (historyBytes > 0 && random.chance(0.2)) {
    const exactBytes = random.pick([historyBytes, Math.ceil((keptBytes * 4) / 3) || historyBytes])
    return 4 * (exactBytes + random.whole(-1, 1))
  }
  const fullBytes = usedBytes(state) + headroomBytes
  return random.chance(0.2) ? null : fullBytes + random.pick([-1, 0, 1, 3000, 10_000, 10_000, 30_000, 30_000])
}

function opening(context: Context): OpenSession {
  const { random, targets, openings } = context
  const earlier = random.chance(0.3) ? targets.recent(openings) : undefined
  if (earlier !== undefined)
    return { ...earlier, ttlMs: isOdd(context) ? 7000 : earlier.ttlMs, submittedAt: submittedAt(context) }
  const command: OpenSession = {
    kind: 'openSession',
    requestId: asRequestId(`opening-${openings.length}`),
    ttlMs: random.pick([...context.ttls, 100_000]),
    name: random.pick(texts),
    metadata: metadata(random),
    supportsRevoke: random.chance(0.7),
    submittedAt: submittedAt(context),
  }
  openings.push(command)
  return command
}

function newAcquire(context: Context): Acquire {
  const { state, random, targets, styles, acquires } = context
  const style = random.pick(styles)
  const session = state.sessions.size > 0 && random.chance(0.7) ? targets.session() : null
  const command: Acquire = {
    kind: 'acquire',
    lock: style === 'member' ? asLockName(memberLockOf(targets.lock(), session ?? 's-1')) : targets.lock(),
    session,
    requestId: asRequestId(`request-${acquires.length}`),
    ttlMs: session === null ? random.pick(context.ttls) : null,
    owner: random.pick(texts),
    metadata: metadata(random),
    ...lockOptions(context, style),
    ...call(context),
  }
  acquires.push(command)
  return command
}

/** Most often, this is the acquire of a request that is still in the table. */
function earlierAcquire({ random, targets, acquires }: Context): Acquire | undefined {
  const request = random.chance(0.7) ? targets.request() : undefined
  const original = request && acquires.find(({ requestId }) => requestId === clientRequestId(request.id))
  return original ?? targets.recent(acquires)
}

/** A retry is a new call. Sometimes it differs from its request in one field. */
function retry(context: Context): Acquire | undefined {
  const { random, targets } = context
  const earlier = earlierAcquire(context)
  if (earlier === undefined) return undefined
  if (!isOdd(context)) return { ...earlier, ...call(context) }
  const { once } = earlier
  const difference = random.pick<Partial<Acquire>>([
    { lock: targets.lock() },
    { others: [targets.lock()] },
    { mode: 'shared' },
    ...['ttlMs', 'permits', 'limit', 'minHoldMs', 'maxHoldMs', 'lockDelayMs'].map((field) => ({ [field]: 2 })),
    ...[{ run: 'other' }, { maxAttempts: 7 }, { keep: true }].map((field) => ({ once: once && { ...once, ...field } })),
  ])
  return { ...earlier, ...call(context), ...difference }
}

function call(context: Context): Pick<Acquire, 'waitMs' | 'pollMs' | 'isMultiplexed' | 'submittedAt'> {
  const { random } = context
  return {
    waitMs: random.pick([0, 0, 2000, 10_000, 100_000, 100_000]),
    pollMs: random.pick([0, 1000, 10_000, 100_000]),
    isMultiplexed: random.chance(0.4),
    submittedAt: submittedAt(context),
  }
}

function lockOptions(context: Context, style: (typeof requestStyles)[number]): LockOptions {
  const { random, targets } = context
  const oddDuration = (): number => (isOdd(context) ? random.pick(durations) : 0)
  const isSemaphore = style === 'permits'
  const limit = isOdd(context) ? random.pick([0, 1, 2]) : 3
  return {
    mode: isSemaphore || style === 'shared' ? style : 'exclusive',
    permits: isSemaphore ? random.pick([1, 1, 1, 2, 3]) : 0,
    limit: isSemaphore ? limit : 0,
    minHoldMs: oddDuration(),
    maxHoldMs: oddDuration(),
    lockDelayMs: oddDuration(),
    once: style === 'run' || random.chance(context.oddity / 10) ? runOptions(context) : null,
    others: style === 'multi-lock' || random.chance(context.oddity / 10) ? some(random, () => targets.lock()) : null,
  }
}

function runOptions(context: Context): RunOptions {
  const { random, time } = context
  return {
    run: run(context),
    maxAttempts: random.pick([1, 2, 3, 30]),
    attempt: 0,
    at: 1 + time,
    retryMs: random.pick([0, 500, 5000]),
    mustConfirm: random.chance(0.4),
    keep: isOdd(context),
  }
}

function run({ random, targets, acquires }: Context): string {
  const earlier = random.chance(0.5) ? targets.recent(acquires)?.once?.run : undefined
  return earlier ?? random.pick(runs)
}

function metadata(random: Random): string | null {
  return random.pick([null, null, '{"value":1}', '{"value":2}', '{"partitions":2}', '{"partitions":30}'])
}

function addressOf({ lock, session, requestId }: Pick<Acquire, 'lock' | 'session' | 'requestId'>) {
  return { lock, session, requestId }
}

function release({ targets }: Context) {
  const grant = targets.grant()
  return { session: targets.sessionOf(grant), ...grant }
}

function takeAway({ random, targets }: Context) {
  const { lock, token } = targets.grant()
  return { lock, token: random.pick([null, token]), reason: random.pick(texts) }
}

function scope({ random, targets }: Context): NameScope {
  const lock = targets.lock()
  return random.chance(0.5)
    ? { name: lock, isPrefix: false }
    : { name: lock.slice(0, random.whole(0, 2)), isPrefix: true }
}

function keyStep(context: Context): KeyStep {
  const { state, random, targets } = context
  const lock = targets.lock()
  const expected = keyStateOf(state, isOdd(context) ? targets.lock() : lock)
  const value = random.pick(['a', 'b', 'a longer value'])
  const ttlMs = random.pick([null, 0, 1000, 1000, 30_000])
  const create = { kind: 'create', value, ttlMs } as const
  if (typeof expected === 'string' && !isOdd(context))
    return { lock, expected, change: expected === 'free' && random.chance(0.9) ? create : null }
  const update = {
    kind: 'update',
    value: random.pick([null, value]),
    ttlMs: random.pick(['keep' as const, ttlMs]),
  } as const
  return { lock, expected, change: random.pick<KeyChange | null>([null, create, update, update, { kind: 'delete' }]) }
}
