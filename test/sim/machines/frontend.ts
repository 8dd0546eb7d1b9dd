// Connects simulated clients to nodes in place of HTTP. Requests and responses are delayed in transit, either side may
// be gone when they arrive, and a node learns of a client's disconnect only after a delay.
import { noCredential } from '../../../src/access/access.ts'
import { assert } from '../../../src/base/assert.ts'
import { asClusterTime, firstClusterVersion } from '../../../src/base/ids.ts'
import type { ClusterTime, ClusterVersion, NodeId } from '../../../src/base/ids.ts'
import type { Actor, Command } from '../../../src/lockfsm/state/command.ts'
import type { CommandResult } from '../../../src/node/commands/submission.ts'
import { since as firstWith } from '../../../src/lockfsm/state/version.ts'
import type { Replica } from '../../../src/node/replica.ts'
import type { ServedNode } from '../../../src/node/node-interface.ts'
import type { Caller } from '../../../src/service/auth/authorizer.ts'
import { Rejection } from '../../../src/service/core/rejections.ts'
import type { Keys, TransactionResult } from '../../../src/service/key-transaction.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { Keyring } from '../../../src/testing/keyring.ts'
import type { Machine } from './machine.ts'
import type { Random } from '../engine/random.ts'
import type { SimProcess } from './process.ts'
import type { Timeline } from '../engine/timeline.ts'

/**
 * What a client receives: a response, or `broken` if the connection was refused or reset and the outcome is unknown.
 * `atStop` is true if the node was shutting down.
 */
export type Reply = { readonly kind: 'broken' } | (CommandResult & { readonly atStop?: boolean })

/** `index` is the last entry that the node had applied when it responded, or 0 without a response. */
export interface TransactionReply<T> {
  readonly result: TransactionResult<T>
  readonly index: number
}

/** Whether a reply guarantees that the command had no effect and never will. */
export function isDefinitelyNotDone(reply: Reply): reply is Extract<Reply, { kind: 'notDone' }> {
  return reply.kind === 'notDone'
}

/** One request on one connection. */
export interface Exchange {
  /** Disconnects the client. It receives nothing more, and the node learns of it after a delay. */
  hangUp(): void
}

interface Connection {
  readonly machine: Machine
  readonly process: SimProcess
  /** The tag of the attempt that this connection carries. */
  tag: string | null
  clientGone: boolean
  serverSawClose: boolean
  answered: boolean
  abandon: () => void
  broken: () => void
}

/** A Redis client's access to one node. */
interface Login {
  readonly service: Service
  readonly caller: Caller
}

const log = createLog('simulation', 'silent')

export class Frontend {
  readonly #machines: ReadonlyMap<NodeId, Machine>
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #connections = new Set<Connection>()
  readonly #logins = new WeakMap<SimProcess, Map<Actor | undefined, Login>>()
  /** Hooks for every command that reaches a node (null for a read), and every response that reaches its client. */
  onRequest: (node: NodeId, command: Command | null) => void = () => {}
  onResponse: (from: NodeId, answer: CommandResult) => void = () => {}
  /** The probability that a response is delayed, and the maximum delay. */
  slowResponses = { chance: 0, msMax: 0 }
  /** The probability that a node learns late of a client's disconnect, and the maximum delay. */
  slowHangUps = { chance: 0, msMax: 0 }
  /** The tags of attempts to which a node sent a grant, whether or not the client received it. */
  readonly grantsSent = new Set<string>()

  constructor(deps: { machines: readonly Machine[]; timeline: Timeline; random: Random }) {
    this.#machines = new Map(deps.machines.map((machine) => [machine.id, machine]))
    this.#timeline = deps.timeline
    this.#random = deps.random
  }

  /** Sends a command. `build` receives the node's applied cluster time at the moment it accepts the request. */
  send(
    node: NodeId,
    request: {
      build(submittedAt: ClusterTime): Command
      by?: Actor | undefined
      waitMs: number
      reply(reply: Reply): void
    },
  ): Exchange {
    return this.#exchange(node, request.reply, (replica, connection) => {
      const built = adaptToVersion(request.build(replica?.clusterTime ?? asClusterTime(0)), replica?.lock.version)
      const by = replica !== null && replica.lock.version >= firstWith.owners ? request.by : undefined
      const command = by === undefined ? built : { by, ...built }
      connection.tag = attemptTagOf(command)
      this.onRequest(node, command)
      if (replica === null || replica.lock.version < versionFor(command))
        return this.#respond(connection, request.reply, { kind: 'notDone', code: 'no_leader' })
      connection.abandon = replica.call({
        command,
        waitMs: request.waitMs,
        respond: (answer) => this.#respond(connection, request.reply, answer),
      })
      return true
    })
  }

  /** Sends a linearizable read. `evaluate` runs at the node once it may respond. */
  read(node: NodeId, request: { evaluate(replica: Replica): void; reply(reply: 'done' | 'failed'): void }): Exchange {
    const reply = (answer: Reply) => request.reply(answer.kind === 'outcome' ? 'done' : 'failed')
    return this.#exchange(node, reply, (replica, connection) => {
      this.onRequest(node, null)
      if (replica === null) return this.#respond(connection, reply, { kind: 'notDone', code: 'no_leader' })
      replica.read({
        ready: () => {
          request.evaluate(replica)
          const index = replica.appliedIndex
          this.#respond(connection, reply, { kind: 'outcome', index, result: { kind: 'done' } })
        },
        noLeader: () => this.#respond(connection, reply, { kind: 'notDone', code: 'no_leader' }),
      })
      return true
    })
  }

  /** Runs a key transaction in the node's real service, as the Redis front end does. */
  transact<T>(
    id: NodeId,
    request: {
      owner: string
      by?: Actor | undefined
      body: (keys: Keys) => T
      reply(reply: TransactionReply<T>): void
    },
  ): Exchange {
    let result: TransactionResult<T> = { kind: 'unknown' }
    const reply = (response: Reply): void => {
      if (result.kind === 'failed' && !(result.error instanceof Rejection)) throw result.error
      request.reply(
        response.kind === 'outcome' ? { result, index: response.index } : { result: { kind: 'unknown' }, index: 0 },
      )
    }
    return this.#exchange(id, reply, (replica, connection) => {
      const { machine, process } = connection
      if (machine.node === null || replica === null) return this.#respond(connection, reply, { kind: 'unknown' })
      const logins = this.#logins.get(process) ?? new Map<Actor | undefined, Login>()
      const { service, caller } = logins.get(request.by) ?? logIn(machine.node, request.by)
      this.#logins.set(process, logins.set(request.by, { service, caller }))
      connection.abandon = service.transact(caller, request, request.body, (given) => {
        result = given
        this.#respond(connection, reply, { kind: 'outcome', index: replica.appliedIndex, result: { kind: 'done' } })
      })
      return true
    })
  }

  /** Breaks all client connections to a process that has ended. */
  processEnded(process: SimProcess): void {
    for (const connection of this.#connections) {
      if (connection.process !== process) continue
      this.#connections.delete(connection)
      this.#timeline.after(this.#delay(), () => connection.broken())
    }
  }

  #exchange(
    node: NodeId,
    reply: (reply: Reply) => void,
    serve: (replica: Replica | null, connection: Connection) => boolean,
  ): Exchange {
    const connection = this.#connect(node)
    let over = false
    const broken = () => {
      if (over) return
      over = true
      reply({ kind: 'broken' })
    }
    if (connection === null) {
      this.#timeline.after(this.#delay(), broken)
      return { hangUp: () => (over = true) }
    }
    connection.broken = broken
    this.#connections.add(connection)
    this.#timeline.after(this.#delay(), () => {
      connection.process.arrive(() => {
        if (!connection.serverSawClose) serve(this.#machines.get(node)?.node?.replica ?? null, connection)
      })
    })
    return {
      hangUp: () => {
        over = true
        connection.clientGone = true
        const { chance, msMax } = this.slowHangUps
        const slow = this.#random.chance(chance) ? this.#random.between(0, msMax) : 0
        this.#timeline.after(this.#delay() + slow, () => {
          connection.process.arrive(() => {
            connection.serverSawClose = true
            this.#connections.delete(connection)
            if (!connection.answered) connection.abandon()
          })
        })
      },
    }
  }

  #connect(node: NodeId): Connection | null {
    const machine = this.#machines.get(node)
    const process = machine?.process
    if (machine === undefined || process?.alive !== true) return null
    const state = { tag: null, clientGone: false, serverSawClose: false, answered: false }
    return { machine, process, ...state, abandon: () => {}, broken: () => {} }
  }

  /** Sends the node's response. Returns whether it was sent, regardless of whether the client receives it. */
  #respond(connection: Connection, reply: (reply: Reply) => void, answer: CommandResult): boolean {
    if (connection.serverSawClose || !connection.process.alive) return false
    connection.answered = true
    this.#connections.delete(connection)
    const isGrant = answer.kind === 'outcome' && answer.result.kind === 'granted'
    if (isGrant && connection.tag !== null) this.grantsSent.add(connection.tag)
    const { isStopping, node } = connection.machine
    const response = isStopping || node?.isLeaving === true ? { ...answer, atStop: true } : answer
    const slow = this.#random.chance(this.slowResponses.chance) ? this.#random.between(0, this.slowResponses.msMax) : 0
    this.#timeline.after(this.#delay() + slow, () => {
      if (connection.clientGone) return
      this.onResponse(connection.machine.id, response)
      reply(response)
    })
    return true
  }

  #delay(): number {
    return 0.1 + this.#random.exponential(0.5)
  }
}

/**
 * Clients with and without an identity share the simulated nodes, so each identity gets a service of its own. That service
 * enforces permissions, and its access file lets the identity hold any lock.
 */
function logIn(node: ServedNode, by: Actor | undefined): Login {
  const { identity = null, limit = null } = by ?? {}
  if (identity === null)
    return { service: new Service(node, { log }), caller: { credential: noCredential, address: null } }
  const keyring = new Keyring({ [identity]: { hold: ['*'], ...(limit !== null && { limit }) } }, () => 0)
  const credential = keyring.access.parseCredential(`Bearer ${keyring.keyOf(identity)}`)
  assert(!(credential instanceof Promise), 'an access key is checked at once')
  // The access key never expires, so the periodic checks of credentials need no timer.
  const service = new Service(node, { log, access: keyring.access, after: () => {} })
  return { service, caller: { credential, address: null } }
}

/** Returns the unique tag that identifies an attempt in the log. Clients put it in a text field of the command. */
export function attemptTagOf(command: Command): string | null {
  if (command.kind === 'acquire' || command.kind === 'changeLocks') return command.owner
  return command.kind === 'openSession' ? command.name : null
}

/**
 * Adapts a command to an older cluster version as the API does: it drops `supportsRevoke`, and turns a session
 * revocation into a close.
 */
function adaptToVersion(command: Command, version = firstClusterVersion): Command {
  if (command.kind === 'openSession' && version < firstWith.revoke) return { ...command, supportsRevoke: false }
  return command.kind === 'forceCloseSession' && version < firstWith.holdingRules
    ? { ...command, kind: 'closeSession' }
    : command
}

/**
 * The minimum cluster version for a command. A node's API rejects the command until the node has reached that version.
 */
function versionFor(command: Command): ClusterVersion {
  if (command.kind === 'revokeLock' || command.kind === 'revokeRenewals') return firstWith.revoke
  if (command.kind === 'changeLocks') return firstWith.keys
  if (usesRunPolicy(command)) return firstWith.runPolicy
  if (command.by !== undefined) return firstWith.owners
  if (command.kind === 'downgrade') return firstWith.modes
  if (command.kind === 'breakLock') return firstWith.holdingRules
  if (command.kind === 'releaseAll') return firstWith.multiLock
  if (command.kind === 'releaseFailed' || command.kind === 'forgetRuns') return firstWith.once
  if (command.kind === 'proclaim') return firstWith.proclaim
  if (command.kind !== 'acquire') return firstClusterVersion
  if (command.once !== null) return firstWith.once
  if (command.others !== null) return firstWith.multiLock
  if (command.maxHoldMs > 0 || command.lockDelayMs > 0) return firstWith.holdingRules
  if (command.mode !== 'exclusive') return firstWith.modes
  return command.minHoldMs > 0 ? firstWith.minHold : firstClusterVersion
}

function usesRunPolicy(command: Command): boolean {
  if (command.kind === 'releaseFailed') return command.isInterrupted || command.cause !== null
  if (command.kind !== 'acquire' || command.once === null) return command.kind === 'confirmRun'
  return command.once.retryMs > 0 || command.once.mustConfirm || command.once.keep
}
