// A test harness for the lock table and the nodes that send it commands. Each step applies one entry and then checks
// the invariants (for large tables only on request, because the check scans everything). Durations and times are
// milliseconds of cluster time. Each node numbers its own commands.
import {
  asClusterTime,
  asLockName,
  asNodeId,
  asRequestId,
  asProcessEpoch,
  asSessionId,
  asToken,
  asClusterVersion,
} from '../../../src/base/ids.ts'
import type { LockName, SessionId, Token } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type {
  Actor,
  Command,
  NumberedCommand,
  CommandId,
  SessionRenewal,
  WithdrawnAttempt,
} from '../../../src/lockfsm/state/command.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import type { GrantResult, Outcome, Result } from '../../../src/lockfsm/state/outcome.ts'
import { fromRecords } from '../../../src/lockfsm/checkpoint/load.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { Limits, LockState } from '../../../src/lockfsm/state/state.ts'
import type { Mode } from '../../../src/base/enums.ts'
import { tokenOf } from '../../../src/lockfsm/rules/results.ts'
import { holdersIn } from '../../../src/lockfsm/rules/holders.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'

export interface AcquireOptions {
  readonly lock?: string
  readonly others?: readonly string[]
  readonly session?: string
  readonly requestId?: string
  readonly ttlMs?: number
  readonly waitMs?: number
  readonly pollMs?: number
  readonly isMultiplexed?: boolean
  readonly mode?: Mode
  readonly permits?: number
  readonly limit?: number
  readonly minHoldMs?: number
  readonly maxHoldMs?: number
  readonly lockDelayMs?: number
  readonly once?: string
  readonly maxAttempts?: number
  readonly retryMs?: number
  readonly mustConfirm?: boolean
  readonly keep?: boolean
  /** When the run was requested, by the node's wall clock. */
  readonly askedAt?: number
  readonly owner?: string
  readonly metadata?: string
  /** The cluster time that the node had applied; by default the current one. */
  readonly submittedAt?: number
  readonly node?: string
}

/** A command with the results from its own entry. `Table.results` also has the later ones. */
export interface SentCommand {
  readonly commandId: CommandId
  readonly result: Result
}

export class Table {
  state: LockState
  private readonly limits: Limits
  private readonly nodes = new Map<string, { epoch: number; number: number }>()
  private readonly prediction: Outcome[] = []
  private named = 0
  private by: Actor | null = null

  /** A test of an older rule names its cluster version. */
  constructor({ version = newestClusterVersion, ...limits }: Partial<Limits> & { version?: number } = {}) {
    this.limits = { ...defaultLimits, ...limits }
    this.state = createState(this.limits)
    this.state.version = asClusterVersion(version)
  }

  /** Applies one entry at `time`, or at the current time if it is null. */
  entry(time: number | null, commands: readonly NumberedCommand[]): readonly Outcome[] {
    const outcomes = apply(this.state, { time: asClusterTime(time ?? this.state.time), commands })
    if (this.state.held + this.state.waiting < 5_000) checkState(this.state)
    for (const outcome of outcomes) this.prediction.push(outcome)
    return outcomes
  }

  /** Applies an empty entry at `time`. */
  at(time: number): readonly Outcome[] {
    return this.entry(time, [])
  }

  /** Applies the entry that finalizes an upgrade to the newest cluster version. */
  upgrade(): void {
    apply(this.state, { time: this.state.time, version: newestClusterVersion, commands: [] })
    checkState(this.state)
  }

  numbered(command: Command, node = 'n1'): NumberedCommand {
    const life = this.lifeOf(node)
    life.number += 1
    return { commandId: { node: asNodeId(node), epoch: asProcessEpoch(life.epoch), number: life.number }, command }
  }

  /** Sends all later commands as this identity. */
  as(identity: string | null, other: Partial<Actor> = {}): this {
    this.by = { identity, mayOperate: false, limit: null, ...other }
    return this
  }

  send(command: Command, node = 'n1'): SentCommand {
    const numbered = this.numbered(this.by === null ? command : { by: this.by, ...command }, node)
    const outcome = this.entry(null, [numbered]).find(({ to }) => sameCommandId(to, numbered.commandId))
    if (outcome === undefined) throw new Error(`no outcome for ${JSON.stringify(numbered)}`)
    return { commandId: numbered.commandId, result: outcome.result }
  }

  /** Restarts the process of `node`. Its next command announces that. */
  restart(node: string): void {
    const life = this.lifeOf(node)
    life.epoch += 1
    life.number = 0
  }

  /** All results of a command, in order. */
  results(to: SentCommand): readonly Result[] {
    return this.prediction.filter((outcome) => sameCommandId(outcome.to, to.commandId)).map(({ result }) => result)
  }

  /** The last result of a command. */
  lastResult(to: SentCommand): Result {
    const last = this.results(to).at(-1)
    if (last === undefined) throw new Error('nothing was said')
    return last
  }

  /** Saves the state and loads it again from its records, in another order. */
  reload(): void {
    this.state = fromRecords([...toRecords(this.state)].reverse(), this.limits)
    checkState(this.state)
  }

  open(ttlMs = 30_000, requestId = this.name('open'), node = 'n1'): string {
    const { result } = this.send(openSession({ ttlMs, requestId, submittedAt: this.state.time }), node)
    if (result.kind !== 'sessionOpened') throw new Error(`no session: ${JSON.stringify(result)}`)
    return result.session
  }

  acquire({ node = 'n1', ...options }: AcquireOptions = {}): SentCommand {
    return this.send(this.acquireCommand(options), node)
  }

  acquireCommand(options: Omit<AcquireOptions, 'node'>): Command {
    const { session, waitMs = 0, once, maxAttempts = 3, askedAt = 1 } = options
    const { retryMs = 0, mustConfirm = false, keep = false } = options
    return {
      kind: 'acquire',
      minHoldMs: options.minHoldMs ?? 0,
      maxHoldMs: options.maxHoldMs ?? 0,
      lockDelayMs: options.lockDelayMs ?? 0,
      once: once === undefined ? null : { run: once, maxAttempts, attempt: 0, at: askedAt, retryMs, mustConfirm, keep },
      lock: asLockName(options.lock ?? 'x'),
      others: options.others?.map(asLockName) ?? null,
      session: session === undefined ? null : asSessionId(session),
      requestId: asRequestId(options.requestId ?? this.name('request')),
      mode: options.mode ?? (options.limit === undefined ? 'exclusive' : 'permits'),
      permits: options.permits ?? (options.limit === undefined ? 0 : 1),
      limit: options.limit ?? 0,
      ttlMs: session === undefined ? (options.ttlMs ?? 30_000) : null,
      waitMs,
      pollMs: options.pollMs ?? 60_000,
      isMultiplexed: options.isMultiplexed ?? false,
      owner: options.owner ?? null,
      metadata: options.metadata ?? null,
      submittedAt: asClusterTime(options.submittedAt ?? this.state.time),
    }
  }

  /** Releases a lock and reports that its job run has failed. */
  fail(
    token: number | null = this.holder(),
    { lock = 'x', cause = null as string | null, isInterrupted = false } = {},
  ): Result {
    const grant = { lock: asLockName(lock), token: asToken(token ?? NaN), session: null }
    return this.send({ kind: 'releaseFailed', ...grant, cause, isInterrupted }).result
  }

  /** Acquires a lock, which must be granted at once. */
  hold(options: AcquireOptions = {}): GrantResult {
    const { result } = this.acquire(options)
    if (result.kind !== 'granted') throw new Error(`not granted: ${JSON.stringify(result)}`)
    return result
  }

  release(token: number, { lock = 'x', session }: { lock?: string; session?: string } = {}): Result {
    return this.send({
      kind: 'release',
      lock: asLockName(lock),
      token: asToken(token),
      session: session === undefined ? null : asSessionId(session),
    }).result
  }

  renewGrant(token: number, { lock = 'x', ttlMs = null }: { lock?: string; ttlMs?: number | null } = {}): Result {
    return this.send({ kind: 'renewGrant', lock: asLockName(lock), token: asToken(token), ttlMs }).result
  }

  downgrade(token: number, lock = 'x'): Result {
    return this.send({ kind: 'downgrade', lock: asLockName(lock), token: asToken(token) }).result
  }

  renew(...renewals: readonly (string | { session: string; ttlMs: number })[]): Result {
    const list: SessionRenewal[] = renewals.map((renewal) =>
      typeof renewal === 'string'
        ? { session: asSessionId(renewal), ttlMs: null }
        : { session: asSessionId(renewal.session), ttlMs: renewal.ttlMs },
    )
    return this.send({ kind: 'renewSessions', renewals: list }).result
  }

  close(session: string): Result {
    return this.send({ kind: 'closeSession', session: asSessionId(session) }).result
  }

  cancel(requestId: string, { lock = 'x', session }: { lock?: string; session?: string } = {}): Result {
    return this.send({
      kind: 'cancelRequest',
      lock: asLockName(lock),
      session: session === undefined ? null : asSessionId(session),
      requestId: asRequestId(requestId),
    }).result
  }

  /** Withdraws an attempt, as the node that sent it. */
  withdraw(
    attempt: SentCommand,
    requestId: string,
    { session, of = 'acquire' }: { session?: string; of?: WithdrawnAttempt['of'] } = {},
  ): Result {
    const { node, number } = attempt.commandId
    const withdrawn = {
      of,
      session: session === undefined ? null : asSessionId(session),
      requestId: asRequestId(requestId),
      number,
    }
    return this.send({ kind: 'withdraw', attempts: [withdrawn] }, node).result
  }

  /** Applies a `nodeLost`. `number` defaults to that of the node's last applied command. */
  nodeLost(node: string, epoch: number, { number, by = 'n1' }: { number?: number; by?: string } = {}): Result {
    const known = number ?? this.state.epochs.get(asNodeId(node))?.number ?? 0
    return this.send({ kind: 'nodeLost', node: asNodeId(node), epoch: asProcessEpoch(epoch), number: known }, by).result
  }

  /** The current holder's token, according to the state. */
  holder(lock = 'x'): Token | null {
    return this.state.locks.get(asLockName(lock))?.holder?.token ?? null
  }

  /** The tokens of the lock's holders, in order. */
  holders(lock = 'x'): readonly number[] {
    const found = this.state.locks.get(asLockName(lock))
    return found === undefined ? [] : holdersIn(found).map(tokenOf)
  }

  /** The ids of the waiting requests, in order. */
  queue(lock = 'x'): readonly string[] {
    return Array.from(this.state.locks.get(asLockName(lock))?.queue ?? [], ({ id }) => id)
  }

  private lifeOf(node: string): { epoch: number; number: number } {
    const life = this.nodes.get(node) ?? { epoch: 1, number: 0 }
    this.nodes.set(node, life)
    return life
  }

  private name(what: string): string {
    this.named += 1
    return `${what}-${String(this.named).padStart(12, '0')}`
  }
}

export function openSession(options: {
  ttlMs?: number
  requestId: string
  name?: string
  metadata?: string
  submittedAt: number
  supportsRevoke?: boolean
}): Command {
  return {
    kind: 'openSession',
    requestId: asRequestId(options.requestId),
    ttlMs: options.ttlMs ?? 30_000,
    name: options.name ?? null,
    metadata: options.metadata ?? null,
    submittedAt: asClusterTime(options.submittedAt),
    supportsRevoke: options.supportsRevoke ?? false,
  }
}

export function sameCommandId(a: CommandId, b: CommandId): boolean {
  return a.node === b.node && a.epoch === b.epoch && a.number === b.number
}

/** Each record as text, sorted: equal states give equal lists, whatever order their Maps have. */
export function sortedRecords(state: LockState): readonly string[] {
  return [...toRecords(state)].map((record) => JSON.stringify(record)).sort()
}

export const lockNamed = (name: string): LockName => asLockName(name)
export const sessionNamed = (id: string): SessionId => asSessionId(id)
