import { Duplex } from 'node:stream'

/**
 * One end of an in-memory duplex connection, which Node.js can use for HTTP like a socket. Transfers take no virtual
 * time. Each one calls `noteActivity`, because it may resolve promises.
 */
export class PipeEnd extends Duplex {
  readonly #noteActivity: () => void
  #other: PipeEnd | null = null

  private constructor(noteActivity: () => void) {
    super()
    this.#noteActivity = noteActivity
  }

  static pair(noteActivity: () => void): readonly [PipeEnd, PipeEnd] {
    const ends = [new PipeEnd(noteActivity), new PipeEnd(noteActivity)] as const
    ends[0].#other = ends[1]
    ends[1].#other = ends[0]
    return ends
  }

  override _read(): void {
    // The other end pushes without backpressure, because requests and responses are small and are always read.
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.#noteActivity()
    this.#other?.push(chunk)
    process.nextTick(done)
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#noteActivity()
    this.#other?.push(null)
    process.nextTick(done)
  }

  /** The other end sees ECONNRESET, unless this end had already finished writing. */
  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#noteActivity()
    const other = this.#other
    if (other !== null && !this.writableFinished) {
      const reset = Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' })
      process.nextTick(() => other.destroy(other.listenerCount('error') > 0 ? reset : undefined))
    }
    done(error)
  }
}
