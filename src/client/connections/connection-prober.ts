// Checks that a multiplexed connection still leads to a working node while long polls wait on it. Behind a load balancer
// or a DNS name, a probe on another connection may reach another node, so the pings use the connection itself.
// node-prober.ts compares this failure detector with the other two.
//
// Silence is counted in ticks rather than elapsed time, so a blocked event loop counts as one tick however long it lasts.
import type { Timer, Timers } from '../runtime/clock.ts'

const tickMs = 1000
const ticksUntilPing = 3
const ticksUntilFailure = 5
/** A node reads a ping only after the calls ahead of it, so it gets another tick for each this many of them. */
const callsPerTick = 500
/** An unready node is pinged at every tick. It gets several, because all nodes are unready during an election. */
const unreadyMax = 5

export interface PingedConnection {
  /** Sends a ping, and returns the number of earlier calls that the node may not have read yet. */
  ping(): number
  fail(why: string): void
}

export class ConnectionProber {
  readonly #timers: Timers
  readonly #connection: PingedConnection
  #timer: Timer | null = null
  #silentTicks = 0
  #extraTicks = 0
  #unreadyResponses = 0

  constructor(timers: Timers, connection: PingedConnection) {
    this.#timers = timers
    this.#connection = connection
  }

  start(): void {
    this.#timer ??= this.#timers.setTimer(tickMs, () => this.#tick())
  }

  /** Keeps the count of silent ticks, so that a series of short waits also detects a failure. */
  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  /** Records that the node has served a call, or has responded to a ping as ready. */
  recordSuccess(): void {
    this.#silentTicks = 0
    this.#unreadyResponses = 0
  }

  recordUnready(): void {
    this.#silentTicks = ticksUntilPing - 1
    if (++this.#unreadyResponses >= unreadyMax) this.#connection.fail('the node is not ready')
  }

  #tick(): void {
    this.#timer = null
    this.start()
    if (++this.#silentTicks === ticksUntilPing) this.#extraTicks = Math.floor(this.#connection.ping() / callsPerTick)
    if (this.#silentTicks >= ticksUntilFailure + this.#extraTicks) this.#connection.fail('no response to a ping')
  }
}
