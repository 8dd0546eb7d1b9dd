// The keep-alive connections to one endpoint. Node's own Agent opens a connection for every request that finds no idle one,
// and ties the request to that handshake. Here, few handshakes run at once, and a request takes the first connection that
// is opened or freed. It only ever gets an established one, so a request without a connection has not been sent.
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { elapsedMs } from '../runtime/clock.ts'
import type { Instant, Time, Timer } from '../runtime/clock.ts'
import { HandshakeLimit } from './handshake-limit.ts'

/** How long a request waits for its handshake. A node on a LAN needs a millisecond; this leaves time to retransmit a SYN. */
const connectMs = 2000
/** How long a TLS handshake may take. A slow one serves a later request, which would otherwise start another. */
const handshakeMaxMs = 20_000
/** How long a connection waits for a response that is no longer needed. */
const lateResponseMs = 10_000
const idleMax = 256

export interface PoolTime extends Time {
  /** Like `setTimer`, without keeping the process alive. */
  readonly setBackgroundTimer?: Time['setTimer']
}

export interface Connector {
  /** The event that ends the handshake. */
  readonly connected: 'connect' | 'secureConnect'
  /** Calls `proceed` when `connect` has what it needs. */
  prepare(proceed: () => void): void
  connect(): Duplex
  /** Makes later connections prefer the endpoint's other IP addresses. */
  avoid(address: string): void
}

/** Renewals and probes have their own dialer, so that they never wait behind the handshakes of other requests. */
export type Priority = 'urgent' | 'ordinary'

/** One request's need for a connection. Only the pool changes it. */
export interface Ticket {
  readonly priority: Priority
  /** How long the request waits before it is retried. */
  readonly patienceMs: number
  /** The request's connection, or until it has one, the handshake that was started for it. */
  socket: Duplex | null
  /** Whether the request found neither an idle connection nor room for a handshake. */
  wasQueued: boolean
  /** Whether the peer may have closed the connection before this request, as it does with idle ones. */
  isReused: boolean
}

export function createTicket(priority: Priority, patienceMs = Infinity): Ticket {
  return { priority, patienceMs, socket: null, wasQueued: false, isReused: false }
}

type Deliver = (result: Duplex | Error) => void

/** Queues the requests of one priority that need a connection, and limits their handshakes. */
interface Dialer {
  readonly handshakes: HandshakeLimit
  /** In the order of arrival. */
  readonly waiting: Map<Ticket, Deliver>
  /** The waiting requests that have not caused a handshake yet. Each causes at most one. */
  readonly undialed: Set<Ticket>
  /** The number of requests that have got a connection. */
  served: number
  /** When a request last got a connection, or a handshake last began. */
  activeAt: Instant
}

export class Pool {
  /** Its timers do not keep the process alive. The sockets and timers of pending requests do. */
  readonly #time: Time
  readonly #connector: Connector
  readonly #dialers: Readonly<Record<Priority, Dialer>>
  readonly #sockets = new Set<Duplex>()
  /** The last one is used first. */
  #idle: Duplex[] = []
  /** The connections whose response or handshake is late, each with the idle ones that were set aside because of it. */
  readonly #suspects = new Map<Duplex, readonly Duplex[]>()
  readonly #abandoned = new Map<Duplex, Timer>()

  constructor(time: PoolTime, connector: Connector) {
    this.#time = {
      clock: time.clock,
      setTimer: (delayMs, run) => time.setBackgroundTimer?.(delayMs, run) ?? time.setTimer(delayMs, run),
    }
    this.#connector = connector
    this.#dialers = { urgent: this.#createDialer(), ordinary: this.#createDialer() }
  }

  /** Calls `deliver` once, possibly at once. */
  take(ticket: Ticket, deliver: Deliver): void {
    const dialer = this.#dialers[ticket.priority]
    dialer.waiting.set(ticket, deliver)
    for (let idle = this.#idle.pop(); idle !== undefined; idle = this.#idle.pop())
      if (idle.writable) return this.#assign(ticket, idle)
    // Hung handshakes count toward the limit for longer than a call with a short timeout can wait.
    const stalledMs = elapsedMs({ from: dialer.activeAt, to: this.#time.clock.now() })
    if (stalledMs >= ticket.patienceMs) return this.#startHandshake(ticket)
    ticket.wasQueued = !dialer.handshakes.hasRoom
    dialer.undialed.add(ticket)
    this.#startHandshakes(dialer)
  }

  /** Takes back the connection of a request whose response is complete. */
  release({ socket }: Ticket): void {
    if (socket !== null) this.#onFree(socket)
  }

  /** Ends the wait of a request. Its handshake continues, for the next request, but does not keep the process alive. */
  cancel(ticket: Ticket): void {
    if (!this.#isWaiting(ticket)) return
    if (ticket.socket instanceof Socket) ticket.socket.unref()
    this.#settle(ticket, new Error('the request was canceled before it had a connection'))
  }

  /** A number that grows for as long as the request's queue moves. */
  progressOf({ priority }: Ticket): number {
    return this.#dialers[priority].served
  }

  /**
   * Steers later requests away from the node behind this request. The kernel of a hung node still accepts connections, so
   * the other addresses of its DNS name are tried first. Idle connections to its address are set aside, because a load
   * balancer may have given them the same node. They return to the pool with the request's connection, or close with it.
   */
  avoidNodeOf({ socket }: Ticket): void {
    const address = addressOf(socket)
    if (socket === null || address === undefined) return
    this.#connector.avoid(address)
    const siblings = this.#idle.filter((idle) => addressOf(idle) === address)
    this.#idle = this.#idle.filter((idle) => addressOf(idle) !== address)
    if (socket.destroyed) for (const sibling of siblings) sibling.destroy()
    else this.#suspects.set(socket, [...(this.#suspects.get(socket) ?? []), ...siblings])
  }

  /** Gives a connection a limited time to finish a response or a handshake that no caller waits for. */
  abandon(socket: Duplex, limitMs = lateResponseMs): void {
    const close = (): void => void socket.destroy()
    if (socket instanceof Socket) socket.unref()
    this.#abandoned.set(socket, this.#time.setTimer(limitMs, close))
  }

  close(): void {
    for (const { waiting } of Object.values(this.#dialers)) for (const ticket of waiting.keys()) this.cancel(ticket)
    for (const socket of this.#sockets) socket.destroy()
  }

  #createDialer(): Dialer {
    const handshakes = new HandshakeLimit(this.#time, () => this.#startHandshakes(dialer))
    const activeAt = this.#time.clock.now()
    const dialer: Dialer = { handshakes, waiting: new Map(), undialed: new Set(), served: 0, activeAt }
    return dialer
  }

  #startHandshakes({ undialed, handshakes }: Dialer): void {
    for (const ticket of undialed) {
      if (!handshakes.hasRoom) return
      undialed.delete(ticket)
      this.#startHandshake(ticket)
    }
  }

  #startHandshake(ticket: Ticket): void {
    const dialer = this.#dialers[ticket.priority]
    dialer.activeAt = this.#time.clock.now()
    const endHandshake = dialer.handshakes.begin()
    this.#connector.prepare(() => (this.#isWaiting(ticket) ? this.#dial(ticket, endHandshake) : endHandshake(false)))
  }

  #dial(ticket: Ticket, endHandshake: (hasSucceeded: boolean) => void): void {
    const dialer = this.#dialers[ticket.priority]
    const servedBefore = dialer.served
    const onEnd = (result: Duplex | Error): void => {
      if (result instanceof Error) {
        this.#settle(ticket, result)
        // A long queue would otherwise find out in many rounds that the node is down.
        if (dialer.served === servedBefore)
          for (const other of dialer.waiting.keys()) if (other.wasQueued) this.#settle(other, result)
      } else if (this.#isWaiting(ticket)) this.#assign(ticket, result)
      else this.#onFree(result)
      endHandshake(!(result instanceof Error))
    }
    try {
      ticket.socket = this.#connect(onEnd)
    } catch (error) {
      if (!(error instanceof Error)) throw error
      onEnd(error)
    }
  }

  /** Calls `onEnd` within the connect timeout. A connection that opens later goes to the pool. */
  #connect(onEnd: Deliver): Duplex {
    const socket = this.#connector.connect()
    this.#sockets.add(socket)
    let state: 'awaited' | 'overdue' | 'ended' = 'awaited'
    const end: Deliver = (result) => {
      const previous = state
      state = 'ended'
      timer.cancel()
      if (previous === 'awaited') onEnd(result)
      else if (previous === 'overdue' && result === socket) this.#onFree(socket)
    }
    const timer = this.#time.setTimer(connectMs, () => {
      state = 'overdue'
      this.#onOverdueHandshake(socket)
      onEnd(new Error(`no connection within ${connectMs} ms`))
    })
    socket.once(this.#connector.connected, () => end(socket))
    socket.on('error', end)
    socket.once('close', () => {
      if (state !== 'ended') end(new Error('the connection was closed during its handshake'))
      this.#sockets.delete(socket)
      this.#idle = this.#idle.filter((idle) => idle !== socket)
      for (const sibling of this.#endLateness(socket) ?? []) sibling.destroy()
    })
    return socket
  }

  #onOverdueHandshake(socket: Duplex): void {
    // A pending TCP handshake keeps the process alive even if its socket is unreferenced, and a new one is as fast.
    if (socket instanceof Socket && socket.connecting) return void socket.destroy()
    const address = addressOf(socket)
    if (address !== undefined) this.#connector.avoid(address)
    if (!this.#suspects.has(socket)) this.#suspects.set(socket, [])
    this.abandon(socket, handshakeMaxMs - connectMs)
  }

  #onFree(socket: Duplex): void {
    if (!socket.writable) return void socket.destroy()
    socket.on('data', closeOnData).resume()
    if (socket instanceof Socket) socket.unref()
    const siblings = this.#endLateness(socket)
    for (const free of [...(siblings ?? []), socket].filter(({ writable }) => writable)) {
      const { urgent, ordinary } = this.#dialers
      const [first] = (urgent.waiting.size > 0 ? urgent : ordinary).waiting.keys()
      if (first !== undefined) this.#assign(first, free)
      else if (this.#idle.length >= idleMax) free.destroy()
      else if (siblings === undefined) this.#idle.push(free)
      // Behind a load balancer, these may lead to a slow node, so they are used last.
      else this.#idle.unshift(free)
    }
  }

  /** Returns the connections that were set aside because of this one; undefined if it was not a suspect. */
  #endLateness(socket: Duplex): readonly Duplex[] | undefined {
    const siblings = this.#suspects.get(socket)
    this.#suspects.delete(socket)
    this.#abandoned.get(socket)?.cancel()
    this.#abandoned.delete(socket)
    return siblings
  }

  #assign(ticket: Ticket, socket: Duplex): void {
    socket.off('data', closeOnData)
    if (socket instanceof Socket) socket.ref()
    ticket.isReused = ticket.socket !== socket
    ticket.socket = socket
    const dialer = this.#dialers[ticket.priority]
    dialer.served++
    dialer.activeAt = this.#time.clock.now()
    this.#settle(ticket, socket)
  }

  #isWaiting(ticket: Ticket): boolean {
    return this.#dialers[ticket.priority].waiting.has(ticket)
  }

  #settle(ticket: Ticket, result: Duplex | Error): void {
    const { waiting, undialed } = this.#dialers[ticket.priority]
    const deliver = waiting.get(ticket)
    waiting.delete(ticket)
    undialed.delete(ticket)
    deliver?.(result)
  }
}

/** Data on an idle connection, such as a proxy's 408, belongs to no request. exchange.ts handles it if it is read too late. */
function closeOnData(this: Duplex): void {
  this.destroy()
}

function addressOf(socket: Duplex | null): string | undefined {
  return socket instanceof Socket ? socket.remoteAddress : undefined
}
