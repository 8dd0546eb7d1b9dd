// A simulated TCP connection from a client to a node, optionally through a proxy. It consists of two sockets, which
// Node.js's HTTP client and server use like real ones, and one byte stream for each direction.
import type { CallsEvents } from './rare-events.ts'
import type { Random } from '../../../support/random.ts'
import type { VirtualProcess } from './simulated-process.ts'
import { Duplex } from 'node:stream'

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

export interface StreamOptions {
  readonly delayMs: number
  /** The mean size of the chunks into which writes are split. */
  readonly pieceBytes: number
  /** The sender blocks while more than this many bytes are in flight. */
  readonly windowBytes: number
}

export interface ByteStreamDeps {
  readonly style: StreamOptions
  readonly random: Random
  readonly to: { readonly end: SimSocket; readonly party: VirtualProcess }
  /** A clock that no fault can pause. */
  readonly time: VirtualProcess
  isCut(): boolean
  /** Called with the lost bytes, and with the part of the current line that had already arrived. */
  lost(text: string, begun: string): void
}

interface Chunk {
  /** Null marks the end of the stream. */
  readonly bytes: Buffer | null
  readonly at: number
}

/**
 * One direction of a connection. Writes are split into chunks of random size, which are delivered in order after random
 * delays. When the connection breaks, the bytes in flight are lost from an arbitrary offset on.
 */
export class ByteStream {
  /** Set when the next write has already spent its delay. A handshake and the first request share one. */
  isDelaySpent = false
  readonly #deps: ByteStreamDeps
  #chunks: Chunk[] = []
  #bytes = 0
  #lastAt = 0
  /** The time of the next scheduled delivery attempt. */
  #nextDeliveryAt = Infinity
  #isOpen = false
  #isClosed = false
  #resetAt: number | null = null
  #arrivedAt = 0
  #stalledUntil = 0
  #waiting: (() => void)[] = []
  /** The part of the current line that has been delivered. */
  #partialLine = ''
  #isScheduled = false

  constructor(deps: ByteStreamDeps) {
    this.#deps = deps
  }

  /** The bytes in flight, as text. */
  get text(): string {
    return Buffer.concat(this.#chunks.flatMap(({ bytes }) => (bytes === null ? [] : [bytes]))).toString('latin1')
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Starts delivery once the connection is established. */
  open(): void {
    this.#isOpen = true
    this.scheduleDelivery()
  }

  send(chunk: Buffer, done: () => void): void {
    const { time, random, style } = this.#deps
    time.noteActivity()
    for (let from = 0; from < chunk.length;) {
      const length = 1 + Math.floor(random.exponential(style.pieceBytes))
      this.#put(chunk.subarray(from, from + length))
      from += length
    }
    this.isDelaySpent = false
    this.#waiting.push(done)
    this.#unblockSender()
    this.scheduleDelivery()
  }

  finish(): void {
    this.#put(null)
    this.scheduleDelivery()
  }

  /** The sender has closed its socket. Bytes that it already sent may still arrive. */
  abandoned({ isOrderly }: { readonly isOrderly: boolean }): void {
    this.#waiting = []
    if (isOrderly || this.#isClosed) return
    this.break(this.#deps.random.chance(0.5) ? this.bytes : 0)
  }

  /** The receiver has closed its socket. Bytes in flight are lost. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#lose(0)
    this.#unblockSender()
  }

  /** Breaks the connection. Only the next `bytesLeft` bytes are still delivered. */
  break(bytesLeft: number): void {
    if (this.#isClosed || this.#resetAt !== null) return
    this.#lose(bytesLeft)
    this.#resetAt = Math.max(this.#lastAt, this.#deps.time.now()) + 1
    this.#unblockSender()
    this.scheduleDelivery()
  }

  /** Suspends delivery for `ms`. */
  stall(ms: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, this.#deps.time.now() + ms)
  }

  /** Ends a stall. */
  heal(): void {
    this.#stalledUntil = 0
    this.#nextDeliveryAt = Infinity
    this.scheduleDelivery()
  }

  /** Schedules delivery of the chunks that are due. Call it after any change of state. */
  scheduleDelivery(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#deps.time.soon(() => {
      this.#isScheduled = false
      this.#deliver()
    })
  }

  #put(bytes: Buffer | null): void {
    if (this.#isClosed || this.#resetAt !== null) return
    const { time, random, style } = this.#deps
    const delayMs = this.isDelaySpent ? 0 : Math.floor(random.exponential(style.delayMs))
    this.#lastAt = Math.max(this.#lastAt, time.now() + delayMs)
    this.#chunks.push({ bytes, at: this.#lastAt })
    this.#bytes += bytes?.length ?? 0
  }

  #deliver(): void {
    const { to, time, isCut } = this.#deps
    if (!this.#isOpen || isCut()) return
    const now = time.now()
    if (this.#stalledUntil > now) return this.#deliverAt(this.#stalledUntil)
    while (!this.#isClosed && to.party.isRunning) {
      const [next] = this.#chunks
      if (next === undefined) return this.#reset(now)
      if (next.at > now) return this.#deliverAt(next.at)
      if (!to.end.wantsMore) return
      this.#arrive(next)
    }
  }

  #arrive({ bytes }: Chunk): void {
    const { to, time } = this.#deps
    this.#chunks.shift()
    time.noteActivity()
    if (bytes !== null) {
      this.#bytes -= bytes.length
      const text = bytes.toString('latin1')
      const end = text.lastIndexOf('\n')
      this.#partialLine = end === -1 ? this.#partialLine + text : text.slice(end + 1)
    }
    this.#arrivedAt = time.now()
    to.end.arrived(bytes)
    this.#unblockSender()
  }

  #reset(now: number): void {
    if (this.#resetAt === null) return
    const at = Math.max(this.#resetAt, this.#arrivedAt + 1)
    if (at > now) return this.#deliverAt(at)
    const { time, to } = this.#deps
    time.noteActivity()
    // Node.js finishes the work caused by one socket event before it handles the next, so the reset is deferred.
    setImmediate(() => {
      time.noteActivity()
      to.end.reset()
    })
  }

  #deliverAt(at: number): void {
    if (this.#nextDeliveryAt <= at) return
    this.#nextDeliveryAt = at
    const { time } = this.#deps
    time.setTimer(at - time.now(), () => {
      this.#nextDeliveryAt = Infinity
      this.scheduleDelivery()
    })
  }

  /** Unblocks the sender if the bytes in flight fit the window. */
  #unblockSender(): void {
    if (this.#resetAt === null && !this.#isClosed && this.bytes > this.#deps.style.windowBytes) return
    const waiting = this.#waiting.splice(0)
    if (waiting.length > 0) this.#deps.time.noteActivity()
    for (const done of waiting) process.nextTick(done)
  }

  #lose(bytesLeft: number): void {
    const sent = this.#chunks
    this.#chunks = []
    let left = bytesLeft
    const lost: Buffer[] = []
    for (const { bytes, at } of sent) {
      const kept = bytes?.subarray(0, left)
      if (kept !== undefined && kept.length > 0) this.#chunks.push({ bytes: kept, at })
      if (bytes !== null) lost.push(bytes.subarray(left))
      left -= kept?.length ?? 0
    }
    const kept = this.text
    this.#bytes = kept.length
    const text = Buffer.concat(lost).toString('latin1')
    this.#deps.lost(text, (this.#partialLine + kept).split('\n').at(-1) ?? '')
  }
}

/**
 * How a proxy treats an HTTP Upgrade request. `drops` strips the upgrade headers, as most proxies do by default.
 * `refuses` responds with an error. `keepsBack` forwards the upgrade and then withholds all of the node's output.
 */
export type ProxyBehavior = 'transparent' | 'drops' | 'refuses' | 'keepsBack'

export interface ConnectionDeps {
  readonly time: VirtualProcess
  readonly random: Random
  readonly style: StreamOptions
  readonly events: CallsEvents
  readonly client: VirtualProcess
  readonly server: VirtualProcess
  readonly proxy: ProxyBehavior
  isCut(): boolean
  broken(error: unknown): void
}

/** A small buffer, so that a stalled reader causes backpressure quickly. */
const highWaterMark = 4096

/** Joins the two sockets, applies the behavior of the proxy, and counts rare events. */
export class SimConnection {
  readonly clientSocket: ClientSocket
  readonly serverSocket: ServerSocket
  readonly client: VirtualProcess
  readonly server: VirtualProcess
  readonly #deps: ConnectionDeps
  readonly #toServer: ByteStream
  readonly #toClient: ByteStream
  /** Whether the connection has been upgraded to the multiplexed protocol. */
  #isMultiplexed = false

  constructor(deps: ConnectionDeps) {
    const { time, random, style, client, server, events } = deps
    this.#deps = deps
    this.client = client
    this.server = server
    this.clientSocket = new ClientSocket({ allowHalfOpen: false, highWaterMark }, (text) => this.#filterRequest(text))
    this.serverSocket = new ServerSocket(
      { allowHalfOpen: true, highWaterMark },
      {
        filterResponse: (text) => this.#filterResponse(text),
        afterResponse: (text) => this.#afterResponse(text),
      },
    )
    const lane = (
      name: string,
      end: SimSocket,
      party: VirtualProcess,
      lost: (text: string, begun: string) => void,
    ): ByteStream =>
      new ByteStream({ style, random: random.fork(name), to: { end, party }, time, isCut: () => deps.isCut(), lost })
    this.#toServer = lane('to server', this.serverSocket, server, (text, begun) => {
      if (this.#isMultiplexed && text !== '' && begun !== '') events.count('calls cut off in the middle of a line')
    })
    this.#toClient = lane('to client', this.clientSocket, client, (text, begun) => this.#lost(text, begun))
    this.clientSocket.join({ out: this.#toServer, in: this.#toClient })
    this.serverSocket.join({ out: this.#toClient, in: this.#toServer })
  }

  get isMultiplexed(): boolean {
    return this.#isMultiplexed
  }

  open(): void {
    this.#toServer.isDelaySpent = true
    this.clientSocket.emit('connect')
    this.#toServer.open()
    this.#toClient.open()
  }

  move(): void {
    this.#toServer.scheduleDelivery()
    this.#toClient.scheduleDelivery()
  }

  /** Ends stalls in both directions. */
  heal(): void {
    this.#toServer.heal()
    this.#toClient.heal()
  }

  /** Breaks the connection. Only a random prefix of the bytes in flight still arrives. */
  break(): void {
    const { random } = this.#deps
    this.#toServer.break(random.whole(0, this.#toServer.bytes))
    this.#toClient.break(random.whole(0, this.#toClient.bytes))
  }

  /** Stalls one direction, chosen at random. */
  stall(ms: number): void {
    const lane = this.#deps.random.chance(0.5) ? this.#toServer : this.#toClient
    lane.stall(ms)
  }

  /** Observes what the client writes, and returns it as modified by the proxy. */
  #filterRequest(text: string): string {
    const { proxy, events } = this.#deps
    if (this.#isMultiplexed) {
      if (!text.includes('{"cancel":')) return text
      const onItsWay = this.#toClient.text
      for (const [, id] of text.matchAll(/\{"cancel":(\d+)\}/g))
        events.count(onItsWay.includes(`{"id":${id},`) ? 'cancels that crossed their answer' : 'cancels')
      return text
    }
    if (!text.startsWith('GET /v1/calls ') || proxy === 'transparent' || proxy === 'keepsBack') return text
    events.count('offers that a proxy did not let through')
    if (proxy === 'drops') return text.replace(/^(?:connection|upgrade):.*\r\n/gim, '')
    return text.replace(/^GET \S+/, 'GET /no/such/page')
  }

  /** Observes what the node writes, and returns whether the proxy forwards it. */
  #filterResponse(text: string): boolean {
    const { proxy, events, broken } = this.#deps
    if (this.#isMultiplexed) {
      if (text.includes('{"closed":')) broken(new Error(`a node did not understand its client: ${text}`))
      return proxy !== 'keepsBack'
    }
    if (!text.startsWith('HTTP/1.1 101 ')) return true
    this.#isMultiplexed = true
    events.count(proxy === 'keepsBack' ? 'connections whose lines a proxy kept back' : 'multiplexed connections')
    return true
  }

  #afterResponse(text: string): void {
    const { events, random } = this.#deps
    if (isGrant(text) && random.chance(events.breaksAtGrant)) this.break()
  }

  #lost(text: string, begun: string): void {
    const { events } = this.#deps
    if (text === '') return
    if (isGrant(text) || isGrant(begun))
      events.count(this.#isMultiplexed ? 'grants lost with a connection' : 'single grants lost')
    if (!this.#isMultiplexed) return
    if (begun !== '') events.count('answers cut off in the middle of a line')
    if (text.split('\n').length > 3) events.count('answers lost together')
  }
}

function isGrant(text: string): boolean {
  return text.includes('"requestId":') && text.includes('"validForMs":') && text.includes('"token":')
}

class ClientSocket extends SimSocket {
  readonly #filterRequest: (text: string) => string

  constructor(options: ConstructorParameters<typeof SimSocket>[0], filterRequest: (text: string) => string) {
    super(options)
    this.#filterRequest = filterRequest
  }

  refused(): void {
    this.destroy(Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }))
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    super._write(Buffer.from(this.#filterRequest(chunk.toString('latin1')), 'latin1'), encoding, done)
  }
}

interface ResponseHooks {
  filterResponse(text: string): boolean
  afterResponse(text: string): void
}

class ServerSocket extends SimSocket {
  readonly #hooks: ResponseHooks

  constructor(options: ConstructorParameters<typeof SimSocket>[0], hooks: ResponseHooks) {
    super(options)
    this.#hooks = hooks
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    const text = chunk.toString('latin1')
    if (!this.#hooks.filterResponse(text)) return done()
    super._write(chunk, encoding, done)
    this.#hooks.afterResponse(text)
  }
}
