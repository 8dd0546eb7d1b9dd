// The answer to one call on a connection for many calls: a line with the id of the call.
import type { IncomingHttpHeaders } from 'node:http'
import { errorRows } from '../../api/errors.ts'
import { problemBody } from '../problem.ts'
import type { ProblemDetails } from '../problem.ts'
import type { Reply, ReplyStream } from '../reply.ts'

/** What an answer needs of its connection. */
export interface LineConnection {
  readonly isOpen: boolean
  readonly headers: IncomingHttpHeaders
  readonly appliedIndex: number
  /** The call has its answer. */
  answered(reply: LineReply, line: string): void
  /** The call waits in a lock's queue, perhaps for long. */
  waits(reply: LineReply): void
  /** Whether earlier lines still wait to leave. */
  readonly isFull: boolean
  /** Sends a line with events of a call that stays open. */
  sendEvents(reply: LineReply, events: Uint8Array): void
  /** Calls `drained` once it is no longer full, if the call is still open. */
  whenDrained(reply: LineReply, drained: () => void): void
  /** Logs a bug, and says where its details are. */
  bug(error: unknown): ProblemDetails
}

export interface AskedCall {
  readonly id: number
  readonly body: unknown
  /** What the call counts for while it is worked on. */
  readonly bytes: number
  /** Makes JSON of an answer. */
  readonly writer: { textOf(status: number, body: unknown): string }
}

export class LineReply implements Reply {
  readonly call: AskedCall
  isWaiting = false
  hasFailed = false
  readonly #connection: LineConnection
  #isAnswered = false
  #gone: (() => void) | null = null

  constructor(connection: LineConnection, call: AskedCall) {
    this.#connection = connection
    this.call = call
  }

  get headers(): IncomingHttpHeaders {
    return this.#connection.headers
  }

  get asked(): unknown {
    return this.call.body
  }

  get isOpen(): boolean {
    return !this.#isAnswered && this.#connection.isOpen
  }

  whenGone(gone: () => void): void {
    this.#gone = gone
  }

  waits(): void {
    this.isWaiting = true
    this.#connection.waits(this)
  }

  send(status: number, body: unknown, index: number | null): void {
    const text = status === 204 ? '' : `,"body":${this.call.writer.textOf(status, body)}`
    this.#write(status, text, index)
  }

  problem(details: ProblemDetails, index: number | null): void {
    const { status, retryAfterS } = errorRows[details.code]
    const retry = retryAfterS === undefined ? '' : `,"retryAfterS":${retryAfterS}`
    this.#write(status, `${retry},"body":${JSON.stringify(problemBody(details))}`, index)
  }

  fail(error: unknown): void {
    this.hasFailed = true
    this.problem(this.#connection.bug(error), null)
  }

  isLong(): void {}

  stream(): ReplyStream {
    const connection = this.#connection
    this.waits()
    return {
      framing: 'array',
      get isFull() {
        return connection.isFull
      },
      whenDrained: (drained) => connection.whenDrained(this, drained),
      write: (events) => connection.sendEvents(this, events),
      end: () => this.send(204, undefined, null),
    }
  }

  /** To be called when nobody waits for the answer any more. */
  abandon(): void {
    if (this.#isAnswered) return
    this.#isAnswered = true
    this.#gone?.()
  }

  #write(status: number, rest: string, index: number | null): void {
    if (this.#isAnswered) return
    this.#isAnswered = true
    const at = index ?? this.#connection.appliedIndex
    this.#connection.answered(this, `{"id":${this.call.id},"status":${status},"index":${at}${rest}}\n`)
  }
}
