// The body of an answer that goes on. It is read only on request, so a slow reader holds up its node and not our memory.
import type { IncomingMessage } from 'node:http'

export interface ByteSource {
  /** Resolves to null at the end. */
  read(): Promise<Uint8Array | null>
  close(): void
}

export class ByteStream implements ByteSource {
  readonly #source: ByteSource
  #endRead: (nothing: null) => void = () => {}
  #isClosed = false

  constructor(source: ByteSource) {
    this.#source = source
  }

  /** Null unless the answer is a stream of events, or a file. */
  static of(answer: IncomingMessage): ByteStream | null {
    if (
      answer.statusCode !== 200 ||
      !/^(?:text\/event|application\/octet)-stream\b/i.test(answer.headers['content-type'] ?? '')
    )
      return null
    const chunks: AsyncIterator<Uint8Array, undefined> = answer[Symbol.asyncIterator]()
    return new ByteStream({ read: async () => (await chunks.next()).value ?? null, close: () => void answer.destroy() })
  }

  /** Resolves to null when the stream has ended, is broken, or was closed. One read at a time. */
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
