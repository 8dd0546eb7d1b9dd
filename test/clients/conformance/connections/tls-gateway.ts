// An HTTPS gateway in front of a node, whose certificate and requirements a case can change at any time.
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import type { Server } from 'node:https'
import { createServer as createTcpServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { pipeline } from 'node:stream'
import type { Duplex, Readable } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import type { TLSSocket } from 'node:tls'
import type { CertificateWithKey } from '../../../../src/tls/generate-certificates.ts'
import type { Testbed } from '../cell.ts'
import { HandshakeGate } from './handshake-gate.ts'

interface Rejection {
  readonly status: number
  readonly text: string
}

interface GatewayOptions {
  readonly testbed: Testbed
  readonly identity: CertificateWithKey
  readonly clientCa: string
  /** Ends a handshake without a client certificate with a TLS alert, as HAProxy and Envoy do. */
  readonly sendsAlert?: boolean
}

export class TlsGateway {
  /** The only client certificate that is accepted, or null for none. As with nginx, any other gets a 400. */
  clientCertificate: string | null = null
  /** The headers that each request must have, or must lack if the value is undefined. */
  readonly requiredHeaders: Record<string, string | undefined> = {}
  prefix = ''
  /** Converts the path, without its prefix, to the one that the node gets. */
  rewrite = (path: string): string => path
  forwardsUpgrades = true
  /** The address that responses name as the leader's. */
  advertised: string | null = null
  readonly handshakes = new HandshakeGate()
  responseDelayMs = 0
  /** Whether a request for this path gets no response. */
  ignores = (_path: string): boolean => false

  /** Returns raw bytes with which the connection ends instead of getting a response, or null. */
  intercept = (_socket: Socket): string | null => null
  /** The values of `Authorization` that the node denies, and how. */
  readonly denials = new Map<string | undefined, 'unauthenticated' | 'forbidden'>()

  connections = 0
  /** The connections whose handshake has finished. */
  readonly secureSockets = new Set<Socket>()
  /** The connections that have carried a request other than an upgrade or the notice stream. */
  readonly usedSockets = new Set<Socket>()
  openRequests = 0
  requests = 0
  readonly rejections: string[] = []
  /** Whether the node has granted or renewed a lease since the last `disconnect`. */
  hasExtendedLease = false

  readonly #options: GatewayOptions
  readonly #server: Server
  readonly #listener = createTcpServer({ pauseOnConnect: true, noDelay: true })
  readonly #sockets = new Set<Duplex>()
  #disconnects = 0

  private constructor(options: GatewayOptions) {
    this.#options = options
    this.#server = createServer({ requestCert: true, rejectUnauthorized: options.sendsAlert === true })
    this.#server.keepAliveTimeout = 0
    this.#server.on('secureConnection', (socket) => this.secureSockets.add(socket))
    this.#server.on('request', (incoming, response) => this.#onRequest(incoming, response))
    this.#server.on('upgrade', (incoming, socket) => this.#onUpgrade(incoming, socket))
    this.#listener.on('connection', (socket) => {
      this.connections++
      this.#sockets.add(socket)
      socket.on('close', () => this.#sockets.delete(socket))
      socket.on('error', () => {})
      this.handshakes.admit(socket, () => this.#server.emit('connection', socket))
    })
    this.present(options.identity)
  }

  static async open(options: GatewayOptions): Promise<TlsGateway> {
    const gateway = new TlsGateway(options)
    await once(gateway.#listener.listen(0, '127.0.0.1'), 'listening')
    return gateway
  }

  get origin(): string {
    return `https://127.0.0.1:${(this.#listener.address() as AddressInfo).port}`
  }

  present({ certificate, key }: CertificateWithKey): void {
    this.#server.setSecureContext({ cert: certificate, key, ca: this.#options.clientCa })
  }

  disconnect(): void {
    this.#disconnects++
    this.hasExtendedLease = false
    for (const socket of this.#sockets) socket.destroy()
  }

  closeConnectionsWith(bytes: string): void {
    for (const socket of this.secureSockets) if (socket.writable) socket.end(bytes)
  }

  close(): void {
    this.#listener.close()
    this.disconnect()
  }

  #onRequest(incoming: IncomingMessage, response: ServerResponse): void {
    const rejection = this.#admit(incoming)
    if (rejection !== null) {
      response.writeHead(rejection.status, { 'content-type': 'text/html', connection: 'close' }).end(rejection.text)
      return
    }
    // A server does not execute the requests on a connection that it has closed.
    if (!incoming.socket.writable) return
    const intercepted = this.intercept(incoming.socket)
    if (intercepted !== null) return void incoming.socket.end(intercepted)
    // The notice stream is no call, and stays open when all calls have ended.
    if (incoming.url?.endsWith('/v1/notices') !== true) this.#countCall(incoming.socket, response)
    if (this.ignores(incoming.url ?? '')) return
    this.#relay(incoming, response).catch(() => response.destroy())
  }

  #countCall(socket: Socket, response: ServerResponse): void {
    this.usedSockets.add(socket)
    this.openRequests++
    response.on('close', () => this.openRequests--)
  }

  async #relay(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const watch = this.#leaseWatcher()
    const outgoing = this.#forward(incoming).on('error', () => response.destroy())
    incoming.pipe(outgoing)
    const [reply] = (await once(outgoing, 'response')) as [IncomingMessage]
    if (this.responseDelayMs > 0) await setTimeout(this.responseDelayMs)
    if (response.destroyed) return void reply.destroy()
    response.writeHead(reply.statusCode ?? 502, this.#advertise(reply.headers))
    pipeline(reply, response, () => {})
    watch(reply)
  }

  #onUpgrade(incoming: IncomingMessage, socket: Duplex): void {
    socket.on('error', () => {})
    const decline = (status = 426): void =>
      void socket.end(`HTTP/1.1 ${status} Declined\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`)
    const rejection = this.#admit(incoming)
    if (rejection !== null || !this.forwardsUpgrades) return decline(rejection?.status)
    const watch = this.#leaseWatcher()
    const outgoing = this.#forward(incoming).on('error', () => socket.destroy())
    outgoing.on('response', (reply) => decline(reply.resume().statusCode))
    outgoing.on('upgrade', (_reply, upstream, first) => {
      socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: holdfast-calls\r\n\r\n')
      socket.write(first)
      // A pipeline throws for a closed stream, and these writes close a socket whose client has left.
      if (socket.destroyed) return void upstream.destroy()
      pipeline(socket, upstream, socket, () => {})
      watch(upstream)
    })
    outgoing.end()
  }

  #admit(incoming: IncomingMessage): Rejection | null {
    this.requests++
    const rejection = this.#check(incoming)
    if (rejection !== null) this.rejections.push(`${incoming.url}: ${rejection.text}`)
    return rejection
  }

  #check({ socket, headers, url = '' }: IncomingMessage): Rejection | null {
    if (!this.#acceptsPeer(socket as TLSSocket)) return { status: 400, text: 'The SSL certificate error' }
    if (!url.startsWith(`${this.prefix}/`) || url.includes('//')) return { status: 404, text: 'Not Found' }
    for (const [name, value] of Object.entries(this.requiredHeaders))
      if (headers[name] !== value) return { status: 403, text: `Unexpected ${name}: ${String(headers[name])}` }
    return null
  }

  #acceptsPeer(socket: TLSSocket): boolean {
    if (this.clientCertificate === null) return socket.getPeerX509Certificate() === undefined
    const { fingerprint256 } = new X509Certificate(this.clientCertificate)
    return socket.authorized && socket.getPeerCertificate().fingerprint256 === fingerprint256
  }

  /** The node gets the testbed's key, so that a case can make up and rotate the client's. */
  #forward({ method, url = '', headers }: IncomingMessage) {
    const { testbed } = this.#options
    const { allowed, denied } = testbed.keys
    const keys = { allowed, forbidden: denied, unauthenticated: `hf_${'0'.repeat(12)}_${'0'.repeat(64)}` }
    const key = keys[this.denials.get(headers.authorization) ?? 'allowed']
    return request(testbed.url, {
      method,
      path: this.rewrite(url.slice(this.prefix.length)),
      headers: { ...headers, authorization: `Bearer ${key}` },
    })
  }

  #advertise(headers: IncomingHttpHeaders): IncomingHttpHeaders {
    if (this.advertised === null) return headers
    // Clients use the member list only if it has an address that they have reached.
    const members = [this.origin, this.origin + this.prefix, this.advertised]
    return { ...headers, 'holdfast-leader': this.advertised, 'holdfast-members': members.join() }
  }

  /** The returned function ignores responses that arrive after a later `disconnect`. */
  #leaseWatcher(): (responses: Readable) => void {
    const disconnects = this.#disconnects
    return (responses) =>
      responses.on('data', (chunk: Buffer) => {
        if (disconnects === this.#disconnects && chunk.includes('"validForMs"')) this.hasExtendedLease = true
      })
  }
}
