// Keeps the log from filling up with one message. The first line is written at once. Those that follow with the same
// message are counted, and the last of them is written after a while, with its own time and their number. The while
// doubles as long as they keep coming.
import { levelName } from './log-formats.ts'
import type { LogLine } from './log-formats.ts'

const quietMinMs = 5000
const quietMaxMs = 60_000
/** Messages may contain what strangers have sent. Beyond this many, all others of a level count as one. */
const messagesMax = 1000

export interface RepeatsParts {
  write(line: LogLine): void
  after(delayMs: number, run: () => void): void
}

export class Repeats {
  readonly #parts: RepeatsParts
  /** Messages that were written lately, with what has come since; null if nothing has. */
  readonly #held = new Map<string, (LogLine & { readonly repeated: number }) | null>()

  constructor(parts: RepeatsParts) {
    this.#parts = parts
  }

  /** Called by pino with one line. */
  write(json: string): void {
    const line = JSON.parse(json) as LogLine
    // Who asks for `debug` wants every line, and a client that has met a bug is told to look for its `instance`.
    if (levelName(line) === 'debug' || 'instance' in line) return this.#parts.write(line)
    const key = this.#held.has(line.msg) || this.#held.size < messagesMax ? line.msg : levelName(line)
    const held = this.#held.get(key)
    if (held === undefined) this.#pass(key, line, quietMinMs)
    else this.#held.set(key, { ...line, repeated: (held?.repeated ?? 0) + 1 })
  }

  #pass(key: string, line: LogLine, quietMs: number): void {
    this.#parts.write(line)
    this.#held.set(key, null)
    this.#parts.after(quietMs, () => {
      const held = this.#held.get(key) ?? null
      if (held === null) this.#held.delete(key)
      else this.#pass(key, held, Math.min(quietMaxMs, 2 * quietMs))
    })
  }
}
