// A connection carries one response at a time, in the order of the requests. A pipelined request waits here, unread,
// until the responses before it have been sent. Otherwise a grant could be written into a buffer that is never read,
// and would count as delivered (H14).
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import type { FastifyInstance } from 'fastify'

/** More pipelined requests make no sense, and each takes memory for as long as the first one waits. */
const waitingMax = 100

/** For each connection, the responses that have not been sent completely, oldest first. */
const unsent = new WeakMap<Duplex, ServerResponse[]>()

/** Must be called before any other hook is added. */
export function respondInOrder(app: FastifyInstance): void {
  // A hook would miss the requests that Fastify rejects before routing.
  app.server.prependListener('request', track)
  app.addHook('onRequest', ({ raw: { socket } }, { raw: response }, done) => {
    const responses = unsent.get(socket) ?? []
    const previous = responses[responses.indexOf(response) - 1]
    if (previous === undefined) return done()
    previous.once('close', () => {
      if (socket.writable) done()
    })
  })
}

/** The response that is sent next on the connection, or null if every request has been answered. */
export function pendingResponse(socket: Duplex): ServerResponse | null {
  return unsent.get(socket)?.[0] ?? null
}

function track({ socket }: IncomingMessage, response: ServerResponse): void {
  const responses = unsent.getOrInsertComputed(socket, () => [])
  responses.push(response)
  response.once('finish', () => responses.shift())
  if (responses.length - 1 > waitingMax) socket.destroy()
}
