import type { Random } from '../engine/random.ts'
import type { VirtualProcess } from './party.ts'
import type { SimSocket } from './wire-end.ts'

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
    this.#lastAt = Math.max(this.#lastAt, time.now() + Math.floor(random.exponential(style.delayMs)))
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
