// Decides for how long the commands of a connection may still write (DESIGN, "Abandoned Redis commands").
//
// A Redis client that gets no reply gives up, and continues on another connection. Its commands have no request ids, and
// libraries reuse their values, so an abandoned release looks exactly like the release of the client's next grant. The
// node must therefore stop writing before the client can have given up:
//
// - A client gives up after a timeout. So a write must enter the log within `writeMs` of the time from which the client
//   may have been waiting. That time is not when the node read the command, because the node may have been paused.
// - A client gives up when Sentinel names another master, and a cut-off node may receive its commands much later. So a
//   connection can write only during the period of service in which it was accepted.
// - A client that has given up closes its connection. That shortens the window, which protects shorter timeouts, too.
import type { ServedNode } from '../node/node-interface.ts'
import type { Timer } from '../node/host/host.ts'
import type { Clock } from './clock.ts'
import { redisLimits } from './protocol/limits.ts'

const tickMs = 50
/** The most connections that the kernel holds for a port until the node accepts them. */
export const acceptBacklog = 511

/** Watches the event loop and the leader on behalf of all connections of a port. */
export class PortWatch {
  readonly clock: Clock
  /** Input that is read now arrived after this time, unless its socket was paused or not yet accepted. */
  polledAt: number
  /** A connection that is accepted now arrived after this time. Node.js accepts only one in each iteration. */
  #acceptedAllAt: number
  readonly #node: Pick<ServedNode, 'replica'>
  readonly #periodEnded: () => void
  #tickedAt: number
  #stalls = 0
  #lastPeriod: number
  #hasAccepted = false
  #isDraining = false
  #timer: Timer

  constructor(clock: Clock, node: Pick<ServedNode, 'replica'>, periodEnded: () => void) {
    this.clock = clock
    this.#node = node
    this.#periodEnded = periodEnded
    this.polledAt = this.#acceptedAllAt = this.#tickedAt = clock.now()
    this.#lastPeriod = this.period
    this.#timer = clock.setTimer(tickMs, this.#tick)
  }

  /**
   * Numbers the periods of service. One ends when the node loses its leader or leadership, or has stalled. The input of a
   * frozen machine is not in its sockets when it resumes: TCP sends it again later, when it looks new.
   */
  get period(): number {
    const isStalled = this.clock.now() - this.#tickedAt >= redisLimits.stallMs
    return (this.#node.replica?.endedLeaderships ?? 0) + this.#stalls + Number(isStalled)
  }

  /** Returns the window of a connection that has just been accepted. */
  accept(): WriteWindow {
    this.#hasAccepted = true
    return new WriteWindow(this, this.#acceptedAllAt)
  }

  stop(): void {
    this.#timer.cancel()
  }

  readonly #tick = (): void => {
    const now = this.clock.now()
    if (now - this.#tickedAt >= redisLimits.stallMs) this.#stalls++
    this.#tickedAt = now
    this.#timer = this.clock.setTimer(tickMs, this.#tick)
    this.clock.defer(() => (this.polledAt = now))
    if (!this.#isDraining) this.#awaitEmptyBacklog(now, acceptBacklog + 1)
    const { period } = this
    if (period !== this.#lastPeriod) this.#periodEnded()
    this.#lastPeriod = period
  }

  /** The backlog of the time `since` is gone after a poll that accepts nothing, or after `pollsLeft` that do. */
  #awaitEmptyBacklog(since: number, pollsLeft: number): void {
    this.#hasAccepted = false
    this.#isDraining = true
    this.clock.defer(() => {
      if (this.#hasAccepted && pollsLeft > 0) return this.#awaitEmptyBacklog(since, pollsLeft - 1)
      this.#isDraining = false
      this.#acceptedAllAt = since
    })
  }
}

/** The window of one connection. It is not per command, because a client that times out abandons all its commands. */
export class WriteWindow {
  readonly #watch: PortWatch
  readonly #period: number
  /** The earliest time from which the client may have been waiting for a reply. */
  #waitingSince: number
  /** The socket has been read without a pause since this time. */
  #readSince: number
  #lengthMs: number = redisLimits.writeMs

  constructor(watch: PortWatch, arrivedAfter: number) {
    this.#watch = watch
    this.#period = watch.period
    this.#waitingSince = arrivedAfter
    this.#readSince = watch.clock.now()
  }

  /** A write must enter the log within this time. It must not be sent at all if the result is not positive. */
  readonly leftMs = (): number => (this.hasPeriodEnded ? 0 : this.#lengthMs - this.#waitedMs)

  get hasPeriodEnded(): boolean {
    return this.#period !== this.#watch.period
  }

  /** Whether the window would end if the client turned out to have closed the connection. */
  get endsWithClose(): boolean {
    return this.#waitedMs >= redisLimits.writeAfterCloseMs
  }

  /** Call when input arrives while the client waits for no reply. */
  beganWaiting(): void {
    const { polledAt } = this.#watch
    if (polledAt >= this.#readSince) this.#waitingSince = Math.max(this.#waitingSince, polledAt)
  }

  /** A reply restarts the client's timeout, so a long pipeline can continue. A late one may find the client gone. */
  replied(): void {
    if (this.leftMs() > 0) this.#waitingSince = this.#watch.clock.now()
  }

  resumedReading(): void {
    this.#readSince = this.#watch.clock.now()
  }

  /** A short time remains, because a program may send its last commands and close without waiting for their replies. */
  clientClosed(): void {
    this.#lengthMs = Math.min(this.#lengthMs, redisLimits.writeAfterCloseMs)
  }

  close(): void {
    this.#lengthMs = 0
  }

  get #waitedMs(): number {
    return this.#watch.clock.now() - this.#waitingSince
  }
}
