// A line of the log as pino makes it, and the formats in which it is written.
import type { LogFormat } from '../server/flags.ts'

export interface LogLine {
  readonly level: number
  /** Milliseconds since 1970. */
  readonly time: number
  readonly node: string
  readonly msg: string
  readonly [detail: string]: unknown
}

const levelNames: Readonly<Record<number, string>> = { 20: 'debug', 30: 'info', 40: 'warn', 50: 'error' }

export function levelName({ level }: LogLine): string {
  return levelNames[level] ?? String(level)
}

export function formatted(line: LogLine, format: LogFormat): string {
  if (format === 'json') return JSON.stringify(line)
  const inWords = { ...line, level: levelName(line), time: new Date(line.time).toISOString() }
  if (format === 'json-words') return JSON.stringify(inWords)
  const { level, time, node, msg, ...details } = inWords
  const more = Object.keys(details).length === 0 ? '' : ` ${JSON.stringify(details)}`
  return escaped(`${time} ${level.padEnd(5)} ${node} ${msg}${more}`)
}

/** Texts of clients and strangers must neither forge a line nor steer a terminal. */
function escaped(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, (character) => {
    const code = character.charCodeAt(0).toString(16)
    return code.length > 2 ? `\\u{${code}}` : `\\x${code.padStart(2, '0')}`
  })
}
