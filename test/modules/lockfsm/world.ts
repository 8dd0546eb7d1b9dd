// Generates realistic histories for the lock table: clients, nodes and their faults. An action is a few numbers from
// fast-check, interpreted against the locks, sessions and tokens known at that point. Any list of actions is therefore
// a valid history, and can be shrunk.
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
import { HarnessError } from '../../support/harness-error.ts'
import { defaultRunPolicy } from '../../support/lockfsm/run-policy.ts'
import type { LockName, RequestId, SessionId, Token } from '../../../src/base/ids.ts'
import type {
  Acquire,
  Command,
  NumberedCommand,
  OpenSession,
  CommandId,
  WithdrawnAttempt,
} from '../../../src/lockfsm/state/command.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import { parseScope } from '../../../src/lockfsm/state/scopes.ts'
import type { NameScope } from '../../../src/lockfsm/state/scopes.ts'
import type { Limits } from '../../../src/lockfsm/state/state.ts'
import type { LockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { newestClusterVersion, since } from '../../../src/lockfsm/state/version.ts'

export interface Action {
  readonly what: (typeof actions)[number]
  readonly node: number
  /** Selects one of the known items, newest first. */
  readonly pick: number
  readonly chance: number
}

export interface WorldEntry {
  readonly movedMs: number
  readonly actions: readonly Action[]
  /** If set, the second copy of the table is saved and reloaded before the entry, shuffled with this seed. */
  readonly reload: number | null
}

const actions = [
  ...Array.from({ length: 8 }, () => 'acquire' as const),
  ...Array.from({ length: 5 }, () => 'acquireAgain' as const),
  ...Array.from({ length: 3 }, () => 'release' as const),
  ...Array.from({ length: 3 }, () => 'withdraw' as const),
  ...Array.from({ length: 3 }, () => 'renew' as const),
  ...([
    'open',
    'open',
    'openAgain',
    'close',
    'renewGrant',
    'acquireAll',
    'acquireAll',
    'acquireAll',
    'releaseAll',
    'downgrade',
    'proclaim',
    'proclaim',
    'break',
    'revoke',
    'revoke',
    'fail',
    'forget',
    'run',
    'run',
    'run',
    'run',
    'cancel',
    'cancel',
    'resend',
    'restart',
    'lose',
    'announce',
    'pause',
    'resume',
  ] as const),
] as const

export const anyWorld: fc.Arbitrary<readonly WorldEntry[]> = fc.array(
  fc.record({
    movedMs: fc.oneof(
      { weight: 8, arbitrary: fc.nat(300) },
      fc.constantFrom(0, 500, 1_000, 2_000, 5_000, 30_000, 80_000),
    ),
    actions: fc.array(
      fc.record({
        what: fc.constantFrom(...actions),
        node: fc.nat(2),
        pick: fc.oneof(fc.nat(2), fc.nat(30)),
        chance: fc.nat(999),
      }),
      { maxLength: 4 },
    ),
    reload: fc.option(fc.nat(), { freq: 6, nil: null }),
  }),
  { maxLength: 150, size: 'max' },
)

/**
 * Swarm testing: a history with only a few kinds of actions, on the newest records and often through one node. These meet in every
 * order, whereas a history with all kinds seldom applies three particular ones to the same record. Half of the histories also have only
 * a few variants of each action, so that many requests have the same lock and mode.
 */
export const focusedWorld: fc.Arbitrary<readonly WorldEntry[]> = fc
  .record({
    creations: fc.subarray<Action['what']>(['open', 'acquire', 'acquireAll', 'run'], { minLength: 1, maxLength: 2 }),
    retries: fc.subarray<Action['what']>(['openAgain', 'acquireAgain', 'withdraw', 'restart', 'release', 'renew']),
    others: fc.subarray([...new Set(actions)], { maxLength: 3 }),
    nodeMax: fc.constantFrom(0, 0, 1, 2),
    pickMax: fc.constantFrom(0, 1, 4),
    movedMsMax: fc.constantFrom(50, 600, 3_000, 15_000),
    variants: fc.option(fc.array(fc.nat(999), { minLength: 1, maxLength: 4 }), { freq: 2 }),
  })
  .chain(({ creations, retries, others, nodeMax, pickMax, movedMsMax, variants }) => {
    const what = fc.constantFrom(...creations, ...retries, ...others)
    const chance = variants === null ? fc.nat(999) : fc.constantFrom(...variants)
    const action = fc.record({ what, node: fc.nat(nodeMax), pick: fc.nat(pickMax), chance })
    const entry = fc.record({
      movedMs: fc.nat(movedMsMax),
      actions: fc.array(action, { maxLength: 4 }),
      reload: fc.option(fc.nat(), { freq: 2 }),
    })
    return fc.array(entry, { maxLength: 50, size: 'max' })
  })

/** Most histories reach these limits, so quota rejections and the eviction order are compared too. */
export const tightLimits: Limits = {
  sessionsMax: 4,
  perSessionMax: 3,
  waitersPerLockMax: 2,
  sessionlessMax: 3,
  attemptsMax: 3,
  rememberedMax: 12,
  endedTokensMax: 3,
}

export class World {
  private readonly nodes = [1, 2, 3].map((index) => ({ node: asNodeId(`n${index}`), epoch: 1, number: 0 }))
  private readonly openings: OpenSession[] = []
  private readonly sessions: SessionId[] = []
  private readonly acquires: Acquire[] = []
  private readonly attempts: { commandId: CommandId; withdrawn: WithdrawnAttempt }[] = []
  private readonly tokens: { lock: LockName; token: Token; session: SessionId | null }[] = []
  private readonly sent: NumberedCommand[] = []
  private named = 0
  private readonly paused: NameScope[] = []
  private readonly hasExplicitOutcomes: boolean
  private readonly hasRevoke: boolean
  private readonly hasPauses: boolean

  constructor(version: number = newestClusterVersion) {
    this.hasExplicitOutcomes = version >= since.explicitOutcomes
    this.hasRevoke = version >= since.revoke
    this.hasPauses = version >= since.pauses
  }

  /** Converts actions to the commands that the nodes send. `time` is the cluster time that they have applied. */
  commands(actions: readonly Action[], time: number): readonly NumberedCommand[] {
    return actions.map((action) => this.numbered(action, time))
  }

  /** Updates the clients' knowledge from the results. */
  learn(outcomes: readonly Outcome[]): void {
    for (const { result } of outcomes) {
      if (result.kind === 'sessionOpened' && !result.repeated) this.sessions.push(result.session)
      if (result.kind === 'granted') this.tokens.push(result, ...(result.others ?? []))
    }
  }

  private numbered(action: Action, time: number): NumberedCommand {
    const life = this.nodes[action.node]
    if (life === undefined) throw new HarnessError('there are three nodes')
    const old = newest(this.sent, action.pick)
    if (action.what === 'resend' && old !== null) return old
    if (action.what === 'restart') Object.assign(life, { epoch: life.epoch + 1, number: 0 })
    const command = this.command(action, time, asProcessEpoch(life.epoch))
    life.number += 1
    const commandId = { node: life.node, epoch: asProcessEpoch(life.epoch), number: life.number }
    const numbered = { commandId, command }
    this.sent.push(numbered)
    if (command.kind === 'acquire') {
      this.attempts.push({ commandId, withdrawn: { of: 'acquire', ...pickRequest(command), number: life.number } })
    } else if (command.kind === 'openSession') {
      this.attempts.push({
        commandId,
        withdrawn: { of: 'openSession', session: null, requestId: command.requestId, number: life.number },
      })
    }
    return numbered
  }

  private command(action: Action, time: number, epoch: CommandId['epoch']): Command {
    const { what, node, pick, chance } = action
    const submittedAt = asClusterTime(time - (chance % 37 === 0 ? 20_001 : 0))
    switch (what) {
      case 'open': {
        const ttlMs = choose([2_500, 15_000, 60_000], chance)
        const opening: OpenSession = {
          kind: 'openSession',
          requestId: this.name('o'),
          ttlMs,
          name: null,
          metadata: null,
          submittedAt,
          supportsRevoke: this.hasRevoke && chance % 4 > 0,
        }
        this.openings.push(opening)
        return opening
      }
      case 'openAgain': {
        const known = newest(this.openings, pick)
        return known === null ? started : { ...known, submittedAt, ttlMs: chance % 11 === 0 ? 4_000 : known.ttlMs }
      }
      case 'acquire':
      case 'run':
      case 'acquireAll':
        return this.newAcquire(action, submittedAt)
      case 'acquireAgain': {
        const known = newest(this.acquires, pick)
        if (known === null) return started
        const lock = chance % 13 === 0 ? asLockName('other') : known.lock
        return {
          ...known,
          lock,
          submittedAt,
          ...(chance % 19 === 0 ? pickOptions(chance) : {}),
          waitMs: choose([0, 700, 9_000], chance),
          pollMs: choose([0, 400, 9_000], chance >> 2),
        }
      }
      case 'renew': {
        const ttlMs = chance % 3 === 0 ? choose([1_000, 8_000], chance) : null
        const renewals = [0, 1].flatMap((more) => newest(this.sessions, pick + more) ?? [])
        return { kind: 'renewSessions', renewals: renewals.map((session) => ({ session, ttlMs })) }
      }
      case 'close':
        return {
          kind: chance % 2 === 0 ? 'closeSession' : 'forceCloseSession',
          session: newest(this.sessions, pick) ?? asSessionId('s-0'),
        }
      case 'forget':
        return { kind: 'forgetRuns', lock: asLockName(choose(jobs, chance)), run: choose([null, ...runs], pick) }
      case 'fail':
      case 'release': {
        const known = newest(this.tokens, pick) ?? { lock: asLockName('a'), token: asToken(1), session: null }
        const session = choose([null, null, known.session, newest(this.sessions, pick)], chance)
        const grant = { lock: known.lock, token: known.token, session }
        if (what === 'fail') return { kind: 'releaseFailed', ...grant, cause: null, isInterrupted: false }
        const lacksOutcome = (this.hasExplicitOutcomes && chance % 5 === 4) || undefined
        return { kind: 'release', ...grant, lacksOutcome }
      }
      case 'releaseAll': {
        const known = [0, 1, 2].flatMap((more) => newest(this.tokens, pick + more) ?? [])
        const grants = known.map(({ lock, token }) => ({ lock, token }))
        return { kind: 'releaseAll', grants, session: choose([null, known[0]?.session ?? null], chance) }
      }
      case 'renewGrant': {
        const known = newest(this.tokens, pick) ?? { lock: asLockName('a'), token: asToken(1) }
        return { kind: 'renewGrant', lock: known.lock, token: known.token, ttlMs: choose([null, 1_000, 9_000], chance) }
      }
      case 'revoke':
        return this.hasRevoke ? this.revoke(action) : started
      case 'pause':
      case 'resume':
        return this.hasPauses ? this.pauseOrResume(action, submittedAt) : started
      case 'break': {
        const known = newest(this.tokens, pick) ?? { lock: asLockName('a'), token: asToken(1) }
        return { kind: 'breakLock', lock: known.lock, token: chance % 2 === 0 ? null : known.token, reason: null }
      }
      case 'downgrade': {
        const known = newest(this.tokens, pick) ?? { lock: asLockName('a'), token: asToken(1) }
        return { kind: 'downgrade', lock: known.lock, token: known.token }
      }
      case 'proclaim': {
        const { lock, token } = newest(this.tokens, pick) ?? { lock: asLockName('a'), token: asToken(1) }
        const revision = choose([null, 1, 2], chance)
        return { kind: 'proclaim', lock, token, metadata: `{"value":${chance % 2}}`, revision }
      }
      case 'cancel': {
        const known = newest(this.acquires, pick)
        const requestId = known === null || chance % 5 === 0 ? asRequestId(`unseen-${pick}`) : known.requestId
        const lock = known === null || chance % 17 === 0 ? asLockName('other') : known.lock
        // Some callers forget the session, and name any lock of their request.
        if (known !== null && known.session !== null && chance % 3 === 1) {
          const named = choose([known.lock, ...(known.others ?? [])], chance >> 2)
          return { kind: 'cancelRequest', lock: named, session: null, requestId }
        }
        return { kind: 'cancelRequest', lock, session: known?.session ?? null, requestId }
      }
      case 'withdraw': {
        const own = this.attempts.filter(
          ({ commandId }) => commandId.node === this.nodes[node]?.node && commandId.epoch === epoch,
        )
        return { kind: 'withdraw', attempts: [0, 3].flatMap((more) => newest(own, pick + more)?.withdrawn ?? []) }
      }
      case 'lose': {
        const lost = this.nodes[pick % 3] ?? this.nodes[0]
        if (lost === undefined) return started
        // Sometimes the command is stale: it names an earlier epoch, or predates the node's last commands.
        const number = Math.max(0, lost.number - (chance % 5))
        return { kind: 'nodeLost', node: lost.node, epoch: asProcessEpoch(lost.epoch - (chance % 2)), number }
      }
      case 'announce':
        return { kind: 'nodeCapacity', memoryBytes: chance % 12 === 7 ? 1 : 2 ** 30 + chance, shortage: null }
      case 'restart':
      case 'resend':
        return started
    }
  }

  private pauseOrResume({ what, pick, chance }: Action, submittedAt: Acquire['submittedAt']): Command {
    if (what === 'resume') return { kind: 'resume', submittedAt, ...(newest(this.paused, pick) ?? parseScope('a')) }
    const scope = parseScope(choose(['a', 'a*', 'b', 'c', 'd', 'j*', 'job', '*'], chance >> 2))
    this.paused.push(scope)
    const durationMs = choose([300, 1_000, 5_000, scope.name === '' ? 500 : null], chance)
    const details = { reason: null, owner: null, at: 0, ...(pick % 3 === 0 && { mayShorten: true as const }) }
    return { kind: 'pause', ...scope, durationMs, ...details, submittedAt }
  }

  private revoke({ pick, chance }: Action): Command {
    const { lock, token, session } = newest(this.tokens, pick) ?? {
      lock: asLockName('a'),
      token: asToken(1),
      session: null,
    }
    const reason = choose([null, 'stuck'], chance >> 1)
    if (session !== null && chance % 5 === 0) return { kind: 'revokeRenewals', session, reason }
    return {
      kind: 'revokeLock',
      lock,
      token: chance % 2 === 0 ? null : token,
      reason,
      mayRevokeAnySession: chance % 3 > 0,
    }
  }

  private newAcquire({ what, pick, chance }: Action, submittedAt: Acquire['submittedAt']): Acquire {
    const session = chance % 3 === 0 ? null : newest(this.sessions, pick)
    const acquire: Acquire = {
      kind: 'acquire',
      isMultiplexed: false,
      lock: asLockName(choose(['a', 'a', 'b', 'c'], chance >> 3)),
      session,
      requestId: this.name('r'),
      ttlMs: session === null ? choose([1_500, 6_000, 20_000], chance) : null,
      waitMs: choose([0, 3_000, 20_000, 60_000], chance >> 1),
      pollMs: choose([0, 500, 4_000, 90_000], chance >> 2),
      owner: null,
      metadata: null,
      submittedAt,
      ...pickOptions(chance),
      ...(what === 'run' ? pickRun(pick, chance) : {}),
      ...(what === 'acquireAll' ? pickMultiLock(chance) : {}),
    }
    this.acquires.push(acquire)
    return acquire
  }

  private name(kind: string): RequestId {
    this.named += 1
    return asRequestId(`${kind}-${this.named}`)
  }
}

/** Picks lock options. Most semaphore requests use the same limit. */
function pickOptions(chance: number): LockOptions {
  const times = {
    minHoldMs: choose([0, 0, 0, 2_000, 15_000], chance),
    maxHoldMs: choose([0, 0, 0, 0, 0, 15_000, 40_000], chance >> 1),
    lockDelayMs: choose([0, 0, 0, 0, 3_000], chance >> 2),
    once: null,
  }
  const mode = choose(['exclusive', 'exclusive', 'shared', 'shared', 'shared', 'permits', 'permits'] as const, chance)
  if (mode !== 'permits') return { mode, permits: 0, limit: 0, others: null, ...times }
  return {
    mode,
    permits: choose([1, 1, 2], chance >> 1),
    limit: choose([3, 3, 3, 3, 2], chance >> 2),
    others: null,
    ...times,
  }
}

function pickMultiLock(chance: number): Partial<Acquire> {
  const [lock = '', ...others] = choose(['a b', 'b a', 'c b', 'd c', 'd e', 'e d b'], chance >> 3).split(' ')
  return { lock: asLockName(lock), others: others.map(asLockName), mode: 'exclusive', permits: 0, limit: 0 }
}

/** Picks a job run. One of the job locks is used by no other requests. */
const jobs = ['job', 'job', 'job', 'c']
const runs = ['monday', 'tuesday', 'wednesday', 'thursday']

function pickRun(pick: number, chance: number): Partial<Acquire> {
  const once = {
    run: choose(runs, pick),
    maxAttempts: choose([3, 2, 1], chance >> 5),
    attempt: 0,
    at: 1 + chance,
    ...defaultRunPolicy,
  }
  return { lock: asLockName(choose(jobs, chance >> 4)), mode: 'exclusive', permits: 0, limit: 0, once }
}

const started: Command = { kind: 'nodeStarted' }

function pickRequest({ session, requestId }: Acquire): { session: SessionId | null; requestId: RequestId } {
  return { session, requestId }
}

/** Selects an item, counting from the end. */
export function newest<T>(list: readonly T[], pick: number): T | null {
  return list[list.length - 1 - (pick % Math.max(1, list.length))] ?? null
}

export function choose<T>(list: readonly T[], by: number): T {
  const chosen = list[by % list.length]
  if (chosen === undefined) throw new HarnessError('there is nothing to choose from')
  return chosen
}

/** Returns a copy that is shuffled by `seed`. */
export function shuffled<T>(list: readonly T[], seed: number): readonly T[] {
  let random = seed
  return list
    .map((item) => ({ item, place: (random = (Math.imul(random, 1_664_525) + 1_013_904_223) >>> 0) }))
    .sort((a, b) => a.place - b.place)
    .map(({ item }) => item)
}
