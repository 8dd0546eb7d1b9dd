// Temporary errors for a standard `EventSource`. It reconnects after a stream has ended, but gives up for good at any
// status other than 200. So instead of a 503 it gets a stream that consists of one `dropped` event.
import type { FastifyReply, FastifyRequest } from 'fastify'

/** Begins every stream: how many milliseconds an `EventSource` waits before it reconnects. */
export const retryField = 'retry: 1000\n\n'

/** Holdfast's client fails over after a 503, and is recognized by a header that an `EventSource` cannot send. */
export function isEventSource({ headers, routeOptions }: FastifyRequest): boolean {
  return routeOptions.url === '/v1/events' && headers.accept === 'text/event-stream' && !('holdfast-api' in headers)
}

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
