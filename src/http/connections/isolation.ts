// Closes the HTTP connections of a node that is cut off from its cluster. A proxy keeps each connection with one node,
// and browsers and HTTP libraries retry on the connections that they have, so they would never reach another node.
//
// New connections cost TLS handshakes, which would prolong an election. A node therefore keeps its connections while an
// election is likely to succeed. It always keeps those of Holdfast's clients, which limit their own reconnections.
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { nodeLostMs, noLeaderAfterMs } from '../../base/timeouts.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import type { Service } from '../../service/service.ts'
import { pendingResponse } from './pipelining.ts'

/** Counting ticks instead of reading a clock keeps a stall of this process from being mistaken for an outage. */
const tickMs = 500

export function closeWhileIsolated(app: FastifyInstance, { node, after }: Service): void {
  /** Whether each connection may be closed while it is idle, judging by its latest request. */
  const isClosable = new Map<Duplex, boolean>()
  let leaderlessMs = 0
  let isIsolated = false

  const tick = (): void => {
    if (!app.server.listening) return
    leaderlessMs = hasLeader(node) ? 0 : leaderlessMs + tickMs
    // A node that reaches a quorum can still be cut off from the leader that the others follow.
    isIsolated = leaderlessMs >= (reachesQuorum(node) ? nodeLostMs : noLeaderAfterMs)
    if (isIsolated) closeIdleConnections()
    after(tickMs, tick)
  }
  // A caller with a pool would otherwise fail once on each of its connections.
  const closeIdleConnections = (): void => {
    for (const [socket, mayClose] of isClosable) if (mayClose && pendingResponse(socket) === null) socket.destroy()
  }
  const record = (socket: Duplex, mayClose: boolean): void => {
    if (!isClosable.has(socket)) socket.once('close', () => isClosable.delete(socket))
    isClosable.set(socket, mayClose)
  }

  app.server.on('listening', () => after(tickMs, tick))
  app.server.on('request', (request: IncomingMessage) => record(request.socket, !isFromClientLibrary(request)))
  app.server.prependListener('upgrade', (_request, socket: Duplex) => record(socket, false))
  app.addHook('onSend', (request, reply, payload, done) => {
    if (!isIsolated || hasLeader(node) || isFromClientLibrary(request.raw)) done()
    else done(null, asLastResponse(reply, payload))
  })
}

function hasLeader({ replica }: ServedNode): boolean {
  return replica !== null && replica.leader !== null
}

function reachesQuorum({ replica, setup, peers }: ServedNode): boolean {
  const voters = replica?.core.raft.voters ?? setup.members
  const reached = voters.filter((voter) => voter === setup.self || peers.isConnected(voter))
  return 2 * reached.length > voters.length
}

/** The Python, Go and Java clients name themselves. The Node.js client multiplexes its changes, but not its probes. */
function isFromClientLibrary({ headers, url }: IncomingMessage): boolean {
  if (url === '/readyz' && 'holdfast-api' in headers) return true
  return headers['user-agent']?.startsWith('holdfast-') === true
}

/**
 * Returns the payload of a response after which the connection closes. nginx ignores `Connection: close` from a node,
 * but with `chunked_transfer_encoding off` it closes its client's connection after a response without a length.
 */
function asLastResponse(reply: FastifyReply, payload: unknown): unknown {
  if (!reply.raw.shouldKeepAlive) return payload
  reply.header('connection', 'close')
  const hasBody = reply.request.method !== 'HEAD' && (typeof payload === 'string' || Buffer.isBuffer(payload))
  return hasBody ? Readable.from([payload]) : payload
}
