// Encodes events for both transports, and sends them as server-sent events. Each event is serialized once, and each page
// is encoded once per transport, however many listeners there are.
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { EventSink } from '../node/events/feed.ts'
import { memoize } from '../node/events/memoize.ts'
import type { PageItem, Page } from '../node/events/page.ts'
import type { UnsentBytes } from '../service/core/unsent-bytes.ts'
import { eventId, showEvent } from '../service/operations/views.ts'

/** Server-sent events, or a JSON array for a line of a multiplexed connection. */
export type Framing = 'eventStream' | 'array'

const textOf = memoize((event: PageItem['event']) => JSON.stringify(showEvent(event)))
const pages: Readonly<Record<Framing, WeakMap<Page, Buffer>>> = { eventStream: new WeakMap(), array: new WeakMap() }

export function encodePage(page: Page, framing: Framing, cluster: string): Buffer {
  const known = pages[framing].get(page)
  if (known !== undefined) return known
  const bytes = Buffer.from(
    framing === 'eventStream'
      ? page.map((item) => serverSentEvent(item, cluster)).join('')
      : `[${page.map((item) => objectWithId(item, cluster)).join(',')}]`,
  )
  pages[framing].set(page, bytes)
  return bytes
}

/** An empty id makes an `EventSource` forget the previous id. */
function serverSentEvent({ cursor, event }: PageItem, cluster: string): string {
  return `id:${cursor === null ? '' : ` ${eventId(cluster, cursor)}`}\nevent: ${event.type}\ndata: ${textOf(event)}\n\n`
}

function objectWithId({ cursor, event }: PageItem, cluster: string): string {
  return `{"id":${cursor === null ? 'null' : `"${eventId(cluster, cursor)}"`},${textOf(event).slice(1)}`
}

/** Begins every stream: how many milliseconds an `EventSource` waits before it reconnects. */
const retryField = 'retry: 1000\n\n'

/** Sends the head of a response with server-sent events. Returns the function that writes them. */
export function beginEventStream(reply: FastifyReply, unsent: UnsentBytes): (events: string | Buffer) => void {
  const { raw } = reply
  const countUnsent = raw.socket === null ? null : unsent.follow(raw.socket)
  reply.hijack()
  for (const [name, value] of Object.entries(reply.getHeaders())) if (value !== undefined) raw.setHeader(name, value)
  // Without the second header, nginx would hold events back until its buffer is full.
  raw.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no', connection: 'close' })
  raw.write(retryField)
  return (events) => {
    // Uncorking writes now. Otherwise Node.js would write after this turn, where the pacer does not count the time.
    raw.socket?.cork()
    raw.write(events)
    raw.socket?.uncork()
    countUnsent?.()
  }
}

export function openEventStream(reply: FastifyReply, cluster: string, unsent: UnsentBytes): EventSink {
  const { raw } = reply
  const write = beginEventStream(reply, unsent)
  return {
    get isFull() {
      return raw.writableNeedDrain
    },
    whenDrained: (drained) => void raw.once('drain', drained),
    send: (page) => write(encodePage(page, 'eventStream', cluster)),
    end: () => void raw.end(),
  }
}

/** Holdfast's client fails over after a 503, and is recognized by a header that an `EventSource` cannot send. */
export function isEventSource({ headers, routeOptions }: FastifyRequest): boolean {
  return routeOptions.url === '/v1/events' && headers.accept === 'text/event-stream' && !('holdfast-api' in headers)
}

/**
 * A standard `EventSource` reconnects after a stream has ended, but gives up permanently on any status other than 200.
 * So instead of a 503, it gets a stream that consists of one `dropped` event.
 */
export function sendDropped(reply: FastifyReply, { code, detail }: { code: string; detail: string }): void {
  const data = JSON.stringify({ type: 'dropped', reason: code, detail })
  const event = `id: ${lastEventId(reply.request)}\nevent: dropped\ndata: ${data}\n\n`
  reply
    .code(200)
    .type('text/event-stream')
    .send(Buffer.from(`${retryField}${event}`))
}

/** The id is repeated so that the listener keeps its position. It has not been validated yet. */
function lastEventId({ headers, query }: FastifyRequest): string {
  const id: unknown = headers['last-event-id'] ?? Object(query).after
  return typeof id === 'string' && /^[\w.-]+$/.test(id) ? id : ''
}
