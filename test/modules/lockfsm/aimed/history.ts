// Generates a history from a seed while a lock table applies it. Every command is aimed at the table's current records
// (targets.ts), and time often moves exactly to the next deadline. Each history has only a few kinds of commands, names
// and options, so that these meet in every order (swarm testing), and limits that are small enough to be reached.
import { asClusterTime, asClusterVersion, asNodeId, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import type { ClusterTime, ClusterVersion, NodeId, Term } from '../../../../src/base/ids.ts'
import type { TableEntry } from '../../../../src/lockfsm/apply.ts'
import { diskReplaced } from '../../../../src/lockfsm/rules/admission.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import type { Actor, Command, CommandId, NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { Limits, LockState } from '../../../../src/lockfsm/state/state.ts'
import { createRandom, shuffled } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import { Table } from '../table.ts'
import { commandKinds, durations, identities, makeCommand, nodes, requestStyles } from './commands.ts'
import type { Context } from './commands.ts'
import { clogLock, Targets } from './targets.ts'

type Step = (typeof commandKinds)[number] | 'withdraw' | 'restart' | 'replaceDisk' | 'resend'

const entryCount = 50
const allSteps: readonly Step[] = [...commandKinds, 'withdraw', 'restart', 'replaceDisk', 'resend']
/** Steps that depend on each other's records, and would seldom meet by chance. */
const themes: readonly (readonly Step[])[] = [
  ['release', 'releaseFailed', 'releaseFailed', 'confirmRun', 'withdraw', 'retryRun', 'forgetRuns'],
  ['release', 'releaseFailed', 'announceSchedule', 'announceSchedule', 'runNow', 'retryRun', 'nodeCapacity'],
  ['changeLocks', 'changeLocks', 'changeLocks', 'revokeLock', 'pause', 'nodeCapacity'],
  ['revokeLock', 'breakLock', 'revokeRenewals', 'renewSessions', 'release', 'forceCloseSession'],
  ['withdraw', 'withdraw', 'renewGrant', 'nodeLost', 'restart', 'endWaits', 'cancelRequest'],
  ['proclaim', 'proclaim', 'downgrade', 'release', 'retireGroup', 'nodeCapacity'],
  ['pause', 'resume', 'shortenQuarantine', 'release', 'releaseAll', 'closeSession'],
]
const lockNames = ['a', 'a/1', 'a/2', 'ab', 'b', 'c']
const smallLimits: Limits = {
  sessionsMax: 3,
  perSessionMax: 4,
  waitersPerLockMax: 3,
  sessionlessMax: 10,
  attemptsMax: 2,
  rememberedMax: 20,
  endedTokensMax: 3,
}

const tenantsAndOperator = identities.map((identity, index) => ({ identity, mayOperate: index === 0, limit: 1000 }))
const commandSource = new Table()

export class AimedHistory {
  readonly limits: Limits
  readonly firstVersion: ClusterVersion
  readonly #lastVersion: ClusterVersion
  readonly #random: Random
  readonly #steps: readonly Step[]
  readonly #actors: readonly (Actor | null)[]
  readonly #lastIds = new Map<NodeId, CommandId>()
  readonly #sent: NumberedCommand[] = []

  /** The history starts at any cluster version up to `lastVersion`, and may be upgraded to that. */
  constructor(seed: number, lastVersion: ClusterVersion) {
    const random = createRandom(seed)
    this.#random = random
    this.#lastVersion = lastVersion
    this.firstVersion = random.chance(0.6) ? lastVersion : asClusterVersion(random.whole(1, lastVersion))
    const small = Object.entries(smallLimits).filter(() => random.chance(0.25))
    const budget = random.chance(0.6) ? { phaseWorkMax: random.pick([1, 1, 2, 3]) } : {}
    this.limits = { ...defaultLimits, ...Object.fromEntries(small), ...budget }
    const acquires = Array.from({ length: random.pick([4, 8, 16]) }, () => 'acquire' as const)
    this.#steps = ['openSession', ...acquires, ...random.pick(themes), ...this.#subset(allSteps, 6)]
    this.#actors = random.chance(0.15) ? tenantsAndOperator : this.#subset(actors(random), 3)
  }

  /** The caller must apply each entry to `table.state` before it takes the next. It may replace the state with a copy. */
  *entries(table: { readonly state: LockState }): Generator<TableEntry> {
    const random = this.#random
    const setting = {
      random,
      targets: new Targets(table, this.#subset(lockNames, 4), random),
      styles: this.#subset([...requestStyles, 'run' as const], 3),
      ttls: this.#subset(durations, 3),
      oddity: random.pick([0.02, 0.1, 0.3]),
      acquires: [],
      openings: [],
    }
    const upgradeAt = random.whole(0, 2 * entryCount)
    const restlessness = random.pick([0.05, 0.2, 0.5])
    const isClogged = this.limits.phaseWorkMax !== undefined && random.chance(0.6)
    for (let position = 0; position < entryCount; position++) {
      const time = random.chance(restlessness) ? this.#laterTime(table.state) : table.state.time
      const term = asTerm(1 + (position >> 4))
      if (isClogged && time > table.state.time && !hasBacklog(table.state)) yield this.#clog(table.state, term)
      const context = { state: table.state, time, term, ...setting }
      const steps = Array.from({ length: random.pick([0, 1, 1, 1, 2, 3, 8]) }, () => random.pick(this.#steps))
      if (position === 0 && random.chance(0.15)) steps.unshift('startQuarantine')
      const commands = steps.map((step) => this.#take(step, context))
      this.#sent.push(...commands)
      yield { time, term, commands, ...(position === upgradeAt && { version: this.#lastVersion }) }
    }
  }

  #subset<Item>(items: readonly Item[], countMax: number): readonly Item[] {
    return shuffled(items, this.#random).slice(0, this.#random.whole(1, countMax))
  }

  #laterTime(state: LockState): ClusterTime {
    const random = this.#random
    const due = nextDeadline(state)
    if (due !== null && random.chance(0.4)) return asClusterTime(Math.max(state.time, due - random.pick([0, 0, 1])))
    return asClusterTime(
      state.time + random.pick(random.chance(0.02) ? [70_000, 3_600_000] : [1, 500, 1000, 2000, 10_000]),
    )
  }

  /** Adds grants that expire before all others, so that the next entries leave expired records in the table. */
  #clog({ time, nextSequence }: LockState, term: Term): TableEntry {
    const commands = Array.from({ length: this.#random.whole(2, 8) }, (_, index) => {
      const options = { lock: clogLock, mode: 'shared', requestId: `clog-${nextSequence}-${index}`, ttlMs: 1 } as const
      return this.#numbered(asNodeId('clog'), commandSource.acquireCommand({ submittedAt: time, ...options }))
    })
    return { time, term, commands }
  }

  #take(step: Step, context: Context): NumberedCommand {
    const { state, random, targets } = context
    const node = random.pick(nodes)
    switch (step) {
      case 'withdraw':
        return this.#withdrawal(targets) ?? this.#numbered(node, { kind: 'nodeStarted' })
      case 'resend':
        return targets.recent(this.#sent) ?? this.#numbered(node, { kind: 'nodeStarted' })
      case 'restart':
        this.#lastIds.set(node, { node, epoch: asProcessEpoch(this.#lastIdOf(node).epoch + 1), number: 0 })
        return this.#numbered(node, { kind: 'nodeStarted' })
      case 'replaceDisk': {
        const replaced = diskReplaced(state, node)
        this.#lastIds.set(node, replaced.commandId)
        return replaced
      }
      default: {
        const by = random.pick(this.#actors)
        // The least capacity applies, so with several senders the table would be full for most of the history.
        const sender = step === 'nodeCapacity' && random.chance(0.9) ? asNodeId('n1') : node
        return this.#numbered(sender, { ...(by !== null && { by }), ...makeCommand(step, context) })
      }
    }
  }

  #withdrawal(targets: Targets): NumberedCommand | undefined {
    const attempt = targets.recent(
      this.#sent.filter(({ command }) => ['acquire', 'openSession'].includes(command.kind)),
    )
    if (attempt?.command.kind !== 'acquire' && attempt?.command.kind !== 'openSession') return undefined
    const { commandId, command } = attempt
    // A node withdraws a request by the id under which it is stored, which may include an identity.
    const request = targets.requestOf(commandId)
    const withdrawn = {
      of: command.kind,
      session: command.kind === 'acquire' ? command.session : null,
      requestId: request?.id ?? command.requestId,
      number: commandId.number,
    }
    return this.#numbered(commandId.node, { kind: 'withdraw', attempts: [withdrawn] })
  }

  #lastIdOf(node: NodeId): CommandId {
    return this.#lastIds.get(node) ?? { node, epoch: asProcessEpoch(1), number: 0 }
  }

  #numbered(node: NodeId, command: Command): NumberedCommand {
    const { epoch, number } = this.#lastIdOf(node)
    const commandId = { node, epoch, number: number + 1 }
    this.#lastIds.set(node, commandId)
    return { commandId, command }
  }
}

/** Callers without access control, anonymous and revoked callers, users, operators, and callers in report mode. */
function actors(random: Random): readonly (Actor | null)[] {
  const limit = random.pick([2, 6, 1000, 1000, 1000])
  return [
    null,
    null,
    null,
    { identity: null, mayOperate: random.chance(0.5), limit: random.pick([null, null, limit]) },
    ...identities.map((identity) => ({ identity, mayOperate: false, limit })),
    { identity: 'ann', mayOperate: false, limit: random.pick([0, limit]) },
    { identity: 'bob', mayOperate: true, limit },
    { identity: 'cy', mayOperate: true, limit: null },
  ]
}
