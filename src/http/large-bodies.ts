// Sends large response bodies within the node's budget for unsent bytes, and disconnects clients that stop reading them.
import { Socket } from 'node:net'
import { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import type { HeldResponse, UnsentBytes } from '../service/core/unsent-bytes.ts'

/** A connection has one response at a time, so smaller bodies are part of the memory that each connection needs. */
const smallBytesMax = 16 * 1024
const pieceBytes = 64 * 1024

/** Returns what to send in place of the payload, which Fastify has already serialized. */
export function budgetedPayload(unsent: UnsentBytes, reply: FastifyReply, payload: unknown): unknown {
  const isText = typeof payload === 'string'
  if (!(isText || Buffer.isBuffer(payload)) || payload.length <= smallBytesMax) return payload
  const { socket } = reply.raw
  // A node and a client in one process are connected by pipes.
  if (!(socket instanceof Socket) || !socket.writable || reply.request.method === 'HEAD') return payload
  // A buffer is outside the heap, which the lock table needs.
  const body = isText ? Buffer.from(payload) : payload
  const held = unsent.hold(socket, body.length)
  reply.raw.once('close', () => held.release())
  closeIfUnread(reply)
  reply.header('content-length', body.length)
  return Readable.from(piecesOf(body, held), { objectMode: false })
}

/** Node.js reports only the end of a write, so a single write would hide the client's progress. */
function* piecesOf(body: Buffer, held: HeldResponse): Generator<Buffer, void> {
  for (let from = 0; from < body.length; from += pieceBytes) {
    held.progressed()
    yield body.subarray(from, from + pieceBytes)
  }
}

/** When this timeout fires, Node.js checks whether any bytes were sent meanwhile, and if so waits once more. */
const unreadTimeoutMs = 60_000

/** Closes the connection if its client reads nothing for two minutes, even if the budget has room for its response. */
export function closeIfUnread({ raw }: FastifyReply): void {
  const { socket } = raw
  if (!(socket instanceof Socket)) return
  // Every byte sent restarts the timeout. There is no listener for it, so Node.js closes the connection.
  socket.setTimeout(unreadTimeoutMs)
  // The next call on this connection may wait longer. This listener must run first, because Node.js then sets its own
  // timeout for idle connections.
  raw.prependOnceListener('finish', () => socket.setTimeout(0))
}
