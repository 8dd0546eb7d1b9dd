// Sends the result of a call as an HTTP response, and adds the headers that all responses have.
import type { Socket } from 'node:net'
import type { FastifyReply } from 'fastify'
import { errorRows } from '../api/errors.ts'
import { problemBody } from '../api/problem.ts'
import type { ProblemDetails } from '../api/problem.ts'
import type { EventSink } from '../node/events/feed.ts'
import type { ServedNode } from '../node/node-interface.ts'
import { appliedIndex, leaderUrl, memberUrls } from '../service/core/node-status.ts'
import { RawBody } from '../service/core/responder.ts'
import type { NoticeSink, Responder, Result } from '../service/core/responder.ts'
import type { Service } from '../service/service.ts'
import { tcpSocketOf } from './connections/tcp-socket.ts'
import { isEventSource, openEventStream, sendDropped } from './events.ts'
import { closeIfUnread } from './large-bodies.ts'
import { openNoticeStream } from './notices.ts'
import { muxProtocol, statusCodes } from './routes.ts'

declare module 'fastify' {
  interface FastifyReply {
    /** The log index that the response reflects, or null for the index that this node has applied. */
    logIndex: number | null
  }
}

export const problemType = 'application/problem+json; charset=utf-8'

/** The call on a connection whose response has not begun. There is at most one (connections/pipelining.ts). */
interface OpenCall {
  gone: (() => void) | null
}

/** Kept per connection, so that one listener per connection is enough. */
const openCalls = new WeakMap<Socket, OpenCall>()

type ResponderDeps = Pick<Service, 'node' | 'unsent' | 'connections'>

export class HttpResponder implements Responder {
  readonly #service: ResponderDeps
  readonly #reply: FastifyReply
  #open: OpenCall | null = null

  constructor(service: ResponderDeps, reply: FastifyReply) {
    this.#service = service
    this.#reply = reply
  }

  get isOpen(): boolean {
    return this.#reply.raw.socket?.writable === true
  }

  /** Also true if the body did not match its schema. */
  get hasFailed(): boolean {
    return this.#reply.raw.statusCode === errorRows.internal.status
  }

  whenGone(gone: () => void): void {
    const { socket } = this.#reply.raw
    if (socket === null) return
    this.#open = openCallOn(socket)
    this.#open.gone = gone
  }

  queued(): void {}

  respond(result: Result, index: number | null): void {
    const reply = this.#begin()
    reply.logIndex = index
    if ('problem' in result) return sendProblem(reply, result.problem)
    const { status, body } = result
    if (body instanceof RawBody) return sendRaw(reply, body)
    if (Buffer.isBuffer(body)) reply.type('application/json; charset=utf-8')
    reply.code(statusCodes[status]).send(body)
  }

  fail(error: unknown): void {
    this.#begin().send(error)
  }

  openStream(cluster: string): EventSink {
    addCommonHeaders(this.#service.node, this.#reply)
    closeIfUnread(this.#reply)
    return openEventStream(this.#reply, cluster, this.#service.unsent)
  }

  openNotices(identity: string | null): NoticeSink | { readonly problem: ProblemDetails } {
    const { node, unsent, connections } = this.#service
    const problem = connections.rejectionOfNotices(identity)
    if (problem !== null) return { problem }
    addCommonHeaders(node, this.#reply)
    const sink = openNoticeStream(this.#reply, unsent)
    connections.lendToNotices(tcpSocketOf(this.#reply.request.raw.socket), identity, () => sink.drop('overloaded'))
    return sink
  }

  #begin(): FastifyReply {
    if (this.#open !== null) this.#open.gone = null
    return this.#reply
  }
}

function openCallOn(socket: Socket): OpenCall {
  const known = openCalls.get(socket)
  if (known !== undefined) return known
  const open: OpenCall = { gone: null }
  openCalls.set(socket, open)
  socket.once('close', () => open.gone?.())
  return open
}

export function sendProblem(reply: FastifyReply, details: ProblemDetails): void {
  const body = problemBody(details)
  const { retryAfterS } = errorRows[details.code]
  if (body.status === 503 && isEventSource(reply.request)) return sendDropped(reply, details)
  if (details.code === 'unauthenticated') reply.header('www-authenticate', 'Bearer realm="holdfast"')
  if (details.code === 'protocol_not_switched') reply.header('upgrade', muxProtocol)
  if (retryAfterS !== undefined) reply.header('retry-after', String(retryAfterS))
  if (details.allow !== undefined) reply.header('allow', details.allow.join(', '))
  reply.code(body.status).type(problemType).send(body)
}

function sendRaw(reply: FastifyReply, { type, content, fileName }: RawBody): void {
  if (fileName !== undefined) {
    closeIfUnread(reply)
    reply.header('content-disposition', `attachment; filename="${fileName}"`)
  }
  reply.type(type).send(content)
}

/**
 * The headers of every response. From the client's network, the leader's address might reach a different cluster, which
 * the client detects by the cluster id.
 */
export function writeCommonHeaders(
  node: ServedNode,
  index: number | null,
  write: (name: string, value: string) => void,
): void {
  const leader = leaderUrl(node)
  const members = memberUrls(node)
  write('holdfast-index', String(index ?? appliedIndex(node)))
  if (node.bootstrapRecord !== null) write('holdfast-cluster', node.bootstrapRecord.clusterId)
  if (leader !== null) write('holdfast-leader', leader)
  if (members !== null) write('holdfast-members', members)
}

export function addCommonHeaders(node: ServedNode, reply: FastifyReply): void {
  writeCommonHeaders(node, reply.logIndex, (name, value) => void reply.header(name, value))
  // A cache may store any response to a GET that does not forbid it, and would then report former holders. Only static
  // files set a rule of their own.
  if (!reply.hasHeader('cache-control')) reply.header('cache-control', 'no-store')
}
