// Decides what a delayed command may still write (DESIGN, "Abandoned Redis commands").
//
// A Redis client that gets no reply gives up, and continues on another connection. Its commands have no request ids, and
// libraries reuse their values, so an abandoned release looks exactly like the release of the client's next grant.
//
// - A command may always release or extend a key that was last written before the command arrived.
// - Any other write needs an open window, which means that the client is still waiting. The window ends when the client
//   closes its connection. A close can be lost, so it also ends after `writeMs`, and with the period of service.
import type { CommandWindow, KeyWrite } from '../service/redis/key-transaction.ts'
import type { Mark, Period, PortWatch } from './port-watch.ts'
import { redisLimits } from './protocol/limits.ts'

/** What is known about the arrival of some input. */
export interface Arrival {
  readonly after: Mark
  /** The connection's total of steady progress at that time. */
  readonly steadyMs: number
}

/**
 * A write that completes after its window must not block the release that its client has sent meanwhile. So it does not
 * make its key any newer: for its own connection, and for all connections if its client never got the reply.
 */
const backdated = new WeakMap<KeyWrite, { readonly index: number; readonly onlyFor: WriteWindow | null }>()

/**
 * The window of one connection. Clients have two kinds of timeout, and it ends in time for both: one counts the silence
 * on the connection and abandons all its commands, and the other counts from the sending of each command.
 */
export class WriteWindow {
  readonly #watch: PortWatch
  readonly #period: Period
  /** The input that is read next arrived after this mark. */
  #inputAfter: Mark
  /** The earliest time from which the client may have been waiting without any reply. */
  #silentSince: number
  /** The first reply after a silence that was so long that the client may be gone. Later input shows that it is not. */
  #lateReplyAt: number | null = null
  /** The commands that arrived before this time were sent during such a silence, and stay late. */
  #revivedAt = -Infinity
  /** Steady progress does not count against the waiting commands, or no pipeline could take longer than one window. */
  #steadyMs = 0
  /** The socket has been read without a pause since this time. */
  #readSince: number
  /** When the client's close was read. Infinity if the connection has ended in another way. */
  #closedAt: number | null = null
  /** The last mark at which the connection was still open, once it has ended. */
  #lastOpen: Mark | null = null

  constructor(watch: PortWatch, arrivedAfter: Mark) {
    this.#watch = watch
    this.#period = watch.period
    this.#inputAfter = arrivedAfter
    this.#silentSince = arrivedAfter.at
    this.#readSince = watch.clock.now()
  }

  get hasPeriodEnded(): boolean {
    return this.#period !== this.#watch.period
  }

  /** Call when input is read. `isIdle`: all earlier commands have their replies. */
  received(isIdle: boolean): Arrival {
    const { polled } = this.#period
    if (polled.at >= this.#readSince) this.#inputAfter = polled
    if (this.#lateReplyAt !== null && (isIdle || this.#inputAfter.at >= this.#lateReplyAt)) {
      if (!isIdle) this.#silentSince = this.#revivedAt = this.#lateReplyAt
      this.#lateReplyAt = null
    }
    if (isIdle) this.#silentSince = Math.max(this.#silentSince, this.#inputAfter.at)
    return { after: this.#inputAfter, steadyMs: this.#steadyMs }
  }

  /** Whether a client can have timed out on this input by the given time. */
  mayHaveTimedOut({ after }: Arrival, at = this.#watch.clock.now()): boolean {
    return at - Math.min(after.at, this.#silentSince) >= redisLimits.shortestTimeoutMs
  }

  /**
   * Returns the window of one command. For example, a `DEL` arrives after a poll at which log index 40 was applied:
   *
   *      0 ms  `horizon` is 40. The command `covers` a key that was last written at index 38, however long it takes.
   *    200 ms  Its key was written at index 42 instead. That is beyond the horizon, so the transaction calls `refresh`.
   *    201 ms  The next poll finds the client still connected, at index 45. `horizon` becomes 45, and covers the key.
   *            After the end of the window, that poll would not have moved the horizon.
   *   1000 ms  The window ends, so `timeLeftMs` is no longer positive.
   *   1300 ms  The write is applied at index 50. `wrote` finds the window closed, and backdates the write to `basis`, the
   *            index 42 on which it built.
   */
  startCommand(arrival: Arrival): CommandWindow {
    const watch = this.#watch
    const since = Math.min(watch.clock.now(), arrival.after.at + this.#steadyMs - arrival.steadyMs)
    const waitingSince = (): number =>
      arrival.after.at < this.#revivedAt ? -Infinity : Math.min(since, this.#silentSince)
    const timeLeftMs = (): number => waitingSince() + this.#lengthMs(arrival) - watch.clock.now()
    /** The client had not given up when the entries up to this index were applied. */
    let horizon = arrival.after.index
    /** The index of the newest write that the command builds on. */
    let basis = 0
    return {
      timeLeftMs,
      covers: (write) => {
        const index = this.#indexOf(write)
        basis = Math.max(basis, index)
        return index <= horizon
      },
      refresh: (then) =>
        watch.afterPoll(() => {
          const open = this.#lastOpen
          if (timeLeftMs() > 0) horizon = this.#period.polled.index
          else if (open !== null && open.at < waitingSince() + redisLimits.writeMs)
            horizon = Math.max(horizon, open.index)
          then()
        }),
      // The reply waits for a mark that includes the writes. Whatever the client sends next then covers them.
      wrote: (writes, then) =>
        watch.afterPoll(() => {
          if (timeLeftMs() > 0) return then()
          const onlyFor = this.#closedAt === null ? this : null
          for (const write of writes) backdated.set(write, { index: basis, onlyFor })
          // The client may have to reconnect, and would count as old behind the connections from a stall.
          watch.afterBacklog(then)
        }),
    }
  }

  /** A reply ends the silence, unless it is so late that the client may be gone. */
  replied(): void {
    const now = this.#watch.clock.now()
    const silentMs = now - this.#silentSince
    if (this.#closedAt !== null) return
    if (silentMs >= redisLimits.writeMs) {
      this.#lateReplyAt ??= now
      return this.#watch.afterPoll()
    }
    this.#silentSince = now
    if (silentMs < redisLimits.steadyReplyMs) this.#steadyMs += silentMs
  }

  resumedReading(): void {
    this.#readSince = this.#watch.clock.now()
  }

  clientClosed(): void {
    this.#noteLastOpen()
    this.#closedAt ??= this.#watch.clock.now()
  }

  close(): void {
    this.#noteLastOpen()
    this.#closedAt = Infinity
  }

  /** A mark says nothing about a socket that was not being read yet. */
  #noteLastOpen(): void {
    const { polled } = this.#period
    this.#lastOpen ??= polled.at > this.#readSince ? polled : this.#inputAfter
  }

  #lengthMs(arrival: Arrival): number {
    if (this.hasPeriodEnded) return 0
    if (this.#closedAt === null) return redisLimits.writeMs
    // A program may send its last commands and close at once, without waiting for their replies.
    return this.mayHaveTimedOut(arrival, this.#closedAt) ? 0 : redisLimits.writeAfterCloseMs
  }

  #indexOf(write: KeyWrite): number {
    const earlier = backdated.get(write)
    return earlier !== undefined && (earlier.onlyFor ?? this) === this ? earlier.index : write.index
  }
}
