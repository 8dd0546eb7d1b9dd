// The body of a streamed response: an event stream or a file download.
import type { IncomingMessage } from 'node:http'

export interface ByteSource {
  /** Resolves to the next chunk, or to null at the end of the stream. */
  read(): Promise<Uint8Array | null>
  close(): void
}

/** A streamed response body. It is read on demand, so a slow reader causes backpressure instead of using memory. */
export class ByteStream implements ByteSource {
  readonly #source: ByteSource
  #endRead: (nothing: null) => void = () => {}
  #isClosed = false

  constructor(source: ByteSource) {
    this.#source = source
  }

  /** Wraps the body of an event stream or a file download. Returns null for any other response. */
  static of(response: IncomingMessage): ByteStream | null {
    if (
      response.statusCode !== 200 ||
      !/^(?:text\/event|application\/octet)-stream\b/i.test(response.headers['content-type'] ?? '')
    )
      return null
    const chunks: AsyncIterator<Uint8Array, undefined> = response[Symbol.asyncIterator]()
    return new ByteStream({
      read: async () => (await chunks.next()).value ?? null,
      close: () => void response.destroy(),
    })
  }

  /**
   * Resolves to the next chunk, or to null once the stream has ended, failed or been closed. Reads must not overlap.
   */
  read(): Promise<Uint8Array | null> {
    if (this.#isClosed) return Promise.resolve(null)
    return new Promise((resolve) => {
      this.#endRead = resolve
      this.#source.read().then(resolve, () => resolve(null))
    })
  }

  close(): void {
    this.#isClosed = true
    this.#endRead(null)
    this.#source.close()
  }
}

export function isByteStream(body: unknown): body is ByteStream {
  return body instanceof ByteStream
}
