// Separates TLS from plaintext connections on one port by their first byte: a TLS handshake starts with 22, and neither
// an HTTP request nor a peer frame does. A port can thus serve both while a cluster migrates to TLS, and afterward give
// plaintext clients a clear error.
import { createServer } from 'node:tls'
import type { Server, TLSSocket } from 'node:tls'
import type { Socket } from 'node:net'
import type { ReloadingCredentials } from './reloading-credentials.ts'
import type { TlsPortName } from './flags.ts'

const handshakeByte = 22
/** How long a handshake may take. */
const handshakeMs = 5000

export interface TlsPortOptions {
  readonly name: TlsPortName
  readonly credentials: ReloadingCredentials
  /** If false, plaintext connections are served too. */
  readonly isRequired: boolean
  /** How long a new connection may take to send its first byte. */
  readonly firstByteTimeoutMs: number
  /** Limit on connections that are unclassified or in the TLS handshake. Beyond it, the oldest is closed. */
  readonly pendingMax: number
}

export interface TlsPortEvents {
  /** The TLS handshake completed. If client certificates are requested, the socket says whether this one is trusted. */
  secure(socket: TLSSocket, raw: Socket): void
  /** A plaintext connection arrived. None of its data has been consumed. */
  plain(socket: Socket): void
  /** The TLS handshake failed. `remote` is null if the connection is already closed. */
  failed(remote: string | null, error: Error): void
}

export class TlsPort {
  readonly setup: TlsPortOptions
  /** Connections that are unclassified or in the TLS handshake, by `keyOf`. */
  readonly #pending = new Map<string, Socket>()
  #plain = 0

  constructor(setup: TlsPortOptions) {
    this.setup = setup
  }

  /** Number of open plaintext connections. */
  get plainConnections(): number {
    return this.#plain
  }

  /** Returns the handler for new TCP connections. */
  connectionHandler(events: TlsPortEvents): (socket: Socket) => void {
    const server = this.#terminate(events)
    return (socket) => {
      this.#track(socket)
      socket.once('readable', () => {
        const first: Buffer | null = socket.read()
        // The connection closed without sending any data.
        if (first === null) return void socket.destroy()
        socket.unshift(first)
        socket.setTimeout(0).off('timeout', hangUp)
        if (first[0] === handshakeByte) {
          server.emit('connection', socket)
          return
        }
        socket.off('error', ignore)
        this.#pending.delete(keyOf(socket))
        this.#plain++
        socket.once('close', () => this.#plain--)
        events.plain(socket)
      })
    }
  }

  /** Closes the connections that have not been passed to an event handler yet. */
  close(): void {
    for (const socket of this.#pending.values()) socket.destroy()
  }

  /** Creates a TLS server that never listens. It only terminates TLS on the sockets passed to it. */
  #terminate(events: TlsPortEvents): Server {
    const { credentials } = this.setup
    const requestsCertificate = credentials.current.options.ca !== undefined
    const server = createServer({
      requestCert: requestsCertificate,
      rejectUnauthorized: false,
      handshakeTimeout: handshakeMs,
    })
    credentials.subscribe(({ options }) => server.setSecureContext(options))
    server.on('secureConnection', (socket) => {
      const raw = this.#pending.get(keyOf(socket))
      if (raw === undefined) return void socket.destroy()
      this.#pending.delete(keyOf(socket))
      events.secure(socket, raw)
    })
    server.on('tlsClientError', (error, socket) => {
      // A socket that the other end has closed no longer knows its address.
      events.failed(socket.remoteAddress === undefined ? null : remoteOf(socket), error)
      socket.destroy()
    })
    return server
  }

  #track(socket: Socket): void {
    const { firstByteTimeoutMs, pendingMax } = this.setup
    const key = keyOf(socket)
    this.#pending.set(key, socket)
    socket.once('close', () => {
      if (this.#pending.get(key) === socket) this.#pending.delete(key)
    })
    socket.on('error', ignore)
    socket.setTimeout(firstByteTimeoutMs, hangUp)
    const [oldest] = this.#pending.values()
    if (this.#pending.size > pendingMax) oldest?.destroy()
  }
}

export function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`
}

/** Identifies a connection before and after TLS wraps it. Several listening ports can share one `TlsPort`. */
function keyOf(socket: Socket): string {
  return `${remoteOf(socket)} ${socket.localPort}`
}

function hangUp(this: Socket): void {
  this.destroy()
}

function ignore(): void {}
