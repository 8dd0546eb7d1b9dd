// Sends a simulated client's call to its preferred node or a random one, with a timeout. It also checks real-time order
// (S6): a command that is sent after any client received a response must be later in the log than that response.
import { assert } from '../../../src/base/assert.ts'
import type { LockName, NodeId, SessionId, Token } from '../../../src/base/ids.ts'
import type { Keys, TransactionResult } from '../../../src/service/key-transaction.ts'
import type { Frontend, Reply, TransactionReply } from '../machines/frontend.ts'
import type { Random } from '../engine/random.ts'
import { wait } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { Timeline } from '../engine/timeline.ts'
import type { Actor } from '../../../src/lockfsm/state/command.ts'
import type { HistoryRecorder } from '../../linearizability/recorder.ts'
import type { EventSchedule } from '../scenario/events.ts'
import type { LockChecks } from '../checks/lock-checks.ts'
import type { ClientBehavior } from '../scenario/scenario.ts'
import type { IntruderDeps } from './intruder.ts'

/** State that all clients of a simulation share. */
export interface SharedClientState {
  /** The highest log index that any client has seen in a response. */
  ackedIndex: number
  operations: number
  grants: number
  /** For each lock, the latest token that a client has received. */
  readonly tokens: Map<LockName, Token>
  /** The session that was opened most recently by any client. */
  lastSession: SessionId | null
  /** Tokens for which a break was requested. Their holders no longer rely on them. */
  readonly broken: Set<Token>
  /** `closing`: clients start no new jobs. `dismissed`: they have also been told to close their sessions. */
  closing: boolean
  dismissed: boolean
}

/** A client's preferred node. */
export interface PreferredNode {
  node: NodeId
}

export interface ClientDeps extends Pick<IntruderDeps, 'leaderTable'> {
  readonly name: string
  /** Undefined for a client without an identity. */
  readonly actor: Actor | undefined
  readonly timeline: Timeline
  readonly schedule: EventSchedule
  readonly random: Random
  readonly frontend: Frontend
  readonly checks: LockChecks
  readonly nodes: readonly NodeId[]
  readonly locks: readonly LockName[]
  readonly style: ClientBehavior
  /**
   * The rate of the client's clock relative to virtual time; null if drift is unbounded, in which case S5 is not
   * checked.
   */
  readonly clockRate: number | null
  readonly shared: SharedClientState
  readonly history: HistoryRecorder
  /**
   * Checks a response's validity guarantee, now and when it ends. Returns the virtual time until which the client
   * relies on it.
   */
  trackGuarantee(promise: {
    token: Token | null
    session: SessionId | null
    sentAt: number
    validForMs: number
  }): number
}

export interface CallOptions {
  readonly build: Parameters<Frontend['send']>[1]['build']
  readonly waitMs: number
  readonly timeoutMs: number
  /** Defaults to the preferred node or a random one. */
  readonly node?: NodeId
}

export class Caller {
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #frontend: Frontend
  readonly #nodes: readonly NodeId[]
  readonly #shared: SharedClientState
  readonly #home: PreferredNode
  readonly #actor: Actor | undefined

  constructor(deps: {
    timeline: Timeline
    random: Random
    frontend: Frontend
    nodes: readonly NodeId[]
    shared: SharedClientState
    home: PreferredNode
    actor: Actor | undefined
  }) {
    this.#timeline = deps.timeline
    this.#random = deps.random
    this.#frontend = deps.frontend
    this.#nodes = deps.nodes
    this.#shared = deps.shared
    this.#home = deps.home
    this.#actor = deps.actor
  }

  /** Picks the node for the next call: the preferred one or a random one. */
  pickNode(): NodeId {
    return this.#random.chance(0.5) ? this.#home.node : this.#random.pick(this.#nodes)
  }

  /** Runs a key transaction. Without a response, its outcome is unknown. */
  *transact<T>(call: { owner: string; body: (keys: Keys) => T; timeoutMs: number }): Task<TransactionResult<T>> {
    const shared = this.#shared
    shared.operations++
    const after = shared.ackedIndex
    const { result, index } = yield* wait<TransactionReply<T>>((settle) => {
      const exchange = this.#frontend.transact(this.pickNode(), { ...call, by: this.#actor, reply: settle })
      this.#timeline.after(call.timeoutMs, () => {
        exchange.hangUp()
        settle({ result: { kind: 'unknown' }, index: 0 })
      })
    })
    if (result.kind !== 'done') return result
    // A transaction that only reads adds no entry, so it may have the index of the last response.
    assert(index >= after, () => `S6: a transaction ran at entry ${index}, although ${after} was answered before it`)
    shared.ackedIndex = Math.max(shared.ackedIndex, index)
    return result
  }

  *call({ build, waitMs, timeoutMs, node = this.pickNode() }: CallOptions): Task<Reply> {
    const shared = this.#shared
    shared.operations++
    const after = shared.ackedIndex
    const reply = yield* wait<Reply>((settle) => {
      const exchange = this.#frontend.send(node, { build, by: this.#actor, waitMs, reply: settle })
      this.#timeline.after(timeoutMs, () => {
        exchange.hangUp()
        settle({ kind: 'broken' })
      })
    })
    if (reply.kind === 'broken' && this.#random.chance(0.5)) this.#home.node = this.#random.pick(this.#nodes)
    if (reply.kind !== 'outcome') return reply
    assert(
      reply.atStop === true || reply.index > after,
      () => `S6: answered with entry ${reply.index}, although ${after} was answered before it was sent`,
    )
    shared.ackedIndex = Math.max(shared.ackedIndex, reply.index)
    return reply
  }
}
