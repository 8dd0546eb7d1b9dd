// Watches how much is free of a disk or of memory, and says when that is less than a reserve. It is checked once a
// second, not for every call.
import type { Host, Timer } from './host.ts'

/** Something that fills up: the file system that holds the data folder, or memory. */
export interface Volume {
  /** Calls `done` once, later, with the number of bytes that this process may still use. */
  freeBytes(done: (error: Error | null, bytes: number) => void): void
}

const pollMs = 1000
/** Work is accepted again only when this much more is free, so that a table that comes and goes does not cause flapping. */
const marginShare = 1 / 4

export interface ReserveParts {
  readonly host: Host
  /** For the log. */
  readonly name: 'disk space' | 'memory'
  readonly volume: Volume
  /** It is low below this; with 0 it never is. */
  readonly lowBytes: number
}

export class Reserve {
  readonly #name: string
  readonly #host: Host
  readonly #volume: Volume
  readonly #lowBytes: number
  #timer: Timer | null = null
  #isStopped = false
  #isUnreadable = false
  /** As of the last check; null while it is unknown. */
  freeBytes: number | null = null
  isLow = false

  constructor(parts: ReserveParts) {
    this.#name = parts.name
    this.#host = parts.host
    this.#volume = parts.volume
    this.#lowBytes = parts.lowBytes
  }

  /** Checks now, and then regularly. */
  start(): void {
    this.#volume.freeBytes((error, bytes) => {
      if (this.#isStopped) return
      if (error === null) this.#observe(bytes)
      else this.#cannotAsk(error)
      this.#timer = this.#host.setTimer(pollMs, () => this.start())
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #observe(freeBytes: number): void {
    this.freeBytes = freeBytes
    this.#isUnreadable = false
    const lowBytes = this.#lowBytes
    const isLow = freeBytes < (this.isLow ? lowBytes * (1 + marginShare) : lowBytes)
    if (isLow === this.isLow) return
    this.isLow = isLow
    const details = { freeBytes, lowBytes }
    if (isLow)
      this.#host.report({
        level: 'warn',
        message: `${this.#name} is low: acquires and new sessions are refused`,
        details,
      })
    else
      this.#host.report({
        level: 'info',
        message: `there is enough ${this.#name} again: acquires and new sessions are accepted`,
        details,
      })
  }

  /** The last known value stays valid: an error is no reason to begin refusing, nor to stop. */
  #cannotAsk(error: Error): void {
    if (!this.#isUnreadable)
      this.#host.report({ level: 'warn', message: `cannot read the free ${this.#name}: ${error.message}` })
    this.#isUnreadable = true
  }
}
