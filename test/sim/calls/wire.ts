import type { Random } from '../engine/random.ts'
import type { CallsEvents } from './events.ts'
import { Lane } from './lane.ts'
import type { LaneStyle } from './lane.ts'
import type { Party } from './party.ts'
import { WireEnd } from './wire-end.ts'

/**
 * How a proxy treats an HTTP Upgrade request. `drops` strips the upgrade headers, as most proxies do by default.
 * `refuses` responds with an error. `keepsBack` forwards the upgrade and then withholds all of the node's output.
 */
export type ProxyManner = 'transparent' | 'drops' | 'refuses' | 'keepsBack'

export interface WireParts {
  readonly time: Party
  readonly random: Random
  readonly style: LaneStyle
  readonly events: CallsEvents
  readonly client: Party
  readonly server: Party
  readonly manner: ProxyManner
  isCut(): boolean
  broken(error: unknown): void
}

/** A small buffer, so that a stalled reader causes backpressure quickly. */
const highWaterMark = 4096

/** Joins the two sockets, applies the behavior of the proxy, and counts rare events. */
export class Wire {
  readonly near: NearEnd
  readonly far: FarEnd
  readonly client: Party
  readonly server: Party
  readonly #parts: WireParts
  readonly #toServer: Lane
  readonly #toClient: Lane
  /** Whether the connection has been upgraded to the multiplexed protocol. */
  #isShared = false

  constructor(parts: WireParts) {
    const { time, random, style, client, server, events } = parts
    this.#parts = parts
    this.client = client
    this.server = server
    this.near = new NearEnd({ allowHalfOpen: false, highWaterMark }, (text) => this.#asks(text))
    this.far = new FarEnd(
      { allowHalfOpen: true, highWaterMark },
      {
        answers: (text) => this.#answers(text),
        answered: (text) => this.#answered(text),
      },
    )
    const lane = (name: string, end: WireEnd, party: Party, lost: (text: string, begun: string) => void): Lane =>
      new Lane({ style, random: random.fork(name), to: { end, party }, time, isCut: () => parts.isCut(), lost })
    this.#toServer = lane('to server', this.far, server, (text, begun) => {
      if (this.#isShared && text !== '' && begun !== '') events.count('calls cut off in the middle of a line')
    })
    this.#toClient = lane('to client', this.near, client, (text, begun) => this.#lost(text, begun))
    this.near.join({ out: this.#toServer, in: this.#toClient })
    this.far.join({ out: this.#toClient, in: this.#toServer })
  }

  get isShared(): boolean {
    return this.#isShared
  }

  open(): void {
    this.near.emit('connect')
    this.#toServer.open()
    this.#toClient.open()
  }

  move(): void {
    this.#toServer.move()
    this.#toClient.move()
  }

  /** Ends stalls in both directions. */
  heal(): void {
    this.#toServer.heal()
    this.#toClient.heal()
  }

  /** Breaks the connection. Only a random prefix of the bytes in flight still arrives. */
  break(): void {
    const { random } = this.#parts
    this.#toServer.break(random.whole(0, this.#toServer.bytes))
    this.#toClient.break(random.whole(0, this.#toClient.bytes))
  }

  /** Stalls one direction, chosen at random. */
  stall(ms: number): void {
    const lane = this.#parts.random.chance(0.5) ? this.#toServer : this.#toClient
    lane.stall(ms)
  }

  /** Observes what the client writes, and returns it as modified by the proxy. */
  #asks(text: string): string {
    const { manner, events } = this.#parts
    if (this.#isShared) {
      if (!text.includes('{"cancel":')) return text
      const onItsWay = this.#toClient.text
      for (const [, id] of text.matchAll(/\{"cancel":(\d+)\}/g))
        events.count(onItsWay.includes(`{"id":${id},`) ? 'cancels that crossed their answer' : 'cancels')
      return text
    }
    if (!text.startsWith('GET /v1/calls ') || manner === 'transparent' || manner === 'keepsBack') return text
    events.count('offers that a proxy did not let through')
    if (manner === 'drops') return text.replace(/^(?:connection|upgrade):.*\r\n/gim, '')
    return text.replace(/^GET \S+/, 'GET /no/such/page')
  }

  /** Observes what the node writes, and returns whether the proxy forwards it. */
  #answers(text: string): boolean {
    const { manner, events, broken } = this.#parts
    if (this.#isShared) {
      if (text.includes('{"closed":')) broken(new Error(`a node did not understand its client: ${text}`))
      return manner !== 'keepsBack'
    }
    if (!text.startsWith('HTTP/1.1 101 ')) return true
    this.#isShared = true
    events.count(manner === 'keepsBack' ? 'connections whose lines a proxy kept back' : 'multiplexed connections')
    return true
  }

  #answered(text: string): void {
    const { events, random } = this.#parts
    if (isGrant(text) && random.chance(events.breaksAtGrant)) this.break()
  }

  #lost(text: string, begun: string): void {
    const { events } = this.#parts
    if (text === '') return
    if (isGrant(text) || isGrant(begun))
      events.count(this.#isShared ? 'grants lost with a connection' : 'single grants lost')
    if (!this.#isShared) return
    if (begun !== '') events.count('answers cut off in the middle of a line')
    if (text.split('\n').length > 3) events.count('answers lost together')
  }
}

function isGrant(text: string): boolean {
  return text.includes('"requestId":') && text.includes('"validForMs":') && text.includes('"token":')
}

class NearEnd extends WireEnd {
  readonly #asks: (text: string) => string

  constructor(options: ConstructorParameters<typeof WireEnd>[0], asks: (text: string) => string) {
    super(options)
    this.#asks = asks
  }

  refused(): void {
    this.destroy(Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }))
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    super._write(Buffer.from(this.#asks(chunk.toString('latin1')), 'latin1'), encoding, done)
  }
}

interface Answering {
  answers(text: string): boolean
  answered(text: string): void
}

class FarEnd extends WireEnd {
  readonly #answering: Answering

  constructor(options: ConstructorParameters<typeof WireEnd>[0], answering: Answering) {
    super(options)
    this.#answering = answering
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    const text = chunk.toString('latin1')
    if (!this.#answering.answers(text)) return done()
    super._write(chunk, encoding, done)
    this.#answering.answered(text)
  }
}
