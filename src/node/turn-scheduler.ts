// Schedules the node's turns: one turn for all input that has arrived, and one when a timer is due.
import type { Host, Timer } from './host/host.ts'
import { runAfterBacklog } from './host/stalls.ts'

/** A turn that starts this much later than requested first reads the sockets, so that no timeout ignores an unread message. */
const stallMs = 100

export interface Turn {
  /** Runs a turn at `now`. Returns the latest time for the next one, or null if no timer is needed. */
  (now: number): number | null
}

export class TurnScheduler {
  readonly #host: Host
  readonly #turn: Turn
  #due = false
  #timer: Timer | null = null
  #timerAt = Infinity
  #stopped = false

  constructor(host: Host, turn: Turn) {
    this.#host = host
    this.#turn = turn
  }

  /** Schedules a turn because input has arrived. */
  wake(): void {
    if (this.#due || this.#stopped) return
    this.#due = true
    const wokenAt = this.#host.now()
    this.#host.defer(() => runAfterBacklog(this.#host, { dueAt: wokenAt, minMs: stallMs }, () => this.#take()))
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }

  #take(): void {
    this.#due = false
    if (this.#stopped) return
    // Read the clock only after all input for this turn was read from the sockets.
    const now = this.#host.now()
    const next = this.#turn(now)
    // The turn may have completed a graceful stop.
    if (next !== null && !this.#stopped) this.#setTimer(next, now)
  }

  #setTimer(at: number, now: number): void {
    // An earlier timer only causes an extra turn. It is kept until half of the wait is gone, so that a busy node seldom
    // sets a timer, and a quiet follower wakes only for its heartbeats.
    if (this.#timer !== null && this.#timerAt <= at && this.#timerAt - now >= (at - now) / 2) return
    this.#timer?.cancel()
    this.#timerAt = at
    // Wait at least 1 ms, so that idle turns do not become a busy loop.
    this.#timer = this.#host.setTimer(Math.max(1, at - now), () => {
      this.#timer = null
      this.wake()
    })
  }
}
