// Tells the connections of the Redis port how old their input can be. The time at which the node reads a command says
// nothing about that, because the node may have been paused. So the watch takes marks of the time and the log, and
// publishes each one after the event loop has read everything that arrived before it.
import type { Timer } from '../node/host/host.ts'
import type { ServedNode } from '../node/node-interface.ts'
import type { Clock } from './clock.ts'
import { redisLimits } from './protocol/limits.ts'

const tickMs = 25
/** The most connections that the kernel holds for a port until the node accepts them. */
export const acceptBacklog = 511

export interface Mark {
  readonly at: number
  /** The last log entry that the node had applied. */
  readonly index: number
  /** How many connections the port had accepted. */
  readonly accepts: number
}

/**
 * A time of uninterrupted service. It ends when the node was cut off or has stalled for long. The input of such a
 * machine is not in its sockets: TCP sends it again later, when it looks new (H84).
 */
export interface Period {
  /** Input that is read now arrived after this mark, unless its socket was paused or not yet accepted. */
  polled: Mark
}

export class PortWatch {
  readonly clock: Clock
  readonly #node: Pick<ServedNode, 'replica'>
  readonly #periodEnded: () => void
  #period: Period
  #cutoffs = 0
  #ranAt: number
  #resumedAt = -Infinity
  #accepts = 0
  /** A connection that is accepted now arrived after this mark. */
  #accepted: Mark
  /** Replaces `#accepted` once a whole backlog has been accepted since, in case the backlog is never empty. */
  #nextAccepted: Mark
  /** The callbacks that wait for the next mark, or null if none is scheduled. */
  #waiting: (() => void)[] | null = null
  #timer: Timer

  constructor(clock: Clock, node: Pick<ServedNode, 'replica'>, periodEnded: () => void) {
    this.clock = clock
    this.#node = node
    this.#periodEnded = periodEnded
    this.#accepted = this.#nextAccepted = this.#takeMark()
    this.#period = { polled: this.#accepted }
    this.#ranAt = clock.now()
    this.#timer = clock.setTimer(tickMs, this.#tick)
  }

  get period(): Period {
    this.#checkPeriod()
    return this.#period
  }

  /** When the last long stall ended. */
  get resumedAt(): number {
    this.#checkPeriod()
    return this.#resumedAt
  }

  /** Call for each accepted connection. Returns a mark from before its arrival. */
  accept(): Mark {
    this.#accepts++
    return this.#accepted
  }

  /** Calls back once a mark from after this call is published. That takes two polls: a close is read after the data. */
  afterPoll(then: () => void = () => {}): void {
    if (this.#waiting !== null) return void this.#waiting.push(then)
    const { clock } = this
    const waiting = (this.#waiting = [then])
    clock.defer(() => {
      this.#waiting = null
      const period = this.period
      const mark = this.#takeMark()
      const publish = (): void => {
        period.polled = mark
        this.#checkBacklog(mark)
        for (const callback of waiting) callback()
      }
      clock.defer(() => clock.defer(publish))
    })
  }

  /** Calls back once new connections get a mark that includes everything that has been applied by now. */
  afterBacklog(then: () => void): void {
    const { index } = this.#takeMark()
    const check = (): void => (this.#accepted.index >= index ? then() : this.afterPoll(check))
    check()
  }

  stop(): void {
    this.#timer.cancel()
  }

  readonly #tick = (): void => {
    this.#timer = this.clock.setTimer(tickMs, this.#tick)
    this.afterPoll()
  }

  #takeMark(): Mark {
    return { at: this.clock.now(), index: this.#node.replica?.appliedIndex ?? 0, accepts: this.#accepts }
  }

  #checkPeriod(): void {
    const now = this.clock.now()
    const cutoffs = this.#node.replica?.redis?.cutoffs.count ?? 0
    const hasStalled = now - this.#ranAt >= redisLimits.stallMs
    this.#ranAt = now
    if (hasStalled) this.#resumedAt = now
    else if (cutoffs === this.#cutoffs) return
    this.#cutoffs = cutoffs
    this.#period = { polled: this.#period.polled }
    this.afterPoll(this.#periodEnded)
  }

  /** Node.js may accept only one connection in each poll, so the backlog is known to be empty only if one found none. */
  #checkBacklog(mark: Mark): void {
    if (this.#accepts - mark.accepts < 2) {
      this.#accepted = this.#nextAccepted = mark
      return
    }
    if (this.#accepts - this.#nextAccepted.accepts > acceptBacklog) {
      this.#accepted = this.#nextAccepted
      this.#nextAccepted = mark
    }
    this.afterPoll()
  }
}
