// The way to a connection for many calls: a request for /v1/calls that asks to switch to this protocol. Node.js then
// hands over the connection as it is.
//
// But once somebody listens for such requests, Node.js hands over every request that offers any other protocol, such as
// HTTP/2 (`curl --http2`), although HTTP lets a server ignore the offer. We give these connections back without it.
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Caller } from '../access/gate.ts'
import type { App, Backend } from '../backend.ts'
import type { Connections } from '../connections.ts'
import type { Origins } from '../origin.ts'
import { answerUnderWay } from '../pipelining.ts'
import type { CallTable } from './call-table.ts'
import { CallsConnection } from './calls-connection.ts'

/** In the header `Upgrade`. */
export const callsProtocol = 'holdfast-calls'
export const callsPath = '/v1/calls'

/** To be called before the server listens. */
export function acceptSwitches(
  app: App,
  backend: Backend,
  { table, origins, clients }: { table: CallTable; origins: Origins; clients: Connections },
): void {
  const connections = new Set<CallsConnection>()
  let isClosing = false
  app.server.on('upgrade', (request: IncomingMessage, socket: Duplex, first: Buffer) => {
    // Node.js does not wait for the answers to earlier requests, and would mix them with what follows, or lose it.
    if (answerUnderWay(socket) !== null) {
      socket.destroy()
      return
    }
    if (!isForUs(request) || origins.isForeign(request) || clients.isSpare(socket)) {
      giveBack(app, request, socket, first)
      return
    }
    // Node.js has taken its own listener away.
    socket.on('error', ignore)
    backend.gate.identify(request, (caller) => {
      if (!socket.destroyed) socket.off('error', ignore)
      // The server would wait for it.
      if (isClosing || socket.destroyed) socket.destroy()
      // A token is examined once for a connection, and one that is not accepted now may be in a moment.
      else if (['wrong', 'unchecked'].includes(caller.credential.kind)) giveBack(app, request, socket, first)
      else open(request, socket, { first, caller })
    })
  })
  function open(
    { headers }: IncomingMessage,
    socket: Duplex,
    { first, caller }: { first: Buffer; caller: Caller },
  ): void {
    const connection = new CallsConnection(backend, table, { socket, headers, caller })
    connections.add(connection)
    socket.once('close', () => connections.delete(connection))
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${callsProtocol}\r\n\r\n`)
    connection.begin(first)
  }
  // The server waits for all connections, and the node has answered all calls.
  app.addHook('preClose', (done) => {
    isClosing = true
    for (const connection of connections) connection.end()
    done()
  })
}

function ignore(): void {}

function isForUs({ method, url, headers }: IncomingMessage): boolean {
  return method === 'GET' && url === callsPath && headers.upgrade?.toLowerCase() === callsProtocol
}

/** Lets the server read the request again, as if it had offered nothing. */
function giveBack(
  app: App,
  { method, url, httpVersion, rawHeaders }: IncomingMessage,
  socket: Duplex,
  first: Buffer,
): void {
  const lines = [`${method} ${url} HTTP/${httpVersion}`]
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const [name = '', value = ''] = [rawHeaders[at], rawHeaders[at + 1]]
    const isOffer = /^(?:upgrade|http2-settings)$/i.test(name)
    if (!isOffer) lines.push(`${name}: ${/^connection$/i.test(name) ? withoutOffer(value) : value}`)
  }
  // Node.js has read the headers as Latin-1.
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), first]))
  app.server.emit('connection', socket)
}

/** The options of the connection that remain when it is not switched. */
function withoutOffer(connection: string): string {
  const options = connection.split(',').map((option) => option.trim())
  return options.filter((option) => !/^(?:upgrade|http2-settings)$/i.test(option)).join(', ') || 'keep-alive'
}
