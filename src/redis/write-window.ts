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
   * Numbers the periods of service. One ends when the node loses or finds a leader, or has stalled. The input of a
   * frozen machine is not in its sockets when it resumes: TCP sends it again later, when it looks new.
   */
  get period(): number {
    const isStalled = this.clock.now() - this.#tickedAt >= redisLimits.stallMs
    return (this.#node.replica?.leaderViews ?? 0) + this.#stalls + Number(isStalled)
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

/**
 * The window of one connection. Clients have two kinds of timeout, and it ends in time for both: one counts the silence
 * on the connection and abandons all its commands, and the other counts from the sending of each command.
 */
export class WriteWindow {
  readonly #watch: PortWatch
  readonly #period: number
  /** The earliest time from which the client may have been waiting without any reply. */
  #silentSince: number
  /** The commands that have not started arrived after this time, apart from the time that `replied` credits to them. */
  #inputSince: number
  /** The socket has been read without a pause since this time. */
  #readSince: number
  #lengthMs: number = redisLimits.writeMs

  constructor(watch: PortWatch, arrivedAfter: number) {
    this.#watch = watch
    this.#period = watch.period
    this.#silentSince = this.#inputSince = arrivedAfter
    this.#readSince = watch.clock.now()
  }

  get hasPeriodEnded(): boolean {
    return this.#period !== this.#watch.period
  }

  /** Whether the next command could not write if the client turned out to have closed the connection. */
  get endsWithClose(): boolean {
    return this.#watch.clock.now() - Math.min(this.#silentSince, this.#inputSince) >= redisLimits.writeAfterCloseMs
  }

  /** Call when a command starts. Its write must enter the log within the time that the returned function reports. */
  startCommand(): () => number {
    const since = this.#inputSince
    return () =>
      this.hasPeriodEnded ? 0 : Math.min(since, this.#silentSince) + this.#lengthMs - this.#watch.clock.now()
  }

  /** Call when input arrives and all earlier commands have started. `isIdle`: they have their replies, too. */
  received(isIdle: boolean): void {
    const { polledAt } = this.#watch
    if (polledAt < this.#readSince) return
    this.#inputSince = Math.max(this.#inputSince, polledAt)
    if (isIdle) this.#silentSince = Math.max(this.#silentSince, polledAt)
  }

  /** A reply ends the silence, unless it is so late that the client may be gone. */
  replied(): void {
    const now = this.#watch.clock.now()
    const silentMs = now - this.#silentSince
    if (silentMs >= redisLimits.writeMs || this.#lengthMs < redisLimits.writeMs) return
    this.#silentSince = now
    // Steady progress does not count against the waiting commands, or no pipeline could take longer than one window.
    if (silentMs < redisLimits.steadyReplyMs) this.#inputSince = Math.min(now, this.#inputSince + silentMs)
  }

  resumedReading(): void {
    this.#readSince = this.#watch.clock.now()
  }

  /** A short time remains, because a program may send its last commands and close without waiting for their replies. */
  clientClosed(): void {
    this.#lengthMs = Math.min(this.#lengthMs, redisLimits.writeAfterCloseMs)
  }

  close(): void {
    this.#lengthMs = -Infinity
  }
}
