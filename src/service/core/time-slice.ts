// Limits the time that the calls of all transports take from one iteration of the event loop, which also runs Raft and
// accepts connections (L5). A call that does not fit waits for a later iteration. Urgent calls, which are renewals and
// probes, go first, and the others keep their order. A connection with many calls takes turns with the other connections.
//
// Only running a Redis script shows whether it is a renewal. Scripts may be slow, so they cannot all be urgent. Such
// unclassified calls have their own queue instead, which precedes the ordinary one in every other slice.
import { noLeaderAfterMs } from '../../base/timeouts.ts'
import { Fifo } from '../../lockfsm/collections/fifo.ts'
import { LatencyBuckets } from '../../node/host/latency.ts'
import type { ProblemDetails } from '../../api/problem.ts'

const sliceMs = 10
/** libuv accepts only one connection per iteration, so iterations must be short while further ones may be waiting. */
const acceptingSliceMs = 0.5
/** Ordinary calls get this part of a slice while urgent calls keep coming. Any caller can send probes, without a key. */
const ordinaryReserveMs = 2
/** A probe or a holder's renewal waits for one turn of every connection that sends a burst of renewals. */
const callsPerTurn = { urgent: 4, ordinary: 32 }

export const waitedTooLong: ProblemDetails = {
  code: 'overloaded',
  detail: `nothing was done: this node was too busy to start the call within ${noLeaderAfterMs / 1000} s`,
}

export interface EventLoop {
  now(): number
  /** Calls `run` once, after pending socket data has been read. */
  defer(run: () => void): void
  /** Calls `run` in this iteration, after the ticks and promises in which the latest call continues. */
  afterTicks(run: () => void): void
}

export const processLoop: EventLoop = {
  now: () => performance.now(),
  defer: (run) => void setImmediate(run),
  afterTicks: (run) => queueMicrotask(() => process.nextTick(run)),
}

/** Every call starts at once, as it must where computing takes no time. */
export const timelessLoop: EventLoop = { now: () => 0, defer: () => {}, afterTicks: (run) => run() }

interface Waiter {
  readonly since: number
  readonly start: (isOverdue: boolean) => void
}

export class TimeSlice {
  /** How long calls have waited for their turn, if they had to. */
  readonly waits = new LatencyBuckets()
  readonly #loop: EventLoop
  readonly #urgent = new Fifo<Waiter>()
  readonly #ordinary = new Fifo<Waiter>()
  readonly #resumed = new Fifo<Waiter>()
  readonly #unclassified = new Fifo<Waiter>()
  /** Changes after each slice in which a waiter that is not urgent has had a turn. */
  #isUnclassifiedFirst = true
  #hasServedOthers = false
  /** When the slice of this iteration began, or null if it has not. */
  #since: number | null = null
  #isAccepting = false
  #hasAccepted = false
  /** Whether an urgent waiter has had a turn in this slice, and whether one had in the previous slice. */
  #hasServedUrgent = false
  #isReserveDue = false
  /** Set while a waiter has its turn. */
  #turn: { readonly isUrgent: boolean; readonly callsMax: number; calls: number } | null = null

  constructor(loop: EventLoop) {
    this.#loop = loop
  }

  /** The monotonic clock of the event loop. */
  now(): number {
    return this.#loop.now()
  }

  /** Whether a call may start now. If it may not, its transport must call `wait`. */
  mayStart(isUrgent: boolean): boolean {
    const turn = this.#turn
    if (turn !== null && (isUrgent || !turn.isUrgent) && turn.calls < turn.callsMax)
      return turn.calls++ === 0 || this.#hasTime(isUrgent)
    return this.#urgent.length === 0 && (isUrgent || this.#others.length === 0) && this.#hasTime(isUrgent)
  }

  /** Calls `start` in a later slice, in which at least one call may start. An overdue call should be rejected. */
  wait(isUrgent: boolean, start: Waiter['start']): void {
    const queue = isUrgent ? this.#urgent : this.#ordinary
    queue.push({ since: this.#loop.now(), start })
  }

  /** Like `wait`, for a call that is not urgent but may turn out to be a renewal. */
  waitUnclassified(start: Waiter['start']): void {
    this.#unclassified.push({ since: this.#loop.now(), start })
  }

  /** Like `wait`, for an ordinary call that continues after its turn. It precedes those that have not had theirs. */
  waitToResume(start: Waiter['start']): void {
    this.#resumed.push({ since: this.#loop.now(), start })
  }

  /** Call for each accepted connection. */
  accepted(): void {
    this.#hasAccepted = true
  }

  /** The queue with the next waiter that is not urgent. It is empty only if there is none. */
  get #others(): Fifo<Waiter> {
    const ordinary = this.#resumed.length > 0 ? this.#resumed : this.#ordinary
    if (this.#unclassified.length === 0) return ordinary
    return this.#isUnclassifiedFirst || ordinary.length === 0 ? this.#unclassified : ordinary
  }

  #hasTime(isUrgent: boolean, spentMs = this.#spentMs()): boolean {
    return spentMs < (this.#isAccepting && !isUrgent ? acceptingSliceMs : sliceMs)
  }

  /** Begins the slice of this iteration if it has not begun. */
  #spentMs(): number {
    const now = this.#loop.now()
    if (this.#since === null) {
      this.#since = now
      this.#isAccepting = this.#hasAccepted
      this.#hasAccepted = false
      this.#loop.defer(this.#renew)
    }
    return now - this.#since
  }

  readonly #renew = (): void => {
    this.#since = null
    this.#isReserveDue = this.#hasServedUrgent
    this.#hasServedUrgent = false
    if (this.#hasServedOthers) this.#isUnclassifiedFirst = !this.#isUnclassifiedFirst
    this.#hasServedOthers = false
    this.#startNext()
  }

  readonly #startNext = (): void => {
    if (this.#urgent.length + this.#others.length === 0) return
    const spentMs = this.#spentMs()
    const isReserved = this.#isReserveDue && spentMs < ordinaryReserveMs && this.#hasTime(false, spentMs)
    const isUrgent = this.#urgent.length > 0 && !(isReserved && this.#others.length > 0)
    const queue = isUrgent ? this.#urgent : this.#others
    const waiter = queue.at(0)
    if (waiter === undefined || !this.#hasTime(isUrgent, spentMs)) return
    queue.remove(0)
    this.#hasServedUrgent ||= isUrgent
    this.#hasServedOthers ||= !isUrgent
    const waitedMs = this.#loop.now() - waiter.since
    this.waits.observe(waitedMs)
    this.#turn = { isUrgent, callsMax: isUrgent ? callsPerTurn.urgent : callsPerTurn.ordinary, calls: 0 }
    waiter.start(!isUrgent && waitedMs >= noLeaderAfterMs)
    this.#turn = null
    this.#loop.afterTicks(this.#startNext)
  }
}
