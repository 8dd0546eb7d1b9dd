// Sends the result of one call on a multiplexed connection, as a line with the id of the call.
import { errorRows } from '../../api/errors.ts'
import { problemBody } from '../../api/problem.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { assert } from '../../base/assert.ts'
import type { EventSink } from '../../node/events/feed.ts'
import type { Responder, Result } from '../../service/core/responder.ts'
import type { Operation } from '../../service/operations/operation.ts'
import { encodePage } from '../events.ts'
import { statusCodes } from '../routes.ts'

/** The part of a connection that a responder uses. */
export interface ResponseChannel {
  readonly isOpen: boolean
  /** Whether earlier lines are still waiting to be sent. */
  readonly isFull: boolean
  /** Whether so much is waiting that no read should add to it. */
  readonly isBackedUp: boolean
  readonly appliedIndex: number
  responded(responder: MuxResponder, line: string): void
  queued(responder: MuxResponder): void
  /** Sends a line with events for a call that stays open. */
  sendEvents(responder: MuxResponder, events: Uint8Array): void
  /** Calls `drained` once the connection is no longer full, if the call is still open. */
  whenDrained(responder: MuxResponder, drained: () => void): void
  serialize(schema: object, body: unknown): string
  logBug(error: unknown): ProblemDetails
}

interface MuxCall {
  readonly id: number
  /** The bytes that the call is charged while it is active. */
  readonly bytes: number
  readonly responses: Operation['responses']
}

export class MuxResponder implements Responder {
  readonly id: number
  readonly bytes: number
  isQueued = false
  hasFailed = false
  readonly #channel: ResponseChannel
  readonly #responses: Operation['responses']
  #isDone = false
  #gone: (() => void) | null = null

  constructor(channel: ResponseChannel, { id, bytes, responses }: MuxCall) {
    this.id = id
    this.bytes = bytes
    this.#channel = channel
    this.#responses = responses
  }

  get isOpen(): boolean {
    return !this.#isDone && this.#channel.isOpen
  }

  get isMultiplexed(): boolean {
    return true
  }

  postpone(retry: () => void): boolean {
    const { isBackedUp } = this.#channel
    if (isBackedUp) this.#channel.whenDrained(this, retry)
    return isBackedUp
  }

  whenGone(gone: () => void): void {
    this.#gone = gone
  }

  queued(): void {
    this.isQueued = true
    this.#channel.queued(this)
  }

  respond(result: Result, index: number | null): void {
    if ('problem' in result) {
      const { status, retryAfterS } = errorRows[result.problem.code]
      const retry = retryAfterS === undefined ? '' : `,"retryAfterS":${retryAfterS}`
      return this.#write(status, `${retry},"body":${JSON.stringify(problemBody(result.problem))}`, index)
    }
    if (result.status === 'empty') return this.#write(statusCodes.empty, '', index)
    const schema = this.#responses[result.status]
    assert(schema !== undefined, 'an operation declares a schema for each of its statuses')
    this.#write(statusCodes[result.status], `,"body":${this.#channel.serialize(schema, result.body)}`, index)
  }

  fail(error: unknown): void {
    this.hasFailed = true
    this.respond({ problem: this.#channel.logBug(error) }, null)
  }

  openStream(cluster: string): EventSink {
    const channel = this.#channel
    this.queued()
    return {
      get isFull() {
        return channel.isFull
      },
      whenDrained: (drained) => channel.whenDrained(this, drained),
      send: (page) => channel.sendEvents(this, encodePage(page, 'array', cluster)),
      end: () => this.#write(statusCodes.empty, '', null),
    }
  }

  /** Reports that the client has canceled the call or disconnected. */
  abandon(): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#gone?.()
  }

  #write(status: number, fields: string, index: number | null): void {
    if (this.#isDone) return
    this.#isDone = true
    const at = index ?? this.#channel.appliedIndex
    this.#channel.responded(this, `{"id":${this.id},"status":${status},"index":${at}${fields}}\n`)
  }
}
