// Limits the number of client connections, because each takes memory and a file descriptor, and LevelDB needs some, too.
// Beyond the limit, a few spare connections are accepted for a single request each. Monitoring therefore still reaches the
// node, and other clients are told to use another node.
import type { Duplex } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import type { ProblemDetails } from '../../api/problem.ts'
import type { Caller } from '../../service/auth/authorizer.ts'
import type { Connections } from '../../service/auth/connections.ts'
import { EvictionQueue } from '../../service/core/eviction-queue.ts'
import type { Service } from '../../service/service.ts'
import type { Log } from '../../telemetry/log.ts'
import { sendProblem } from '../response.ts'
import { tcpSocketOf } from './tcp-socket.ts'

/** A new spare connection replaces another, so that one source cannot occupy all of them. */
const spareMax = 16
/** The maximum lifetime of a spare connection. */
const spareMs = 5000
/** The warning about the limit is logged again only after usage has dropped below this fraction. */
const rearmFraction = 0.9
/** The paths that are served on spare connections. */
const served = /^\/(?:healthz|readyz|metrics)(?:\?|$)/

export class ConnectionLimit {
  readonly #log: Log
  readonly #ordinary: Connections
  readonly #spare = new EvictionQueue()
  #isFull = false

  constructor({ log, metrics, connections }: Service) {
    this.#ordinary = connections
    this.#log = log
    metrics.gauge('connections', 'Open client connections.', () => connections.count)
    metrics.gauge(
      'connections_max',
      'Maximum number of client connections, derived from the open file limit and the memory of the process.',
      () => connections.max,
    )
    metrics.counter(
      'connections_refused_total',
      'Client connections rejected or closed because the maximum or the quota of their identity was reached.',
      () => connections.rejected,
    )
    metrics.counter(
      'notice_streams_shed_total',
      'Notice streams that were ended because the node or their identity neared its limit on connections.',
      () => connections.noticeStreamsShed,
    )
  }

  /** Must be called before any route is added. */
  rejectSpareRequests(app: FastifyInstance): void {
    app.addHook('onRequest', (request, reply, done) => {
      if (!this.isSpare(request.raw.socket)) return done()
      reply.header('connection', 'close')
      if (served.test(request.url)) return done()
      this.#ordinary.rejected++
      const detail = `nothing was done: this node has reached the ${this.#ordinary.max} client connections that its open file limit and memory allow`
      sendProblem(reply, { code: 'overloaded', detail })
    })
  }

  /** Whether the connection is one of those beyond the limit. */
  isSpare(socket: Duplex): boolean {
    return this.#spare.has(tcpSocketOf(socket))
  }

  /** Counts the connection toward the caller's quota. Returns a rejection if that is used up. */
  assign(socket: Duplex, caller: Caller): ProblemDetails | null {
    return this.#ordinary.assign(tcpSocketOf(socket), caller)
  }

  /** Counts a new connection until it closes. */
  add(socket: Duplex): void {
    if (this.#ordinary.count < this.#ordinary.max * rearmFraction) this.#isFull = false
    if (!this.#ordinary.add(socket)) this.#addSpare(socket)
  }

  #addSpare(socket: Duplex): void {
    if (!this.#isFull) {
      const clientsMax = this.#ordinary.max
      this.#log.warn(
        { clientsMax },
        'too many clients for the open file limit or the memory: new connections are rejected',
      )
    }
    this.#isFull = true
    if (this.#spare.size >= spareMax && this.#spare.evict()) this.#ordinary.rejected++
    this.#spare.add(socket)
    const timer = setTimeout(() => socket.destroy(), spareMs)
    socket.once('close', () => {
      clearTimeout(timer)
      this.#spare.delete(socket)
    })
  }
}
