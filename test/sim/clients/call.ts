// One call of a client, to its usual node or to any other, with a limit to the client's patience. It also checks the
// order of changes (S6): a command that is sent after some client has received an answer comes later in the log than
// that answer.
import { assert } from '../../../src/base/assert.ts'
import type { LockName, NodeId, SessionId, Token } from '../../../src/base/ids.ts'
import type { Frontend, Reply } from '../machines/frontend.ts'
import type { Random } from '../engine/random.ts'
import { wait } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { Timeline } from '../engine/timeline.ts'
import type { Actor } from '../../../src/lockfsm/state/command.ts'

/** What all clients of a world know between them. */
export interface SharedFacts {
  /** The greatest index that any client has seen in an answer. */
  ackedIndex: number
  operations: number
  grants: number
  /** For every lock, the newest token that a client was told of. */
  readonly tokens: Map<LockName, Token>
  /** The session that a client has opened last. */
  lastSession: SessionId | null
  /** Tokens whose grants somebody wanted to end. Their holders count on nothing any more. */
  readonly broken: Set<Token>
  /** Clients stop taking new work, and later close their sessions, too. */
  closing: boolean
  dismissed: boolean
}

/** The usual node of a client. */
export interface Home {
  node: NodeId
}

export interface CallParts {
  readonly build: Parameters<Frontend['send']>[1]['build']
  readonly waitMs: number
  readonly patienceMs: number
  /** By default the usual node, or any. */
  readonly node?: NodeId
}

export class Caller {
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #frontend: Frontend
  readonly #nodes: readonly NodeId[]
  readonly #shared: SharedFacts
  readonly #home: Home
  readonly #actor: Actor | undefined

  constructor(parts: {
    timeline: Timeline
    random: Random
    frontend: Frontend
    nodes: readonly NodeId[]
    shared: SharedFacts
    home: Home
    actor: Actor | undefined
  }) {
    this.#timeline = parts.timeline
    this.#random = parts.random
    this.#frontend = parts.frontend
    this.#nodes = parts.nodes
    this.#shared = parts.shared
    this.#home = parts.home
    this.#actor = parts.actor
  }

  /** The node for the next call: the usual one, or any. */
  pickNode(): NodeId {
    return this.#random.chance(0.5) ? this.#home.node : this.#random.pick(this.#nodes)
  }

  *call({ build, waitMs, patienceMs, node = this.pickNode() }: CallParts): Task<Reply> {
    const shared = this.#shared
    shared.operations++
    const after = shared.ackedIndex
    const reply = yield* wait<Reply>((settle) => {
      const exchange = this.#frontend.send(node, { build, by: this.#actor, waitMs, reply: settle })
      this.#timeline.after(patienceMs, () => {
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
