// Where the answer to a call goes: an HTTP response (http-reply.ts), or a line of a connection that carries many calls
// (many-calls/line-reply.ts). Whoever answers does not need to know which.
import type { IncomingHttpHeaders } from 'node:http'
import type { Outlet } from '../node/events/feed.ts'
import type { Backend } from '../service/backend.ts'
import type { Framing } from './events/encoding.ts'
import type { ProblemDetails } from './problem.ts'

export interface Reply {
  /** Of the request; on a connection for many calls, those with which it was opened. */
  readonly headers: IncomingHttpHeaders
  /** The body of the request. */
  readonly asked: unknown
  /** Whether an answer can still reach the client. */
  readonly isOpen: boolean
  /** `gone` is called if the client goes, or gives up the call, before its answer has begun. */
  whenGone(gone: () => void): void
  /** The request waits in a lock's queue, perhaps for long. */
  waits(): void
  /** `index`: the log index that the answer reflects; null for what this node has applied. */
  send(status: number, body: unknown, index: number | null): void
  problem(details: ProblemDetails, index: number | null): void
  /** For a bug of ours. The client learns where its details are. */
  fail(error: unknown): void
  /** Whether the client was told of a bug instead of what was sent. */
  readonly hasFailed: boolean
  /** The answer that follows is long, and its reader may stop reading. */
  isLong(): void
  /** Begins an answer of events. `whenGone` applies until it ends. */
  stream(backend: Backend): ReplyStream
}

export interface ReplyStream extends Omit<Outlet, 'send'> {
  readonly framing: Framing
  write(events: Uint8Array): void
}
