// A fault-injecting TCP proxy. It can block, delay or throttle each direction separately, and reset connections or
// leave them half open. Blocked bytes are delivered after healing, as TCP retransmission would do.
import { connect, createServer } from 'node:net'
import type { Server, Socket } from 'node:net'

/** How the proxy treats the bytes of one direction. */
export type ProxyMode =
  | { readonly kind: 'pass' }
  | { readonly kind: 'cut' }
  | { readonly kind: 'delay'; readonly ms: number }
  | { readonly kind: 'drip'; readonly bytesPerSecond: number }

export const pass: ProxyMode = { kind: 'pass' }

export interface Address {
  readonly host: string
  readonly port: number
}

const loopback = '127.0.0.1'
/** Above this many buffered bytes the proxy stops reading, so the sender gets backpressure. */
const waitingBytesMax = 1024 * 1024
const dripEveryMs = 50

export class FaultProxy implements AsyncDisposable {
  readonly #target: Address
  readonly #server: Server
  readonly #connections = new Set<Connection>()
  /** The mode of the direction from the connecting side to the target. */
  #forth: ProxyMode = pass
  #back: ProxyMode = pass
  #address: Address = { host: loopback, port: 0 }

  private constructor(target: Address) {
    this.#target = target
    // Allow half-open connections, so that each direction ends separately.
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => this.#forward(near))
  }

  /** By default, the proxy listens on a free loopback port. */
  static async to(target: Address, own: Address = { host: loopback, port: 0 }): Promise<FaultProxy> {
    const proxy = new FaultProxy(target)
    await new Promise<void>((resolve) => proxy.#server.listen(own, resolve))
    const address = proxy.#server.address()
    if (address === null || typeof address === 'string') throw new Error('a TCP server has a port')
    proxy.#address = { host: own.host, port: address.port }
    return proxy
  }

  get address(): Address {
    return this.#address
  }

  get url(): string {
    return `http://${this.#address.host}:${this.#address.port}`
  }

  set forth(mode: ProxyMode) {
    this.#forth = mode
    for (const { forth } of this.#connections) forth.mode = mode
  }

  set back(mode: ProxyMode) {
    this.#back = mode
    for (const { back } of this.#connections) back.mode = mode
  }

  /** Resets all connections at both ends. */
  reset(): void {
    for (const { near, far } of this.#connections) {
      near.resetAndDestroy()
      far.resetAndDestroy()
    }
  }

  /** Closes all connections at both ends, as the exit of a process does. */
  closeConnections(): void {
    for (const { near, far } of this.#connections) {
      near.destroy()
      far.destroy()
    }
  }

  /** Closes only the target's side. The connecting side sees a connection that accepts data and never responds. */
  leaveHalfOpen(): void {
    for (const connection of this.#connections) {
      connection.forth.lose()
      connection.back.lose()
      connection.far.destroy()
    }
  }

  /** Closes the proxy permanently. Data in transit is lost, and new connections are refused. */
  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve))
    this.closeConnections()
    await closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #forward(near: Socket): void {
    const far = connect({ ...this.#target, allowHalfOpen: true, noDelay: true })
    const connection: Connection = {
      near,
      far,
      forth: new Direction({ from: near, to: far }, this.#forth),
      back: new Direction({ from: far, to: near }, this.#back),
    }
    this.#connections.add(connection)
    const forget = (): void => {
      if (near.destroyed && far.destroyed) this.#connections.delete(connection)
    }
    near.once('close', forget)
    far.once('close', forget)
  }
}

interface Connection {
  readonly near: Socket
  readonly far: Socket
  readonly forth: Direction
  readonly back: Direction
}

interface Chunk {
  readonly bytes: Buffer
  readonly arrivedAt: number
}

/** Forwards the bytes and the end of one direction of a connection. */
class Direction {
  readonly #from: Socket
  readonly #to: Socket
  #mode: ProxyMode
  #waiting: Chunk[] = []
  #waitingBytes = 0
  #hasEnded = false
  #isLost = false
  #timer: NodeJS.Timeout | null = null

  constructor({ from, to }: { from: Socket; to: Socket }, mode: ProxyMode) {
    this.#from = from
    this.#to = to
    this.#mode = mode
    from.on('data', (bytes: Buffer) => this.#take(bytes))
    // Treat a reset like an end of stream: the other side sees it after the buffered data.
    const end = (): void => {
      this.#hasEnded = true
      this.#flow()
    }
    from.on('error', () => {})
    from.once('end', end)
    from.once('close', end)
    to.on('drain', () => this.#flow())
  }

  set mode(mode: ProxyMode) {
    this.#mode = mode
    this.#flow()
  }

  /** Silently discards all further data in this direction. */
  lose(): void {
    this.#isLost = true
    this.#from.resume()
  }

  #take(bytes: Buffer): void {
    if (this.#isLost) return
    this.#waiting.push({ bytes, arrivedAt: performance.now() })
    this.#waitingBytes += bytes.length
    if (this.#waitingBytes > waitingBytesMax) this.#from.pause()
    this.#flow()
  }

  /** Forwards the data that is due, and schedules itself for the rest. */
  #flow(): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    if (this.#isLost || this.#mode.kind === 'cut') return
    // The receiver has closed, so close the sender's socket too, as a TCP reset would.
    if (this.#to.destroyed) return void this.#from.destroy()
    const againMs = this.#send(this.#mode)
    if (againMs !== null) this.#timer = setTimeout(() => this.#flow(), againMs)
    if (this.#waitingBytes <= waitingBytesMax) this.#from.resume()
    if (this.#hasEnded && this.#waiting.length === 0) this.#to.end()
  }

  /** Sends the data that is due. Returns the delay until the next send, or null to wait for more data. */
  #send(mode: Exclude<ProxyMode, { kind: 'cut' }>): number | null {
    if (mode.kind === 'drip') {
      this.#write(Math.ceil((mode.bytesPerSecond * dripEveryMs) / 1000))
      return this.#waiting.length === 0 ? null : dripEveryMs
    }
    const lateMs = mode.kind === 'delay' ? mode.ms : 0
    for (let first = this.#waiting[0]; first !== undefined; first = this.#waiting[0]) {
      // Stop while the receiver is not reading; `drain` resumes the flow.
      if (this.#to.writableLength > waitingBytesMax) return null
      const leftMs = first.arrivedAt + lateMs - performance.now()
      if (leftMs > 0) return leftMs
      this.#write(first.bytes.length)
    }
    return null
  }

  /** Writes at most the first `count` bytes of a chunk. */
  #write(count: number): void {
    const first = this.#waiting.shift()
    if (first === undefined) return
    const bytes = first.bytes.subarray(0, count)
    if (bytes.length < first.bytes.length) this.#waiting.unshift({ ...first, bytes: first.bytes.subarray(count) })
    this.#waitingBytes -= bytes.length
    this.#to.write(bytes)
  }
}
