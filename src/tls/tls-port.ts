// Sorts the connections to a port that speaks TLS. The first byte tells: a TLS handshake begins with 22, and neither a
// request nor a frame does. So one port can serve those with and without TLS while a cluster changes over, and later tell
// the latter what is wrong.
import { createServer } from 'node:tls'
import type { Server, TLSSocket } from 'node:tls'
import type { Socket } from 'node:net'
import type { KeptCredentials } from './kept-credentials.ts'
import type { TlsPortName } from './flags.ts'

const handshakeByte = 22
/** How long a handshake may take. */
const handshakeMs = 5000

export interface TlsPortSetup {
  readonly name: TlsPortName
  readonly credentials: KeptCredentials
  /** False: connections without TLS are served, too. */
  readonly isRequired: boolean
  /** How long a connection may say nothing at all. */
  readonly silentMs: number
  /** The most connections that have not shown yet what they are; the oldest gives way to the next. */
  readonly strangersMax: number
}

export interface TlsPortEvents {
  /** The handshake is over. If certificates are asked for, the socket says whether the one it got is trusted. */
  secure(socket: TLSSocket, raw: Socket): void
  /** Nothing was read from it. */
  plain(socket: Socket): void
  failed(remote: string, error: Error): void
}

export class TlsPort {
  readonly setup: TlsPortSetup
  /** By their remote address. */
  readonly #strangers = new Map<string, Socket>()
  #plain = 0

  constructor(setup: TlsPortSetup) {
    this.setup = setup
  }

  /** Open connections without TLS. */
  get plainConnections(): number {
    return this.#plain
  }

  /** Returns what to call for each new connection. */
  sort(events: TlsPortEvents): (socket: Socket) => void {
    const server = this.#terminate(events)
    return (socket) => {
      this.#meet(socket)
      socket.once('readable', () => {
        const first: Buffer | null = socket.read()
        // It has ended without a word.
        if (first === null) return void socket.destroy()
        socket.unshift(first)
        socket.setTimeout(0).off('timeout', hangUp)
        if (first[0] === handshakeByte) {
          server.emit('connection', socket)
          return
        }
        socket.off('error', ignore)
        this.#strangers.delete(remoteOf(socket))
        this.#plain++
        socket.once('close', () => this.#plain--)
        events.plain(socket)
      })
    }
  }

  /** Closes the connections that nobody else knows of yet. */
  close(): void {
    for (const socket of this.#strangers.values()) socket.destroy()
  }

  /** A server that never listens: it only turns connections into TLS. */
  #terminate(events: TlsPortEvents): Server {
    const { credentials } = this.setup
    const asks = credentials.current.options.ca !== undefined
    const server = createServer({ requestCert: asks, rejectUnauthorized: false, handshakeTimeout: handshakeMs })
    credentials.provide(({ options }) => server.setSecureContext(options))
    server.on('secureConnection', (socket) => {
      const raw = this.#strangers.get(remoteOf(socket))
      if (raw === undefined) return void socket.destroy()
      this.#strangers.delete(remoteOf(socket))
      events.secure(socket, raw)
    })
    server.on('tlsClientError', (error, socket) => {
      events.failed(remoteOf(socket), error)
      socket.destroy()
    })
    return server
  }

  #meet(socket: Socket): void {
    const { silentMs, strangersMax } = this.setup
    const remote = remoteOf(socket)
    this.#strangers.set(remote, socket)
    socket.once('close', () => {
      if (this.#strangers.get(remote) === socket) this.#strangers.delete(remote)
    })
    socket.on('error', ignore)
    socket.setTimeout(silentMs, hangUp)
    const [oldest] = this.#strangers.values()
    if (this.#strangers.size > strangersMax) oldest?.destroy()
  }
}

export function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`
}

function hangUp(this: Socket): void {
  this.destroy()
}

function ignore(): void {}
