// The answer to a call as an HTTP response. What becomes of a grant depends on whether the client is still there when
// the answer comes. So an answer only counts as begun when it is handed to a connection that can carry it, and a client
// that hangs up before that is reported to whoever makes the answer (H14).
import type { IncomingHttpHeaders } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyReply } from 'fastify'
import type { Backend } from '../service/backend.ts'
import { errorRows } from '../api/errors.ts'
import { responseStream } from './events/response-stream.ts'
import { cutOffIdleReader } from './idle-reader.ts'
import { sendProblem } from './problem.ts'
import type { ProblemDetails } from './problem.ts'
import type { Reply, ReplyStream } from './reply.ts'

/** The call on a connection whose answer has not begun, if any. There is one at a time (pipelining.ts). */
interface OpenCall {
  gone: (() => void) | null
}

/** By connection, so that one listener per connection is enough. */
const openCalls = new WeakMap<Socket, OpenCall>()

export class HttpReply implements Reply {
  readonly #reply: FastifyReply
  #open: OpenCall | null = null

  constructor(reply: FastifyReply) {
    this.#reply = reply
  }

  get headers(): IncomingHttpHeaders {
    return this.#reply.request.headers
  }

  get asked(): unknown {
    return this.#reply.request.body
  }

  get isOpen(): boolean {
    return this.#reply.raw.socket?.writable === true
  }

  whenGone(gone: () => void): void {
    const { socket } = this.#reply.raw
    if (socket === null) return
    this.#open = openCallOn(socket)
    this.#open.gone = gone
  }

  waits(): void {}

  send(status: number, body: unknown, index: number | null): void {
    this.#begin()
    this.#reply.logIndex = index
    if (Buffer.isBuffer(body)) this.#reply.type('application/json; charset=utf-8')
    this.#reply.code(status).send(body)
  }

  problem(details: ProblemDetails, index: number | null): void {
    this.#begin()
    sendProblem(this.#reply, details, index)
  }

  fail(error: unknown): void {
    this.#begin()
    this.#reply.send(error)
  }

  /** Also true if the body did not fit its schema. */
  get hasFailed(): boolean {
    return this.#reply.raw.statusCode === errorRows.internal.status
  }

  isLong(): void {
    cutOffIdleReader(this.#reply)
  }

  stream(backend: Backend): ReplyStream {
    return responseStream(backend, this.#reply)
  }

  #begin(): void {
    if (this.#open !== null) this.#open.gone = null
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
