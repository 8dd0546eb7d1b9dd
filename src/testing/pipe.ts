// A connection without a network: whatever is written into one end is read at the other. Node.js speaks HTTP over it as
// over a socket. It takes no time, so requests are answered while virtual time stands still. Every movement calls
// `stir`, because promises may resolve because of it.
import { Duplex } from 'node:stream'

export class PipeEnd extends Duplex {
  readonly #stir: () => void
  #other: PipeEnd | null = null

  private constructor(stir: () => void) {
    super()
    this.#stir = stir
  }

  static pair(stir: () => void): readonly [PipeEnd, PipeEnd] {
    const ends = [new PipeEnd(stir), new PipeEnd(stir)] as const
    ends[0].#other = ends[1]
    ends[1].#other = ends[0]
    return ends
  }

  override _read(): void {
    // The other end pushes without backpressure: requests and answers are small, and somebody always reads them.
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.#stir()
    this.#other?.push(chunk)
    process.nextTick(done)
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#stir()
    this.#other?.push(null)
    process.nextTick(done)
  }

  /** The other end sees a reset, unless this end had finished in an orderly way. */
  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#stir()
    const other = this.#other
    if (other !== null && !this.writableFinished) {
      const reset = Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' })
      process.nextTick(() => other.destroy(other.listenerCount('error') > 0 ? reset : undefined))
    }
    done(error)
  }
}
