// Opens multiplexed connections: a request for /v1/calls asks to upgrade to this protocol, and Node.js hands over the
// socket. Every other upgrade offer, such as `h2c` from Java's HttpClient or `curl --http2`, is ignored, as RFC 9110,
// 7.8 allows.
//
// Node.js hands over the socket for those other offers too, so we put the request back without the offer. That cannot
// work for a request with a body on Node.js 26, which has begun to consume the body by then. `shouldUpgradeCallback`
// makes it serve such a request itself. It is not used for all offers, because Node.js then drops any request that is
// pipelined behind the offer in the same packet.
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { since } from '../../lockfsm/state/version.ts'
import type { Caller } from '../access/gate.ts'
import type { App, Backend } from '../../service/backend.ts'
import { callerHeader } from '../caller-words.ts'
import type { Connections } from '../connections.ts'
import type { HttpServer } from '../http-server.ts'
import type { Origins } from '../origin.ts'
import { pendingResponse } from '../pipelining.ts'
import type { CallTable } from './call-table.ts'
import { CallsConnection } from './calls-connection.ts'

/** In the header `Upgrade`. */
export const callsProtocol = 'holdfast-calls'
export const callsPath = '/v1/calls'

interface SwitchParts {
  readonly server: HttpServer
  readonly table: CallTable
  readonly origins: Origins
  readonly clients: Connections
}

/** To be called before the server listens. */
export function acceptSwitches(app: App, backend: Backend, { server, table, origins, clients }: SwitchParts): void {
  const connections = new Set<CallsConnection>()
  let isClosing = false
  server.shouldUpgradeCallback = (request) => !hasBody(request)
  server.on('upgrade', (request: IncomingMessage, socket: Duplex, first: Buffer) => {
    // Node.js does not wait for the responses to earlier requests, and would mix them with what follows, or lose it.
    if (pendingResponse(socket) !== null) return void socket.destroy()
    const decline = (): void => {
      socket.unshift(Buffer.concat([headWithoutOffer(request), first]))
      server.serve(socket)
    }
    if (!asksForCalls(request) || origins.isForeign(request) || clients.isSpare(socket)) return decline()
    backend.gate.identify(request, (caller) => {
      // While a token was verified, the client may have hung up or the server may have begun to close.
      if (isClosing || !socket.readable) socket.destroy()
      // A token is examined once for a connection, and one that is not accepted now may be in a moment.
      else if (['wrong', 'unchecked'].includes(caller.credential.kind)) decline()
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
    // An older client may not expect a line that belongs to no call.
    const hinted = Number(headers[callerHeader]) >= since.revoke ? backend.node.replica?.events.hints.connections : null
    hinted?.add(connection)
    socket.once('close', () => {
      connections.delete(connection)
      hinted?.delete(connection)
    })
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

function asksForCalls(request: IncomingMessage): boolean {
  const { method, url, headers } = request
  return method === 'GET' && url === callsPath && headers.upgrade?.toLowerCase() === callsProtocol && !hasBody(request)
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0
}

/** The request line and the headers, as if the client had offered no upgrade. */
function headWithoutOffer({ method, url, httpVersion, rawHeaders }: IncomingMessage): Buffer {
  const lines = [`${method} ${url} HTTP/${httpVersion}`]
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const [name = '', value = ''] = [rawHeaders[at], rawHeaders[at + 1]]
    const isOffer = /^(?:upgrade|http2-settings)$/i.test(name)
    if (!isOffer) lines.push(`${name}: ${/^connection$/i.test(name) ? withoutOffer(value) : value}`)
  }
  // Node.js has read the headers as Latin-1.
  return Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1')
}

/** The options of the connection that remain when it is not switched. */
function withoutOffer(connection: string): string {
  const options = connection.split(',').map((option) => option.trim())
  return options.filter((option) => !/^(?:upgrade|http2-settings)$/i.test(option)).join(', ') || 'keep-alive'
}
