// How many clients may be connected. Each connection takes a file descriptor, and LevelDB needs some, too
// (open-files.ts). Beyond the limit a few more connections are accepted, each for a single request. So whoever monitors
// the node still reaches it, and everybody else is told to go to another node.
import type { Duplex } from 'node:stream'
import type { FastifyBaseLogger } from 'fastify'
import type { App } from '../service/backend.ts'
import { sendProblem } from './problem.ts'

/** The oldest gives way to the next, so that nobody keeps the others out by saying nothing. */
const spareMax = 16
/** How long such a connection may last. */
const spareMs = 5000
/** After so many connections less, the log may say again that the limit was reached. */
const calmShare = 0.9
/** Paths for whoever runs the node (routes/health.ts). */
const served = /^\/(?:healthz|readyz|metrics)(?:\?|$)/

export class Connections {
  /** Null if there is no limit. */
  readonly max: number | null
  /** Those that were told to go, or closed. */
  refused = 0
  readonly #log: FastifyBaseLogger
  readonly #ordinary = new Set<Duplex>()
  readonly #spare = new Set<Duplex>()
  /** By what the server makes of them where clients come with TLS. */
  readonly #encrypted = new WeakMap<Duplex, Duplex>()
  #isFull = false

  constructor(max: number | null, log: FastifyBaseLogger) {
    this.max = max
    this.#log = log
  }

  get open(): number {
    return this.#ordinary.size
  }

  /** To be called before any route is added. */
  rejectSpareRequests(app: App): void {
    app.addHook('onRequest', (request, reply, done) => {
      if (!this.isSpare(request.raw.socket)) return done()
      reply.header('connection', 'close')
      if (served.test(request.url)) return done()
      this.refused++
      const detail = `nothing was done: this node has as many clients as its limit on open files allows, ${this.max}`
      sendProblem(reply, { code: 'overloaded', detail })
    })
  }

  /** Whether the connection is one of those beyond the limit. */
  isSpare(socket: Duplex): boolean {
    return this.#spare.has(this.#encrypted.get(socket) ?? socket)
  }

  /** `raw` has been counted, and requests come over `socket`. */
  encrypted(socket: Duplex, raw: Duplex): void {
    this.#encrypted.set(socket, raw)
  }

  /** Counts a new connection until it closes. */
  add(socket: Duplex): void {
    if (this.max !== null && this.#ordinary.size >= this.max) return this.#addSpare(socket)
    this.#ordinary.add(socket)
    socket.once('close', () => {
      this.#ordinary.delete(socket)
      if (this.max !== null && this.#ordinary.size < this.max * calmShare) this.#isFull = false
    })
  }

  #addSpare(socket: Duplex): void {
    if (!this.#isFull) {
      const clientsMax = this.max
      this.#log.warn({ clientsMax }, 'too many clients for the limit on open files: further ones are refused')
    }
    this.#isFull = true
    const [oldest] = this.#spare
    if (this.#spare.size >= spareMax && oldest !== undefined) {
      this.refused++
      oldest.destroy()
      this.#spare.delete(oldest)
    }
    this.#spare.add(socket)
    const timer = setTimeout(() => socket.destroy(), spareMs)
    socket.once('close', () => {
      clearTimeout(timer)
      this.#spare.delete(socket)
    })
  }
}
