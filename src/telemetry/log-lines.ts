// Formats the lines of the log, and rate-limits repeated messages.
import { printableJson } from '../base/printable-json.ts'
import type { LogFormat } from '../server/flags.ts'

/** A line as pino produces it. */
export interface LogLine {
  readonly level: number
  /** Milliseconds since 1970. */
  readonly time: number
  readonly node: string
  readonly msg: string
  readonly [detail: string]: unknown
}

const levelNames: Readonly<Record<number, string>> = { 20: 'debug', 30: 'info', 40: 'warn', 50: 'error' }

function levelName({ level }: LogLine): string {
  return levelNames[level] ?? String(level)
}

export function formatLine(line: LogLine, format: LogFormat): string {
  if (format === 'json') return printableJson(line)
  const readable = { ...line, level: levelName(line), time: new Date(line.time).toISOString() }
  if (format === 'json-words') return printableJson(readable)
  const { level, time, node, msg, ...details } = readable
  const more = Object.keys(details).length === 0 ? '' : ` ${JSON.stringify(details)}`
  return escaped(`${time} ${level.padEnd(5)} ${node} ${msg}${more}`)
}

/** Escapes control characters, so that text from a client cannot inject a log line or a terminal sequence. */
function escaped(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, (character) => {
    const code = character.charCodeAt(0).toString(16)
    return code.length > 2 ? `\\u{${code}}` : `\\x${code.padStart(2, '0')}`
  })
}

const quietMinMs = 5000
const quietMaxMs = 60_000
/** Messages can contain text from unknown callers. Beyond this many, further ones are grouped by level. */
const messagesMax = 1000

export interface RepeatLimiterDeps {
  write(line: LogLine): void
  after(delayMs: number, run: () => void): void
}

/**
 * Writes the first line with a message at once. Further lines with that message are counted, and the last of them is
 * written after a quiet period, together with the count. The period doubles while the message keeps recurring.
 */
export class RepeatLimiter {
  readonly #deps: RepeatLimiterDeps
  /** For each recently written message, the last suppressed line, or null if there is none. */
  readonly #held = new Map<string, (LogLine & { readonly repeated: number }) | null>()

  constructor(deps: RepeatLimiterDeps) {
    this.#deps = deps
  }

  /** Called by pino with one line. */
  write(json: string): void {
    const line = JSON.parse(json) as LogLine
    // Debug lines are never suppressed. Nor are internal errors, whose `instance` the client is told to search for.
    if (levelName(line) === 'debug' || 'instance' in line) return this.#deps.write(line)
    const key = this.#held.has(line.msg) || this.#held.size < messagesMax ? line.msg : levelName(line)
    const held = this.#held.get(key)
    if (held === undefined) this.#pass(key, line, quietMinMs)
    else this.#held.set(key, { ...line, repeated: (held?.repeated ?? 0) + 1 })
  }

  #pass(key: string, line: LogLine, quietMs: number): void {
    this.#deps.write(line)
    this.#held.set(key, null)
    this.#deps.after(quietMs, () => {
      const held = this.#held.get(key) ?? null
      if (held === null) this.#held.delete(key)
      else this.#pass(key, held, Math.min(quietMaxMs, 2 * quietMs))
    })
  }
}
