// Splits a byte stream into lines of UTF-8 text. Used by both ends of a multiplexed connection.
import { isUtf8 } from 'node:buffer'

const newLine = 0x0a

export class LineError extends Error {
  override readonly name = 'LineError'
}

export class LineReader {
  readonly #bytesMax: number
  /** Chunks of the current line, whose newline has not arrived yet. */
  #partial: Uint8Array[] = []
  #partialBytes = 0

  /** Lines longer than `bytesMax` cause a LineError. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Whether a line has begun, but its newline has not arrived. */
  get isMidLine(): boolean {
    return this.#partialBytes > 0
  }

  /** Returns the lines that `chunk` completes. After it throws a LineError, the reader must not be used again. */
  take(chunk: Uint8Array): readonly string[] {
    const end = chunk.lastIndexOf(newLine)
    const tail = chunk.subarray(end + 1)
    if (end === -1) {
      this.#buffer(tail)
      return []
    }
    const complete = chunk.subarray(0, end)
    const whole = this.#partialBytes === 0 ? complete : Buffer.concat([...this.#partial, complete])
    this.#partial = []
    this.#partialBytes = 0
    this.#buffer(tail)
    // Decoding would replace invalid UTF-8 sequences, so two different inputs could become the same string.
    if (!isUtf8(whole)) throw new LineError('not valid UTF-8')
    const lines = textOf(whole).split('\n')
    // Measure individual lines only if together they exceed the limit.
    if (whole.length > this.#bytesMax && lines.some((line) => Buffer.byteLength(line) > this.#bytesMax)) this.#tooLong()
    return lines
  }

  #buffer(tail: Uint8Array): void {
    if (tail.length === 0) return
    this.#partial.push(tail)
    this.#partialBytes += tail.length
    if (this.#partialBytes > this.#bytesMax) this.#tooLong()
  }

  #tooLong(): never {
    throw new LineError(`a line of more than ${this.#bytesMax} bytes`)
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()
}
