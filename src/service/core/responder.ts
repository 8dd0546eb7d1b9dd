// The interface between the service and a transport: the input of a call, and the responder that receives its result.
import type { Readable } from 'node:stream'
import type { ProblemDetails } from '../../api/problem.ts'
import type { EventSink } from '../../node/events/feed.ts'

/** A call as a transport has parsed it. Nothing in it has been validated. */
export interface Input<Params = unknown, Query = unknown, Body = unknown> {
  /** What the call addresses: a lock, a session, a request or a member. */
  readonly params: Params
  /** Options whose values are strings. */
  readonly query: Query
  readonly body: Body
  /** Whether the caller has sent `Holdfast-Api`, as a client library does. */
  readonly isFromLibrary?: boolean | undefined
  /** The id of the cluster that the call is meant for. Default: any cluster. */
  readonly cluster?: string | undefined
  /** An alternative to `requestId` in the body. */
  readonly idempotencyKey?: string | undefined
  /** Takes precedence over `after` in the query of an event stream. */
  readonly lastEventId?: string | undefined
}

export type Status = 'ok' | 'created' | 'waiting' | 'empty'

/** A body may have more fields than the operation's response schema, and the transport must omit those. */
export type Result = { readonly status: Status; readonly body: unknown } | { readonly problem: ProblemDetails }

export function ok(body: unknown): Result {
  return { status: 'ok', body }
}

/** A body that is not JSON. */
export class RawBody {
  readonly type: string
  readonly content: string | Readable
  readonly fileName: string | undefined

  constructor(type: string, content: string | Readable, fileName?: string) {
    this.type = type
    this.content = content
    this.fileName = fileName
  }
}

export interface EncodedNotice {
  readonly type: string
  readonly json: string
}

/** The output of a notice stream. It ignores all calls after `drop`. */
export interface NoticeSink {
  /** Closes the connection instead if the client has stopped reading. */
  send(notices: readonly EncodedNotice[]): void
  /** Sends the reason, and closes the connection. */
  drop(reason: 'overloaded' | 'stopping' | 'access'): void
}

/**
 * Delivers the result of one call. It uses callbacks instead of a promise, because the service must learn in the same
 * turn whether a grant reached a live connection. A grant that did not is withdrawn (H14).
 */
export interface Responder {
  /** Whether a response can still reach the client. */
  readonly isOpen: boolean
  /** Whether the client received an internal error instead of the result. */
  readonly hasFailed: boolean
  /** Whether the call shares its connection with other calls. Default: false. */
  readonly isMultiplexed?: boolean
  /**
   * Only where calls share a connection. If many bytes of earlier responses are unsent, returns true, and calls `retry`
   * once they have been sent.
   */
  postpone?(retry: () => void): boolean
  /** Calls `gone` if the client disconnects or cancels before the response has begun, or while a stream is open. */
  whenGone(gone: () => void): void
  /** Reports that the request is now in a lock's queue, where it may wait for a long time. */
  queued(): void
  /** `index` is the log index that the result reflects, or null for the index that this node has applied. */
  respond(result: Result, index: number | null): void
  /** Logs a bug in the server, and responds with an internal error. */
  fail(error: unknown): void
  /** Responds with a stream of events, whose ids name this cluster. */
  openStream(cluster: string): EventSink
  /**
   * Only where the call has a connection of its own. Responds with a stream of notices, or returns a rejection if the node
   * or the identity has no connection to spare.
   */
  openNotices?(identity: string | null): NoticeSink | { readonly problem: ProblemDetails }
}
