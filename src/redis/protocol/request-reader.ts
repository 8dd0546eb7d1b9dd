// Splits the bytes of a connection into commands. Libraries send a command as an array of bulk strings. People and
// health checks send an inline command, which is a line of words. The work is linear in the input, however it is
// fragmented, and a length is checked before the bytes that it announces are buffered.
import { redisLimits } from './limits.ts'
import { ErrorReply, quote } from './reply.ts'

/** The name of a command, followed by its arguments. */
export type Words = readonly [name: string, ...args: string[]]

const lengthLineBytesMax = 16
/** Empty commands are skipped. A packet full of them would take longer than any one command may. */
const emptyCommandsMax = 64

export class RequestReader {
  #buffer = ''
  #position = 0
  /** The command being read: its words so far, how many are missing, and their total size. */
  #words: string[] = []
  #missing = 0
  #bytes = 0
  /** The length of the next word, or null if its header has not been read. */
  #length: number | null = null

  push(chunk: string): void {
    // Slicing copies a string that was built by concatenation, so it is done only after something was consumed.
    this.#buffer = (this.#position === 0 ? this.#buffer : this.#buffer.slice(this.#position)) + chunk
    this.#position = 0
  }

  /** Whether any input has not been returned as a command yet. */
  get hasInput(): boolean {
    return this.#missing > 0 || this.#position < this.#buffer.length
  }

  /** Returns the next command, or null if it is incomplete. Throws an ErrorReply, after which the reader is unusable. */
  next(): Words | null {
    for (let skipped = 0; this.#missing === 0; skipped++) {
      if (skipped > emptyCommandsMax) throw protocolError('too many empty commands')
      if (this.#position === this.#buffer.length) return null
      if (this.#buffer[this.#position] === '*') {
        const count = this.#readLength('*')
        if (count === null) return null
        if (count > redisLimits.requestWords) throw protocolError(`more than ${redisLimits.requestWords} arguments`)
        this.#words = []
        this.#missing = count
        this.#bytes = 0
      } else {
        const words = this.#readInline()
        if (words === null || isCommand(words)) return words
      }
    }
    for (; this.#missing > 0; this.#missing--) if (!this.#readWord()) return null
    return isCommand(this.#words) ? this.#words : null
  }

  #readWord(): boolean {
    const length = (this.#length ??= this.#readLength('$'))
    if (length === null) return false
    if (this.#bytes + length > redisLimits.requestBytes)
      throw protocolError(`the command is larger than ${redisLimits.requestBytes} bytes`)
    const end = this.#position + length
    if (this.#buffer.length < end + 2) return false
    if (!this.#buffer.startsWith('\r\n', end)) throw protocolError('an argument is longer than its announced length')
    this.#words.push(this.#buffer.slice(this.#position, end))
    this.#position = end + 2
    this.#bytes += length
    this.#length = null
    return true
  }

  #readLength(marker: '*' | '$'): number | null {
    const line = this.#readLine(lengthLineBytesMax)
    if (line === null) return null
    if (!line.startsWith(marker) || !/^.\d+\r$/.test(line))
      throw protocolError(`expected '${marker}' and a length, got ${quote(line.trimEnd())}`)
    return Number(line.slice(1))
  }

  #readInline(): string[] | null {
    if (this.#buffer[this.#position] === '\x16') throw protocolError('this port does not use TLS')
    const line = this.#readLine(redisLimits.inlineBytes)
    if (line === null) return null
    // A web page can make a browser send an HTTP request whose body consists of commands.
    if (/ HTTP\/\d\.\d\r?$/.test(line)) throw protocolError('this port speaks the Redis protocol, not HTTP')
    if (/["']/.test(line)) throw protocolError('inline commands cannot contain quotes')
    return line.split(/[ \t\r]+/).filter((word) => word !== '')
  }

  /** Returns the next line without its line feed. */
  #readLine(bytesMax: number): string | null {
    const end = this.#buffer.indexOf('\n', this.#position)
    if ((end === -1 ? this.#buffer.length : end) - this.#position > bytesMax) throw protocolError('a line is too long')
    if (end === -1) return null
    const line = this.#buffer.slice(this.#position, end)
    this.#position = end + 1
    return line
  }
}

export function isCommand(words: readonly string[]): words is Words {
  return words.length > 0
}

function protocolError(cause: string): ErrorReply {
  return new ErrorReply(`ERR Protocol error: ${cause}`)
}
