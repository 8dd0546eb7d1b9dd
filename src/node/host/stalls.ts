// Knows when the process last stalled. A node takes a reading at least four times a second, so a longer gap between two
// readings means that the process did not run. A shorter stall shows only as a late callback. Each user decides from
// which length a stall counts.
import type { Host } from './host.ts'

/** The longest time between two readings while the process runs. */
export const readingGapMaxMs = 250

interface Gap {
  readonly ms: number
  readonly endedAt: number
}

export class Stalls {
  readonly #clock: Pick<Host, 'now'>
  #ranAt = Infinity
  /** Oldest first. Each gap is longer than all later ones, because no threshold would select any other. */
  #gaps: readonly Gap[] = []

  constructor(clock: Pick<Host, 'now'>) {
    this.#clock = clock
  }

  /** Records that the process runs at `now`. */
  observe(now: number): void {
    const ms = now - this.#ranAt
    this.#ranAt = now
    if (ms > readingGapMaxMs) this.#addGap({ ms, endedAt: now })
  }

  /** When the last stall of at least `minMs` ended, or -Infinity. Use it only in a turn, which begins with a reading. */
  resumedAt(minMs: number): number {
    return this.#gaps.findLast(({ ms }) => ms >= minMs)?.endedAt ?? -Infinity
  }

  /** How long ago such a stall ended, or Infinity. It takes a reading, so it also sees a stall that has only just ended. */
  msSinceResuming(minMs: number): number {
    const now = this.#clock.now()
    this.observe(now)
    return now - this.resumedAt(minMs)
  }

  #addGap(gap: Gap): void {
    this.#gaps = [...this.#gaps.filter(({ ms }) => ms > gap.ms), gap]
  }
}

/**
 * Runs the action of a callback that was due at `dueAt`. If the callback is at least `minMs` late, the process has stalled,
 * and the messages that arrived meanwhile are still in the sockets. The action then waits for one more poll of the sockets.
 */
export function runAfterBacklog(
  host: Pick<Host, 'now' | 'defer'>,
  { dueAt, minMs }: { readonly dueAt: number; readonly minMs: number },
  action: () => void,
): void {
  if (host.now() - dueAt < minMs) action()
  else host.defer(action)
}
