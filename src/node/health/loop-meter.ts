// Measures how long the event loop keeps input waiting, and tells two reasons apart. A *paused* process was not allowed
// to run, so another node would do better. A *busy* one has too much work, which would follow leadership to any other node.
import type { Host } from '../host/host.ts'

/** Reading the CPU time is a system call, so it is not done in every turn. */
const resolutionMs = 5
/** An active loop was at work if the process ran for this share of the time. Otherwise it was paused during a callback. */
const busyShare = 0.1

export interface LoopDelays {
  /** The longest that a pause has delayed a timer. */
  readonly pausedMs: number
  /** An upper estimate of what pauses and work usually add to other measurements. */
  readonly lagMs: number
}

export class LoopMeter {
  readonly #host: Pick<Host, 'cpuMs' | 'activeMs'>
  #last: { readonly at: number; readonly cpuMs: number; readonly activeMs: number }
  #current = { pausedMs: 0, blockedSquares: 0, elapsedMs: 0 }
  #previous = { pausedMs: 0, lagMs: 0 }

  constructor(host: Pick<Host, 'now' | 'cpuMs' | 'activeMs'>) {
    this.#host = host
    this.#last = this.#read(host.now())
  }

  /** Records that the loop runs at `now`, and that a timer was set to wake it at `dueAt`. */
  observe(now: number, dueAt: number): void {
    const last = this.#last
    const gapMs = now - last.at
    if (gapMs < resolutionMs) return
    this.#last = this.#read(now)
    const activeMs = Math.min(gapMs, this.#last.activeMs - last.activeMs)
    const busyMs = this.#last.cpuMs - last.cpuMs >= busyShare * activeMs ? activeMs : 0
    const pausedMs = Math.max(0, Math.min(gapMs, now - dueAt) - busyMs)
    // A pause may have begun before the timer was due.
    const blockedMs = Math.min(gapMs, busyMs + 2 * pausedMs)
    this.#current.pausedMs = Math.max(this.#current.pausedMs, pausedMs)
    this.#current.blockedSquares += blockedMs ** 2
    this.#current.elapsedMs += gapMs
  }

  /** Ends a sampling interval. Returns the longer delays of the last two, so that each sample sees periodic pauses. */
  sample(): LoopDelays {
    const previous = this.#previous
    const { pausedMs, blockedSquares, elapsedMs } = this.#current
    // Input meets a block in proportion to its length, and a request and its response may each wait for one.
    const lagMs = (2 * blockedSquares) / Math.max(elapsedMs, resolutionMs)
    this.#previous = { pausedMs, lagMs }
    this.#current = { pausedMs: 0, blockedSquares: 0, elapsedMs: 0 }
    return { pausedMs: Math.max(previous.pausedMs, pausedMs), lagMs: Math.max(previous.lagMs, lagMs) }
  }

  #read(at: number) {
    return { at, cpuMs: this.#host.cpuMs?.() ?? 0, activeMs: this.#host.activeMs?.() ?? 0 }
  }
}
