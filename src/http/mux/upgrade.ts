// Opens multiplexed connections: a request for /v1/calls asks to upgrade to this protocol, and Node.js hands over the
// socket. Every other upgrade offer, such as `h2c` from Java's HttpClient or `curl --http2`, is ignored, as RFC 9110,
// 7.8 allows.
//
// Node.js hands over the socket for those other offers too, so we put the request back without the offer. That cannot
// work for a request with a body, because Node.js has begun to consume the body by then. `shouldUpgradeCallback`
// makes it serve such a request itself. It is not used for all offers, because Node.js then drops any request that is
// pipelined behind the offer in the same packet.
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import type { Caller } from '../../service/auth/authorizer.ts'
import type { Service } from '../../service/service.ts'
import type { HttpServer } from '../connections/http-server.ts'
import type { ConnectionLimit } from '../connections/limit.ts'
import { pendingResponse } from '../connections/pipelining.ts'
import type { Hosts } from '../hosts.ts'
import type { Origins } from '../origins.ts'
import { identify } from '../request.ts'
import { muxPath, muxProtocol } from '../routes.ts'
import { MuxConnection } from './connection.ts'

interface UpgradeDeps {
  readonly server: HttpServer
  readonly origins: Origins
  /** Undefined if every host name is served. */
  readonly hosts: Hosts | undefined
  readonly connections: ConnectionLimit
}

/** Must be called before the server listens. */
export function acceptUpgrades(
  app: FastifyInstance,
  service: Service,
  { server, origins, hosts, connections }: UpgradeDeps,
): void {
  const opened = new Set<MuxConnection>()
  let isClosing = false
  server.shouldUpgradeCallback = (request) => !hasBody(request)
  server.on('upgrade', (request: IncomingMessage, socket: Duplex, first: Buffer) => {
    // Node.js does not wait for the responses to earlier requests, and would mix them with what follows, or lose it.
    if (pendingResponse(socket) !== null) return void socket.destroy()
    const decline = (): void => {
      socket.unshift(Buffer.concat([headWithoutOffer(request), first]))
      server.serve(socket)
    }
    const isForeign = origins.isForeign(request) || hosts?.isForeign(request) === true
    if (!asksForMux(request) || isForeign || connections.isSpare(socket)) return decline()
    identify(service, request, (caller) => {
      // While a token was verified, the client may have hung up or the server may have begun to close.
      if (isClosing || !socket.readable) socket.destroy()
      // A token is verified only once per connection, and one that is rejected now might be accepted in a moment.
      else if (['wrong', 'unchecked'].includes(caller.credential.kind)) decline()
      // The client falls back to plain HTTP, where its renewals are served.
      else if (connections.assign(socket, caller) !== null) decline()
      else open(request, socket, { first, caller })
    })
  })
  function open(
    { headers }: IncomingMessage,
    socket: Duplex,
    { first, caller }: { first: Buffer; caller: Caller },
  ): void {
    const connection = new MuxConnection(app, service, { socket, headers, caller })
    opened.add(connection)
    const hinted = service.node.replica?.events.hints.connections
    hinted?.add(connection)
    socket.once('close', () => {
      opened.delete(connection)
      hinted?.delete(connection)
    })
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${muxProtocol}\r\n\r\n`)
    connection.begin(first)
  }
  // Closing the server waits for all connections. By now the node has responded to every call that it has started.
  app.addHook('preClose', (done) => {
    isClosing = true
    for (const connection of opened) connection.stop()
    done()
  })
}

function asksForMux(request: IncomingMessage): boolean {
  const { method, url, headers } = request
  return method === 'GET' && url === muxPath && headers.upgrade?.toLowerCase() === muxProtocol && !hasBody(request)
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0
}

/** The request line and the headers, as if the client had offered no upgrade. */
function headWithoutOffer({ method, url, httpVersion, rawHeaders }: IncomingMessage): Buffer {
  const lines = [`${method} ${url} HTTP/${httpVersion}`]
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? ''
    const value = rawHeaders[at + 1] ?? ''
    const isOffer = /^(?:upgrade|http2-settings)$/i.test(name)
    if (!isOffer) lines.push(`${name}: ${/^connection$/i.test(name) ? withoutOffer(value) : value}`)
  }
  // Node.js has read the headers as Latin-1.
  return Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1')
}

/** The options of the connection that remain when it is not upgraded. */
function withoutOffer(connection: string): string {
  const options = connection.split(',').map((option) => option.trim())
  return options.filter((option) => !/^(?:upgrade|http2-settings)$/i.test(option)).join(', ') || 'keep-alive'
}
