// Checks the lock guarantees of DESIGN.md. The committed log is applied to a reference copy of the lock table, and the
// members' states and the clients' responses are compared with it. The reference runs the same `apply` as the members,
// so bugs in `apply` itself are left to the independent records of lifetimes.ts, and to the model of the lock table.
import type { Index, NodeId } from '../../../../src/base/ids.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { createState, answeredAttemptsOf } from '../../../../src/lockfsm/state/state.ts'
import type { FirstCounters, Limits, LockState } from '../../../../src/lockfsm/state/state.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { Random } from '../../../support/random.ts'
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import { ResponseChecks } from './responses.ts'
import { EventChecks } from './events.ts'
import { ExclusionChecks } from './exclusion.ts'
import { LifetimeChecks } from './lifetimes.ts'
import { RunAttemptChecks } from './run-attempts.ts'
import { RunHistoryChecks } from './run-history.ts'
import { CommandOrderChecks } from './command-order.ts'
import { GuaranteeChecks } from './guarantees.ts'
import { OperatorCallChecks } from './operator-calls.ts'
import { PauseChecks } from './pauses.ts'
import { ReadChecks } from './reads.ts'
import { ReplicaChecks } from './replicas.ts'
import type { CheckFrequency } from './frequency.ts'
import { tableEntry } from '../../../../src/node/core/table-entry.ts'
import { Model } from '../../../modules/lockfsm/model.ts'
import { compareLeases, compareWithModel } from '../../../modules/lockfsm/model-comparison.ts'
import { LeaseChecks } from './leases.ts'
import { ForwardingChecks } from './forwarding.ts'
import { ExecutionChecks } from './executions.ts'

export class LockChecks {
  readonly state: LockState
  index: Index | 0 = 0
  readonly responses = new ResponseChecks()
  readonly executions = new ExecutionChecks()
  readonly operatorCalls = new OperatorCallChecks()
  readonly lifetimes = new LifetimeChecks()
  readonly #runAttempts = new RunAttemptChecks()
  readonly runHistory = new RunHistoryChecks()
  readonly #pauses = new PauseChecks()
  readonly reads = new ReadChecks()
  readonly events = new EventChecks()
  readonly guarantees: GuaranteeChecks
  readonly exclusion: ExclusionChecks
  readonly forwarding: ForwardingChecks
  readonly leases: LeaseChecks
  /** Null if the clients use features that the model lacks. */
  readonly #model: Model | null
  readonly replicas: ReplicaChecks
  readonly commandOrder = new CommandOrderChecks()
  readonly #now: () => number
  readonly #frequency: CheckFrequency

  constructor(deps: {
    limits: Limits
    now: () => number
    random: Random
    frequency: CheckFrequency
    isModeled?: boolean
  }) {
    this.state = createState(deps.limits)
    this.#now = deps.now
    this.#frequency = deps.frequency
    this.guarantees = new GuaranteeChecks(this.state, this.lifetimes)
    this.exclusion = new ExclusionChecks(deps.now)
    this.forwarding = new ForwardingChecks(this.state)
    this.leases = new LeaseChecks(this.state, deps.now)
    this.#model = deps.isModeled === true ? new Model(this.state.version) : null
    this.replicas = new ReplicaChecks(this.state, deps.random, deps.frequency)
  }

  /** Sets the cluster's first token and sequence number. Call it before the first entry. */
  setFirstCounters({ token, sequence }: FirstCounters): void {
    Object.assign(this.state, { nextToken: token, nextSequence: sequence })
    this.replicas.setFirstCounters({ token, sequence })
  }

  /** Applies the next committed entry. Called when the first member has applied it. */
  committed(logged: Entry): void {
    const { state } = this
    const { index, note } = logged
    const entry = tableEntry(state, logged)
    const { time, commands } = entry
    const outcomes = apply(state, entry)
    this.index = index
    if (index % this.#frequency.entries === 0) checkState(state)
    this.commandOrder.applied(commands)
    this.responses.applied(commands, outcomes, state)
    const applied = { state, index, time, commands, outcomes, at: this.#now() }
    this.executions.applied(applied)
    this.operatorCalls.applied(applied)
    this.lifetimes.applied(applied)
    this.#runAttempts.applied(applied)
    this.runHistory.applied(applied)
    this.#pauses.applied(applied)
    this.reads.applied(state, index)
    this.guarantees.entryApplied(applied)
    this.leases.applied(this.exclusion.current)
    if (this.#model !== null) {
      this.#model.version = state.version
      compareWithModel(outcomes, this.#model.apply(time, commands))
      compareLeases(state, this.#model)
    }
    this.events.applied(state, index)
    if (index % this.#frequency.entries === 0) this.events.mirror.check(state)
    this.replicas.applied(index, entry, { outcomes, isMark: note?.kind === 'checkpoint' })
  }

  /** Runs the final invariant check at the end of the log. */
  ended(): void {
    checkState(this.state)
  }

  /**
   * Lists attempts that keep a grant that no client can know of (H13, H14): their node is alive, has not started
   * sending the grant or the queue position, and will not withdraw them, because the cluster is idle. `epochOf` returns the process epoch of
   * a running node, or null.
   */
  orphanedGrants(deps: {
    epochOf: (node: NodeId) => number | null
    grantsSent: ReadonlySet<string>
  }): readonly string[] {
    const ghosts: string[] = []
    for (const holder of [...this.state.locks.values()].flatMap(holdersIn)) {
      for (const attempt of answeredAttemptsOf(holder)) {
        const mark = this.responses.tagOf(attempt)
        const isAnswered = mark === null || deps.grantsSent.has(mark)
        if (!isAnswered && deps.epochOf(attempt.node) === attempt.epoch) ghosts.push(`${mark} of token ${holder.token}`)
      }
    }
    return ghosts
  }
}
