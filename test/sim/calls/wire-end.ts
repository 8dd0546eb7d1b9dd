// A simulated TCP connection from a client to a node, optionally through a proxy. It consists of two sockets, which
// Node.js's HTTP client and server use like real ones, and one byte stream for each direction.
import { Duplex } from 'node:stream'
import type { ByteStream } from './lane.ts'

export class SimSocket extends Duplex {
  /** Part of the `net.Socket` interface. */
  readonly timeout = 0
  /** The stream to the peer socket. */
  #out: ByteStream | null = null
  #in: ByteStream | null = null
  #wantsMore = false

  constructor(options: { readonly allowHalfOpen: boolean; readonly highWaterMark: number }) {
    super(options)
  }

  join(lanes: { readonly out: ByteStream; readonly in: ByteStream }): void {
    this.#out = lanes.out
    this.#in = lanes.in
  }

  /** Whether the reader accepts more data. Otherwise the bytes stay in flight (backpressure). */
  get wantsMore(): boolean {
    return this.#wantsMore && !this.destroyed
  }

  arrived(bytes: Buffer | null): void {
    this.#wantsMore = this.push(bytes)
  }

  reset(): void {
    const error = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' })
    this.destroy(this.listenerCount('error') > 0 ? error : undefined)
  }

  override _read(): void {
    this.#wantsMore = true
    this.#in?.scheduleDelivery()
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    if (this.#out === null) done()
    else this.#out.send(chunk, done)
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#out?.finish()
    done()
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#out?.abandoned({ isOrderly: this.writableFinished })
    this.#in?.close()
    done(error)
  }

  /** Mirrors `net.Socket.destroySoon`, which Node.js calls to close a finished connection. */
  destroySoon(): void {
    if (this.writable) this.end()
    if (this.writableFinished) this.destroy()
    else this.once('finish', () => this.destroy())
  }

  setKeepAlive(): this {
    return this
  }

  setNoDelay(): this {
    return this
  }

  setTimeout(): this {
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }
}
