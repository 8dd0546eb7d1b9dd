// The input of a connection that has been read from the socket but not parsed yet. Each chunk keeps its own arrival, so
// that a command is charged only for its own wait, however long the connection has been busy.
import { RequestReader } from './protocol/request-reader.ts'
import type { Words } from './protocol/request-reader.ts'
import type { Arrival } from './write-window.ts'

const bytesMax = 64 * 1024
/** Counted for each chunk, so that tiny chunks cannot take much more memory than large ones. */
const chunkOverheadBytes = 32

export interface ReceivedCommand {
  readonly words: Words
  /** The arrival of its first byte. */
  readonly arrival: Arrival
}

export class InputQueue {
  readonly #reader = new RequestReader()
  readonly #chunks: { readonly text: string; readonly arrival: Arrival }[] = []
  #bytes = 0
  /** The arrivals of the first and the last byte in the reader. */
  #arrivals: { first: Arrival; readonly last: Arrival } | null = null

  get isEmpty(): boolean {
    return this.#chunks.length === 0 && !this.#reader.hasInput
  }

  get isFull(): boolean {
    return this.#bytes >= bytesMax
  }

  push(text: string, arrival: Arrival): void {
    this.#chunks.push({ text, arrival })
    this.#bytes += text.length + chunkOverheadBytes
  }

  /** Returns the next command, or null if it is incomplete. Throws an ErrorReply, after which the queue is unusable. */
  next(): ReceivedCommand | null {
    for (;;) {
      const words = this.#reader.next()
      const arrivals = this.#arrivals
      if (words !== null && arrivals !== null) {
        const arrival = arrivals.first
        arrivals.first = arrivals.last
        return { words, arrival }
      }
      const chunk = this.#chunks.shift()
      if (chunk === undefined) return null
      const first = this.#reader.hasInput && arrivals !== null ? arrivals.first : chunk.arrival
      this.#arrivals = { first, last: chunk.arrival }
      this.#bytes -= chunk.text.length + chunkOverheadBytes
      this.#reader.push(chunk.text)
    }
  }
}
