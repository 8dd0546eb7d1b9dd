// The Node.js HTTP server behind the Fastify application. It adds one step between accepting a connection and reading
// requests from it, where connections are counted (limit.ts) and decrypted (tls.ts).
import { Server } from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'

/** The longest time for sending a request. */
const requestTimeoutMs = 60_000
/** Longer than load balancers keep an idle connection (ten minutes), so that none sends a request into a closing one. */
const idleMs = 620_000
/** After this much silence the kernel begins to probe a connection, because a machine that is gone never closes it. */
const keepAliveProbeMs = 15_000

export class HttpServer extends Server {
  /** Receives each new connection, and must pass it to `serve` or close it. */
  accept: (socket: Socket) => void = (socket) => this.serve(socket)
  /** Node.js asks this before it emits 'upgrade'. */
  declare shouldUpgradeCallback: (request: IncomingMessage) => boolean

  constructor() {
    super({
      requireHostHeader: false,
      requestTimeout: requestTimeoutMs,
      keepAliveTimeout: idleMs,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveProbeMs,
      noDelay: true,
    })
    // By default Node.js omits the headers after the first thousand from a request, although its parser obeys them. A
    // Content-Length must not be hidden that way. The total size of the headers is still limited.
    this.maxHeadersCount = 0
    // An unknown expectation may be ignored (RFC 9110, 10.1.1).
    this.on('checkExpectation', (request, response) => this.emit('request', request, response))
  }

  /** Reads requests from the connection, which may have been served before. */
  serve(socket: Duplex): void {
    // Node.js removes its own listener when a request asks for an upgrade, and an unhandled error ends the process.
    socket.off('error', ignore).on('error', ignore)
    super.emit('connection', socket)
  }

  override emit(event: string, ...args: unknown[]): boolean {
    if (event !== 'connection') return super.emit(event, ...args)
    this.accept(args[0] as Socket)
    return true
  }
}

function ignore(): void {}
