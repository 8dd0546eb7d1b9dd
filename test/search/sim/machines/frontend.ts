// The transport between simulated clients and the service of a node, in place of HTTP. Requests and responses are delayed
// in transit, either side may be gone when they arrive, and a node learns of a client's disconnect only after a delay.
import { assert } from '../../../../src/base/assert.ts'
import { asClusterTime } from '../../../../src/base/ids.ts'
import type { ClusterTime, NodeId } from '../../../../src/base/ids.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import type { CommandResult } from '../../../../src/node/commands/submission.ts'
import type { EventSink } from '../../../../src/node/events/feed.ts'
import { ProblemError } from '../../../../src/service/core/rejections.ts'
import type { Responder } from '../../../../src/service/core/responder.ts'
import type {
  CommandWindow,
  Keys,
  TransactionOptions,
  TransactionResult,
  WatchedKey,
} from '../../../../src/service/redis/key-transaction.ts'
import { keyServiceOf } from '../../../support/key-service.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'
import { classify, isDecided, isLinearizable, isReadError, operations, tagOf } from './api.ts'
import type { ApiRequest, ApiResponse, OperationName } from './api.ts'
import type { Machine } from './machine.ts'
import type { SimProcess } from './process.ts'
import { Services } from './services.ts'
import { Readable } from 'node:stream'
import { RawBody } from '../../../../src/service/core/responder.ts'
import type { Caller } from '../../../../src/service/auth/authorizer.ts'
import type { Service } from '../../../../src/service/service.ts'
import { precondition } from '../../../support/harness-error.ts'

/** What a client receives: a response, or `broken` if the connection was refused or reset and the outcome is unknown. */
export type Received<Response> = Response | { readonly kind: 'broken' }

/** The reply to a command that a script has submitted. */
export type Reply = Received<CommandResult>

/** `index` is the last entry that the node had applied when it responded, or 0 without a response. */
export interface TransactionReply<T> {
  readonly result: TransactionResult<T>
  readonly index: number
}

/** The linearizable calls that the Redis transport makes. */
export const keyOperations = ['transaction', 'watch', 'watched transaction'] as const
type KeyOperation = (typeof keyOperations)[number]

export interface KeyRequest<T> {
  readonly identity: string | null
  readonly window?: CommandWindow | undefined
  reply(reply: TransactionReply<T>): void
}

/** An error that the body of a transaction throws on purpose, as a script does. It is as linearizable as a result. */
export class ScriptError extends Error {}

/** The client's end of a connection that carries one request. */
export interface Exchange {
  /** Disconnects the client. It receives nothing more, and the node learns of it after a delay. */
  hangUp(): void
}

/** The node's end of that connection. */
export interface ServerEnd<Response> {
  readonly machine: Machine
  readonly process: SimProcess
  isOpen(): boolean
  /** Whether the client's close has reached the socket, even if the node has not read it yet. */
  hasCallerLeft: boolean
  /** Returns whether the response was sent, regardless of whether the client receives it. */
  respond(response: Response): boolean
  /** Called if the node learns that the client has disconnected before the response. */
  onClose: () => void
}

/** What a node can know about the age of a request when its service reads it. The times are on the node's clock. */
export interface Arrival {
  readonly readAt: number
  readonly hasCallerLeft: boolean
  readonly stallEndedAt: number
}

export interface CallOptions<Name extends OperationName> {
  /** Default: null, which calls the service without an access file. */
  readonly identity?: string | null
  readonly reply?: (response: Received<ApiResponse<Name>>) => void
  /** Receives the events of a stream at once, on the node's event loop. */
  readonly openStream?: (cluster: string, machine: Machine) => EventSink
}

interface FrontendDeps {
  readonly machines: readonly Machine[]
  readonly timeline: Timeline
  readonly random: Random
  /** Called when a call arrives. The returned function checks a linearizable result, given the log index that it reflects. */
  readonly beginCall: (machine: Machine, operation: OperationName | KeyOperation) => (index: number) => void
}

export class Frontend {
  readonly services: Services
  readonly #deps: FrontendDeps
  /** The connections that await a response. */
  readonly #connections = new Set<{ readonly process: SimProcess; readonly reset: () => void }>()
  /** Hooks for every API request that reaches a node, and every response that reaches its client. */
  onRequest: (node: NodeId, request: ApiRequest) => void = () => {}
  onResponse: (from: NodeId, response: { readonly kind: string; readonly index?: number }) => void = () => {}
  /** Called when a service reads a request, after the authentication of its caller. */
  onRead: (node: NodeId, request: ApiRequest, arrival: Arrival) => void = () => {}
  /** The probability that a response is delayed, and the maximum delay. */
  slowResponses = { chance: 0, msMax: 0 }
  /** The probability that a node learns late of a client's disconnect, and the maximum delay. */
  slowHangUps = { chance: 0, msMax: 0 }
  /** The tags of attempts to which a node sent a grant, whether or not the client received it. */
  readonly grantsSent = new Set<string>()

  constructor(deps: FrontendDeps) {
    this.#deps = deps
    this.services = new Services(deps.timeline)
  }

  /** Calls an operation of the node's service. */
  call<Name extends OperationName>(node: NodeId, request: ApiRequest<Name>, options: CallOptions<Name> = {}): Exchange {
    const { identity = null, reply = () => {}, openStream } = options
    return this.exchange<ApiResponse<Name>>(node, reply, (end) => {
      this.onRequest(node, request)
      const checkResult = this.#deps.beginCall(end.machine, request.operation)
      const responder: Responder = {
        get isOpen() {
          return end.isOpen()
        },
        hasFailed: false,
        isMultiplexed: this.#deps.random.chance(0.5),
        whenGone: (gone) => (end.onClose = gone),
        queued: () => {},
        respond: (result, index) => {
          const response = classify(
            result,
            index ?? (isReadError(request, result) ? appliedIndexOf(end.machine) : null),
          )
          // A node that stops or stalls sends its waiters elsewhere without a log entry.
          if (isDecided(response) && isLinearizable(request)) checkResult(response.index)
          if ('body' in result && result.body instanceof RawBody) discard(result.body)
          checkIsValid(request, response)
          const isSent = end.respond(response as ApiResponse<Name>)
          const tag = tagOf(request)
          if (isSent && (response.kind === 'ok' || response.kind === 'waiting') && tag !== null)
            this.grantsSent.add(tag)
        },
        fail: (error) => {
          throw error
        },
        openStream: (cluster) => {
          precondition(openStream !== undefined, 'the client expects a stream')
          checkResult(appliedIndexOf(end.machine))
          return openStream(cluster, end.machine)
        },
      }
      // Serializing the request removes its undefined fields, as on the wire.
      const { params = {}, query = {}, body }: ApiRequest = JSON.parse(JSON.stringify(request))
      const input = { params, query, body, idempotencyKey: request.idempotencyKey, isFromLibrary: true }
      this.services.logIn(end.machine, identity, (service, caller) => {
        const { process, hasCallerLeft } = end
        const stallEndedAt = this.services.stallEndedAt(service, process)
        this.onRead(node, request, { readAt: process.now(), hasCallerLeft, stallEndedAt })
        service.run(operations[request.operation], caller, input, responder)
      })
    })
  }

  /** Runs a key transaction in the node's service, as the Redis transport does. */
  transact<T>(node: NodeId, request: KeyRequest<T> & TransactionOptions & { body: (keys: Keys) => T }): Exchange {
    const operation = request.watched === undefined ? 'transaction' : 'watched transaction'
    return this.#callKeys(node, operation, request, (service, caller, done) =>
      keyServiceOf(service).transact(caller, request, request.body, done),
    )
  }

  watchKey(node: NodeId, name: string, request: KeyRequest<readonly WatchedKey[]>): Exchange {
    return this.#callKeys(node, 'watch', request, (service, caller, done) =>
      keyServiceOf(service).watchKeys(caller, [name], done, request.window),
    )
  }

  #callKeys<T>(
    node: NodeId,
    operation: KeyOperation,
    request: KeyRequest<T>,
    begin: (service: Service, caller: Caller, done: (result: TransactionResult<T>) => void) => () => void,
  ): Exchange {
    return this.exchange<TransactionReply<T> & { kind: 'transaction' }>(
      node,
      (reply) => request.reply(reply.kind === 'broken' ? { result: { kind: 'unknown' }, index: 0 } : reply),
      (end) => {
        const checkResult = this.#deps.beginCall(end.machine, operation)
        this.services.logIn(end.machine, request.identity, (service, caller) => {
          end.onClose = begin(service, caller, (result) => {
            const isRejected = result.kind === 'failed' && !(result.error instanceof ScriptError)
            if (isRejected && !(result.error instanceof ProblemError)) throw result.error
            const index = appliedIndexOf(end.machine)
            if (!isRejected && result.kind !== 'unknown') checkResult(index)
            end.respond({ kind: 'transaction', result, index })
          })
        })
      },
    )
  }

  /**
   * Submits a command to the node itself, below its service. Scripted histories use this to state their commands
   * exactly. `build` receives the node's applied cluster time.
   */
  submit(
    node: NodeId,
    request: { build(submittedAt: ClusterTime): Command; waitMs: number; reply(reply: Reply): void },
  ): Exchange {
    return this.exchange<CommandResult>(node, request.reply, (end) => {
      const replica = end.machine.node?.replica ?? null
      const command = request.build(replica?.clusterTime ?? asClusterTime(0))
      if (replica === null) return void end.respond({ kind: 'notDone', code: 'no_leader' })
      const respond = (result: CommandResult): boolean => {
        const isSent = end.respond(result)
        const tag = attemptTagOf(command)
        const kind = result.kind === 'outcome' ? result.result.kind : null
        if (isSent && (kind === 'granted' || kind === 'stillWaiting') && tag !== null) this.grantsSent.add(tag)
        return isSent
      }
      end.onClose = replica.call({ command, waitMs: request.waitMs, respond })
    })
  }

  /** Opens a connection for one request of any protocol. `serve` runs on the node's event loop when it arrives. */
  exchange<Response extends { readonly kind: string }>(
    node: NodeId,
    reply: (reply: Received<Response>) => void,
    serve: (end: ServerEnd<Response>) => void,
  ): Exchange {
    const { machines, timeline } = this.#deps
    const machine = machines.find(({ id }) => id === node)
    const process = machine?.process
    let hasHungUp = false
    const reset = (): void => timeline.after(this.#delay(), () => hasHungUp || reply({ kind: 'broken' }))
    if (machine === undefined || process?.alive !== true) {
      reset()
      return { hangUp: () => (hasHungUp = true) }
    }
    const connection = { process, reset }
    this.#connections.add(connection)
    const end: ServerEnd<Response> = {
      machine,
      process,
      hasCallerLeft: false,
      isOpen: () => process.alive && this.#connections.has(connection),
      respond: (response) => {
        if (!process.alive || !this.#connections.delete(connection)) return false
        timeline.after(this.#delay(this.slowResponses), () => {
          if (hasHungUp) return
          this.onResponse(node, response)
          reply(response)
        })
        return true
      },
      onClose: () => {},
    }
    timeline.after(this.#delay(), () => process.arrive(() => end.isOpen() && serve(end)))
    return {
      hangUp: () => {
        hasHungUp = true
        if (!end.isOpen()) return
        const close = () => this.#connections.delete(connection) && end.onClose()
        timeline.after(this.#delay(this.slowHangUps), () => {
          end.hasCallerLeft = true
          process.arrive(close)
        })
      },
    }
  }

  /** Breaks all client connections to a process that has ended. */
  processEnded(process: SimProcess): void {
    this.services.processEnded(process)
    for (const connection of this.#connections) {
      if (connection.process !== process) continue
      this.#connections.delete(connection)
      connection.reset()
    }
  }

  #delay(slow = { chance: 0, msMax: 0 }): number {
    const { random } = this.#deps
    return 0.1 + random.exponential(0.5) + (random.chance(slow.chance) ? random.between(0, slow.msMax) : 0)
  }
}

function appliedIndexOf({ node }: Machine): number {
  return node?.replica?.appliedIndex ?? 0
}

/** Ends a download at once, because streams do not run on virtual time. */
function discard({ content }: RawBody): void {
  if (content instanceof Readable) content.destroy()
}

/** Simulated clients send only valid requests. */
function checkIsValid({ operation }: ApiRequest, response: ApiResponse): void {
  if (!('problem' in response)) return
  const { code, detail } = response.problem
  assert(code !== 'invalid_request', () => `S6: a valid ${operation} is rejected: ${detail}`)
}

/** Returns the unique tag that identifies an attempt in the log. Clients put it in a text field of the command. */
export function attemptTagOf(command: Command): string | null {
  if (command.kind === 'acquire' || command.kind === 'changeLocks') return command.owner
  return command.kind === 'openSession' ? command.name : null
}
