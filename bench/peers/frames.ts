// A minimal socket wrapper for length-prefixed protocols. A full client library would take CPU time from the servers.
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import type { Address } from '../connection.ts'

export interface Framing {
  /** The number of bytes from which the length of a frame can be read. */
  readonly headBytes: number
  /** Length of the whole frame, including its head. */
  length(head: Buffer): number
  onFrame(frame: Buffer): void
  onBroken(error: Error): void
}

export class FramedSocket {
  readonly #socket: Socket
  readonly #framing: Framing
  #rest: Buffer = Buffer.alloc(0)

  constructor({ host, port }: Address, framing: Framing) {
    this.#framing = framing
    this.#socket = connect({ host, port, noDelay: true })
    this.#socket.on('data', (bytes: Buffer) => this.#onData(bytes))
    this.#socket.on('error', () => {})
    this.#socket.on('close', () => framing.onBroken(new Error(`${host}:${port} closed the connection`)))
  }

  /** Frames that are written in the same tick share one system call, as the requests of a `LockClient` do. */
  write(bytes: Buffer): void {
    if (this.#socket.destroyed) this.#framing.onBroken(new Error('the connection is closed'))
    else if (this.#socket.writableCorked === 0) {
      this.#socket.cork()
      process.nextTick(() => this.#socket.uncork())
    }
    this.#socket.write(bytes)
  }

  close(): void {
    this.#socket.destroy()
  }

  #onData(bytes: Buffer): void {
    const framing = this.#framing
    let rest = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes])
    while (rest.length >= framing.headBytes) {
      const end = framing.length(rest)
      if (rest.length < end) break
      framing.onFrame(rest.subarray(0, end))
      rest = rest.subarray(end)
    }
    this.#rest = rest
  }
}
