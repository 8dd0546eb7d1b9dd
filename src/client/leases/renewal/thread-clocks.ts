// Translates instants between the user's thread and the renewal thread on Bun and Deno, where each thread's monotonic clock
// has its own origin. The threads cannot measure the difference with a round trip, because the user's thread may be blocked
// from before the renewal thread starts. A translated instant is never later than the true one, so the error can only
// shorten a lease. It is the later of two such bounds:
//
// - The common origin is the moment at which the user's thread started the other. The renewal thread first reads its clock
//   after that moment, and at most its startup time later.
// - The time since boot is the same in both threads, and gives an instant's age. This limits the error to two steps of that
//   clock, however slow the start was.
import { systemClock, uptimeStepMs } from '../../runtime/clock.ts'
import type { Clock, Instant } from '../../runtime/clock.ts'
import type { FromRenewer, ToRenewer } from './messages.ts'

/** The clocks of one thread. */
export interface ThreadClocks extends Clock {
  wallMs(): number
  /** The resolution of the time since boot. */
  readonly uptimeStepMs: number
}

export const localClocks: ThreadClocks = { ...systemClock, wallMs: () => Date.now(), uptimeStepMs }

/** The clocks of the user's thread, just before it starts the renewal thread. */
export interface Origin extends Instant {
  readonly wallMs: number
}

export function readOrigin(clocks: ThreadClocks): Origin {
  // The wall clock is read first here and last in the other thread, so that an interruption can only lengthen the startup time.
  const wallMs = clocks.wallMs()
  return { wallMs, ...clocks.now() }
}

/** The renewal thread's side of the translation. */
export class ClockTranslator {
  readonly #clocks: ThreadClocks
  /** The bounds on how far the clock of the user's thread is ahead of this thread's. */
  readonly #aheadMinMs: number
  readonly #aheadMaxMs: number

  constructor(origin: Origin, clocks: ThreadClocks) {
    const now = clocks.now()
    this.#clocks = clocks
    this.#aheadMinMs = origin.monotonicMs - now.monotonicMs
    this.#aheadMaxMs = this.#aheadMinMs + startupMaxMs(origin, ageMaxMs({ from: origin, to: now }, clocks), clocks)
  }

  /** Translates a monotonic time of the user's thread. */
  toLocalMs(userMs: number): number {
    return userMs - this.#aheadMaxMs
  }

  incoming(message: ToRenewer): ToRenewer {
    if (message.kind !== 'hold') return message
    const { from, ms } = message.lease.valid
    const earliest = { monotonicMs: this.toLocalMs(from.monotonicMs), sinceBootMs: from.sinceBootMs }
    const valid = { from: refine(earliest, this.#clocks), ms }
    return { kind: 'hold', lease: { ...message.lease, valid } }
  }

  outgoing(message: FromRenewer): FromRenewer {
    if (message.kind !== 'renewed') return message
    const { monotonicMs, sinceBootMs } = message.sentAt
    return { ...message, sentAt: { monotonicMs: monotonicMs + this.#aheadMinMs, sinceBootMs } }
  }
}

/** Completes the translation of an outgoing message, once it has arrived in the user's thread. */
export function refineMessage(message: FromRenewer, clocks: ThreadClocks): FromRenewer {
  return message.kind === 'renewed' ? { ...message, sentAt: refine(message.sentAt, clocks) } : message
}

/** Moves an instant that is too early forward, as far as its time since boot proves to be safe. */
function refine(earliest: Instant, clocks: ThreadClocks): Instant {
  const now = clocks.now()
  const byAgeMs = now.monotonicMs - ageMaxMs({ from: earliest, to: now }, clocks)
  return { monotonicMs: Math.max(earliest.monotonicMs, byAgeMs), sinceBootMs: earliest.sinceBootMs }
}

/** An upper bound on the time between instants of different threads. Reading the clocks may take a millisecond. */
function ageMaxMs({ from, to }: { readonly from: Instant; readonly to: Instant }, clocks: ThreadClocks): number {
  if (from.sinceBootMs === null || to.sinceBootMs === null) return Infinity
  return to.sinceBootMs - from.sinceBootMs + clocks.uptimeStepMs + 1
}

/**
 * An upper bound on the thread's startup time. Where the time since boot has whole seconds, its bound would use up a short
 * TTL. The wall clock then measures the startup, unless it contradicts that bound because it was set.
 */
function startupMaxMs(origin: Origin, byUptimeMs: number, clocks: ThreadClocks): number {
  if (clocks.uptimeStepMs < 1000) return byUptimeMs
  const byWallMs = clocks.wallMs() - origin.wallMs + 1
  const minMs = Math.max(0, byUptimeMs - 2 * clocks.uptimeStepMs)
  return byWallMs > minMs && byWallMs < byUptimeMs ? byWallMs : byUptimeMs
}
