// A minimal client for unary gRPC calls (RFC 9113; gRPC over HTTP/2). Response headers are not decoded; a response
// without a message is treated as an error.
import type { Address } from '../connection.ts'
import { FramedSocket } from './frames.ts'

const frame = { data: 0, headers: 1, resetStream: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 } as const
const flag = { ack: 1, endStream: 1, endHeaders: 4 } as const
const headBytes = 9
/** The flow control window is sent only once, because no benchmark receives this much on one connection. */
const receiveWindow = 2 ** 31 - 1 - 65_535

interface Call {
  resolve(message: Buffer): void
  reject(error: Error): void
  message: Buffer | null
}

export class GrpcConnection {
  readonly #socket: FramedSocket
  readonly #authority: string
  readonly #calls = new Map<number, Call>()
  #nextStream = 1
  /** Acknowledgements to send with the next call. */
  #pendingAcks: Buffer[] = []
  #indexedPath: string | null = null

  constructor(address: Address) {
    this.#authority = `${address.host}:${address.port}`
    this.#socket = new FramedSocket(address, {
      headBytes,
      length: (head) => headBytes + head.readUIntBE(0, 3),
      onFrame: (bytes) => this.#onFrame(bytes),
      onBroken: (error) => this.#fail(error),
    })
    const window = Buffer.alloc(4)
    window.writeUInt32BE(receiveWindow)
    const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1')
    this.#socket.write(
      Buffer.concat([
        preface,
        frameOf({ type: frame.settings, flags: 0, stream: 0 }, Buffer.alloc(0)),
        frameOf({ type: frame.windowUpdate, flags: 0, stream: 0 }, window),
      ]),
    )
  }

  /** `path` names the method, `message` is its encoded argument. */
  call(path: string, message: Buffer): Promise<Buffer> {
    const stream = this.#nextStream
    this.#nextStream += 2
    const prefix = Buffer.alloc(5)
    prefix.writeUInt32BE(message.length, 1)
    const headers = frameOf({ type: frame.headers, flags: flag.endHeaders, stream }, this.#headers(path))
    const data = frameOf({ type: frame.data, flags: flag.endStream, stream }, Buffer.concat([prefix, message]))
    return new Promise((resolve, reject) => {
      this.#calls.set(stream, { resolve, reject, message: null })
      this.#socket.write(Buffer.concat([...this.#pendingAcks, headers, data]))
      this.#pendingAcks = []
    })
  }

  close(): void {
    this.#socket.close()
  }

  /**
   * Encodes the request headers. A call adds them to the server's HPACK dynamic table (RFC 7541), so further calls
   * of the same method need only six bytes.
   */
  #headers(path: string): Buffer {
    if (this.#indexedPath === path) return indexedHeaders
    this.#indexedPath = path
    const headers = [
      [':path', path],
      [':authority', this.#authority],
      ['content-type', 'application/grpc'],
      ['te', 'trailers'],
    ] as const
    const literals = headers.flatMap(([name, value]) => [Buffer.from([0x40]), text(name), text(value)])
    return Buffer.concat([methodAndScheme, ...literals])
  }

  #onFrame(bytes: Buffer): void {
    const type = bytes[3]
    const flags = bytes[4] ?? 0
    const stream = bytes.readUInt32BE(5)
    const call = this.#calls.get(stream)
    if (type === frame.data && call !== undefined) call.message = Buffer.from(bytes.subarray(headBytes + 5))
    if (type === frame.settings && (flags & flag.ack) === 0) this.#acknowledge(frame.settings, Buffer.alloc(0))
    if (type === frame.ping && (flags & flag.ack) === 0) this.#acknowledge(frame.ping, bytes.subarray(headBytes))
    if (type === frame.goAway) this.#fail(new Error('the server closed the connection'))
    const isLast = type === frame.resetStream || (type === frame.headers && (flags & flag.endStream) !== 0)
    if (!isLast || call === undefined) return
    this.#calls.delete(stream)
    if (call.message === null) call.reject(new Error(`gRPC: refused (${bytes.toString('latin1', headBytes)})`))
    else call.resolve(call.message)
  }

  #acknowledge(type: number, payload: Buffer): void {
    this.#pendingAcks.push(frameOf({ type, flags: flag.ack, stream: 0 }, payload))
  }

  #fail(error: Error): void {
    for (const call of this.#calls.values()) call.reject(error)
    this.#calls.clear()
  }
}

/** `:method: POST` and `:scheme: http`, as indexes into the HPACK static table. */
const methodAndScheme = Buffer.from([0x83, 0x86])
/** References to the last four headers in the HPACK dynamic table, where older entries have higher indexes. */
const indexedHeaders = Buffer.concat([methodAndScheme, Buffer.from([0x80 | 65, 0x80 | 64, 0x80 | 63, 0x80 | 62])])

function text(value: string): Buffer {
  return Buffer.concat([Buffer.from([value.length]), Buffer.from(value, 'latin1')])
}

function frameOf(head: { type: number; flags: number; stream: number }, payload: Buffer): Buffer {
  const bytes = Buffer.alloc(headBytes)
  bytes.writeUIntBE(payload.length, 0, 3)
  bytes.writeUInt8(head.type, 3)
  bytes.writeUInt8(head.flags, 4)
  bytes.writeUInt32BE(head.stream, 5)
  return Buffer.concat([bytes, payload])
}
