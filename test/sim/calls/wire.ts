import type { Random } from '../engine/random.ts'
import type { CallsEvents } from './events.ts'
import { ByteStream } from './lane.ts'
import type { StreamOptions } from './lane.ts'
import type { VirtualProcess } from './party.ts'
import { SimSocket } from './wire-end.ts'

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
    const lane = (name: string, end: SimSocket, party: VirtualProcess, lost: (text: string, begun: string) => void): ByteStream =>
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
