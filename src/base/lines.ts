// Splits a stream of bytes into lines of text. Both ends of a connection for many calls read with it.
import { isUtf8 } from 'node:buffer'

const newLine = 0x0a

export class LineError extends Error {
  override readonly name = 'LineError'
}

export class LineReader {
  readonly #bytesMax: number
  /** The beginning of a line whose end has not come. */
  #rest: Uint8Array[] = []
  #restBytes = 0

  /** Longer lines are refused. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Returns the lines that have become complete. Throws LineError; nothing can be read after that. */
  take(chunk: Uint8Array): readonly string[] {
    const end = chunk.lastIndexOf(newLine)
    const begun = chunk.subarray(end + 1)
    if (end === -1) {
      this.#keep(begun)
      return []
    }
    const complete = chunk.subarray(0, end)
    const whole = this.#restBytes === 0 ? complete : Buffer.concat([...this.#rest, complete])
    this.#rest = []
    this.#restBytes = 0
    this.#keep(begun)
    // Decoding would replace invalid UTF-8, and could make two different texts equal.
    if (!isUtf8(whole)) throw new LineError('not valid UTF-8')
    const lines = textOf(whole).split('\n')
    // A text has at most as many characters as bytes, and a third of them at least.
    if (whole.length > this.#bytesMax && lines.some((line) => Buffer.byteLength(line) > this.#bytesMax)) this.#tooLong()
    return lines
  }

  #keep(begun: Uint8Array): void {
    if (begun.length === 0) return
    this.#rest.push(begun)
    this.#restBytes += begun.length
    if (this.#restBytes > this.#bytesMax) this.#tooLong()
  }

  #tooLong(): never {
    throw new LineError(`a line of more than ${this.#bytesMax} bytes`)
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()
}
