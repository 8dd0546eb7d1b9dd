// Extends the histories of world.ts with the features that the reference model lacks: a quarantine, a version upgrade, identities
// that choose the same request IDs, Redis keys, partition groups, and the fuzzer's commands of every other kind.
import { asClusterTime, asLockName, asNodeId } from '../../../src/base/ids.ts'
import { asProcessEpoch, asRequestId, asTerm } from '../../../src/base/ids.ts'
import type { ClusterTime, ClusterVersion, LockName, NodeId, RequestId, Term } from '../../../src/base/ids.ts'
import { memberLockOf } from '../../../src/base/partition-groups.ts'
import type { TableEntry } from '../../../src/lockfsm/apply.ts'
import { keyStateOf } from '../../../src/lockfsm/rules/key-conditions.ts'
import type { Acquire, Command, KeyChange, KeyCondition, NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion, since } from '../../../src/lockfsm/state/version.ts'
import { fc } from '../../support/fast-check.ts'
import { anyCommand, anyQuarantine } from './commands.ts'
import { Table } from './table.ts'
import { choose, focusedWorld, newest, World } from './world.ts'
import type { WorldEntry } from './world.ts'

const extraKinds = ['changeKey', 'elect', 'joinGroup', 'retryAll', 'fuzz'] as const

/** An action that world.ts does not have. It gets its own entry. */
interface Extra {
  readonly what: (typeof extraKinds)[number]
  readonly pick: number
  readonly chance: number
  readonly fuzzed: Command | null
}

export interface ExtendedHistory {
  readonly entries: readonly WorldEntry[]
  /** The extra actions before the entry at each position. */
  readonly extras: readonly (readonly Extra[])[]
  readonly quarantine: Command | null
  /** The positions at which the cluster gets the newest version, reports permissions, and enforces them. */
  readonly upgradeAt: number
  readonly reportAt: number
  readonly enforceAt: number
}

const anyPosition = fc.oneof(fc.constant(0), fc.nat(15))

const anyExtras = fc.subarray([...extraKinds]).chain((kinds): fc.Arbitrary<ExtendedHistory['extras']> => {
  if (kinds.length === 0) return fc.constant([])
  const what = fc.constantFrom(...kinds)
  const fuzzed = kinds.includes('fuzz') ? anyCommand : fc.constant(null)
  const extra = fc.record({ what, pick: fc.nat(4), chance: fc.nat(999), fuzzed })
  return fc.array(fc.array(extra, { maxLength: 3 }), { maxLength: 40, size: 'max' })
})

export const extendedWorld: fc.Arbitrary<ExtendedHistory> = fc.record({
  entries: focusedWorld,
  extras: anyExtras,
  quarantine: fc.option(anyQuarantine, { freq: 2 }),
  upgradeAt: anyPosition,
  reportAt: anyPosition,
  enforceAt: anyPosition,
})

/** What a node saw when it ran a key transaction. Its command may reach the log several entries later. */
interface KeyRead {
  readonly time: ClusterTime
  readonly term: Term
  readonly keys: readonly KeyCondition[]
}

/** The node that sends the fuzzer's commands. */
export const fuzzerNode = asNodeId('fuzzer')

const keyNames = ['a', 'key-1', 'key-2'].map(asLockName)

export class ExtendedWorld {
  readonly firstVersion: ClusterVersion
  readonly #history: ExtendedHistory
  readonly #world: World
  readonly #keyReads: KeyRead[] = []
  readonly #acquires = new Map<RequestId, Acquire>()
  #position = 0
  #term = asTerm(1)
  #number = 0

  constructor(history: ExtendedHistory) {
    this.#history = history
    this.firstVersion = history.upgradeAt === 0 ? newestClusterVersion : since.holdingRules
    this.#world = new World(this.firstVersion)
  }

  /** The caller must apply each entry to `state` before it takes the next. */
  *entries(state: LockState): Generator<TableEntry> {
    const { entries, extras, quarantine, upgradeAt } = this.#history
    if (quarantine !== null && upgradeAt === 0) yield this.#entryOf(quarantine, state.time)
    for (const [position, { movedMs, actions }] of entries.entries()) {
      const time = asClusterTime(state.time + movedMs)
      if (position === upgradeAt) yield { time: state.time, version: newestClusterVersion, commands: [] }
      this.#position = position
      if (position >= upgradeAt) for (const extra of extras[position] ?? []) yield* this.#perform(extra, state, time)
      const commands = this.#world.commands(actions, time)
      for (const { command } of commands)
        if (command.kind === 'acquire' && !this.#acquires.has(command.requestId))
          this.#acquires.set(command.requestId, command)
      yield { time, term: this.#term, commands: commands.map((each) => this.#withIdentity(each)) }
    }
  }

  learn(outcomes: readonly Outcome[]): void {
    this.#world.learn(outcomes)
  }

  /** Two identities take turns, and each numbers its requests by itself. */
  #withIdentity({ commandId, command }: NumberedCommand): NumberedCommand {
    const { reportAt, enforceAt } = this.#history
    const namesRequest = command.kind === 'acquire' || command.kind === 'cancelRequest'
    if (!namesRequest || command.session !== null) return { commandId, command }
    const number = Number(/\d+/.exec(command.requestId))
    const requestId = asRequestId(`own-${number >> 1}`)
    if (this.#position < reportAt) return { commandId, command: { ...command, requestId } }
    const by = { identity: choose(['ann', 'bob'], number), mayOperate: this.#position < enforceAt, limit: null }
    return { commandId, command: { ...command, requestId, by } }
  }

  *#perform(extra: Extra, state: LockState, time: ClusterTime): Generator<TableEntry> {
    switch (extra.what) {
      case 'changeKey':
        return yield this.#entryOf(this.#keyTransaction(extra, state), time)
      case 'elect':
        this.#term = asTerm(this.#term + 1)
        return
      case 'joinGroup':
        return yield* this.#joinGroup(extra, state, time)
      case 'retryAll':
        return yield this.#retryAll(time)
      case 'fuzz':
        if (extra.fuzzed !== null) yield this.#entryOf(extra.fuzzed, time, fuzzerNode)
    }
  }

  #keyTransaction({ pick, chance }: Extra, state: LockState): Command {
    const keys = keyNames.map((lock) => ({ lock, expected: keyStateOf(state, lock) }))
    const current = { time: state.time, term: this.#term, keys }
    this.#keyReads.push(current)
    const read = newest(this.#keyReads, chance % 2 === 0 ? 0 : pick) ?? current
    const condition = choose(read.keys, chance >> 1)
    const validity = { term: read.term, until: asClusterTime(read.time + 1000) }
    return {
      kind: 'changeLocks',
      keys: [{ ...condition, change: pickKeyChange(condition, chance >> 3) }],
      owner: null,
      submittedAt: read.time,
      validity: chance % 5 === 0 ? validity : undefined,
    }
  }

  /** A worker acquires its member lock, and proclaims its number of partitions. */
  *#joinGroup({ pick, chance }: Extra, state: LockState, time: ClusterTime): Generator<TableEntry> {
    const session = newest([...state.sessions.keys()], pick)
    if (session === null) return
    const lock: LockName = asLockName(memberLockOf(choose(['a', 'b'], chance), session))
    const acquire = new Table().acquireCommand({ lock, session, requestId: lock, submittedAt: time })
    yield this.#entryOf(acquire, time)
    const token = state.locks.get(lock)?.holder?.token ?? null
    const metadata = JSON.stringify({ partitions: 1 + (chance % 3) })
    if (token !== null) yield this.#entryOf({ kind: 'proclaim', lock, token, metadata, revision: null }, time)
  }

  /** The clients of the latest requests retry them at another node, as they would after a failover. */
  #retryAll(time: ClusterTime): TableEntry {
    const retries = [...this.#acquires.values()].slice(-6).map((acquire) => ({ ...acquire, submittedAt: time }))
    return { time, term: this.#term, commands: retries.map((retry) => this.#withIdentity(this.#numbered(retry))) }
  }

  #entryOf(command: Command, time: ClusterTime, node?: NodeId): TableEntry {
    return { time, term: this.#term, commands: [this.#numbered(command, node)] }
  }

  #numbered(command: Command, node = asNodeId('n4')): NumberedCommand {
    return { commandId: { node, epoch: asProcessEpoch(1), number: ++this.#number }, command }
  }
}

function pickKeyChange({ expected }: KeyCondition, chance: number): KeyChange | null {
  if (expected === 'native') return null
  const ttlMs = choose([100, 1000, 20_000, null], chance)
  const create = { kind: 'create', value: 'first', ttlMs } as const
  if (expected === 'free') return create
  return choose<KeyChange>([create, { kind: 'update', value: 'next', ttlMs }, { kind: 'delete' }], chance >> 2)
}
