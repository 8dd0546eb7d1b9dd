import type { Random } from '../engine/random.ts'
import type { Party } from './party.ts'
import type { WireEnd } from './wire-end.ts'

export interface LaneStyle {
  readonly delayMs: number
  /** The mean size of the chunks into which writes are split. */
  readonly pieceBytes: number
  /** The sender blocks while more than this many bytes are in flight. */
  readonly windowBytes: number
}

export interface LaneParts {
  readonly style: LaneStyle
  readonly random: Random
  readonly to: { readonly end: WireEnd; readonly party: Party }
  /** A clock that no fault can pause. */
  readonly time: Party
  isCut(): boolean
  /** Called with the lost bytes, and with the part of the current line that had already arrived. */
  lost(text: string, begun: string): void
}

interface Piece {
  /** Null marks the end of the stream. */
  readonly bytes: Buffer | null
  readonly at: number
}

/**
 * One direction of a connection. Writes are split into chunks of random size, which are delivered in order after random
 * delays. When the connection breaks, the bytes in flight are lost from an arbitrary offset on.
 */
export class Lane {
  readonly #parts: LaneParts
  #pieces: Piece[] = []
  #bytes = 0
  #lastAt = 0
  /** The time of the next scheduled delivery attempt. */
  #looksAt = Infinity
  #isOpen = false
  #isClosed = false
  #resetAt: number | null = null
  #arrivedAt = 0
  #stalledUntil = 0
  #waiting: (() => void)[] = []
  /** The part of the current line that has been delivered. */
  #begun = ''
  #isMoving = false

  constructor(parts: LaneParts) {
    this.#parts = parts
  }

  /** The bytes in flight, as text. */
  get text(): string {
    return Buffer.concat(this.#pieces.flatMap(({ bytes }) => (bytes === null ? [] : [bytes]))).toString('latin1')
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Starts delivery once the connection is established. */
  open(): void {
    this.#isOpen = true
    this.move()
  }

  send(chunk: Buffer, done: () => void): void {
    const { time, random, style } = this.#parts
    time.stir()
    for (let from = 0; from < chunk.length;) {
      const length = 1 + Math.floor(random.exponential(style.pieceBytes))
      this.#put(chunk.subarray(from, from + length))
      from += length
    }
    this.#waiting.push(done)
    this.#free()
    this.move()
  }

  finish(): void {
    this.#put(null)
    this.move()
  }

  /** The sender has closed its socket. Bytes that it already sent may still arrive. */
  abandoned({ isOrderly }: { readonly isOrderly: boolean }): void {
    this.#waiting = []
    if (isOrderly || this.#isClosed) return
    this.break(this.#parts.random.chance(0.5) ? this.bytes : 0)
  }

  /** The receiver has closed its socket. Bytes in flight are lost. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#lose(0)
    this.#free()
  }

  /** Breaks the connection. Only the next `bytesLeft` bytes are still delivered. */
  break(bytesLeft: number): void {
    if (this.#isClosed || this.#resetAt !== null) return
    this.#lose(bytesLeft)
    this.#resetAt = Math.max(this.#lastAt, this.#parts.time.now()) + 1
    this.#free()
    this.move()
  }

  /** Suspends delivery for `ms`. */
  stall(ms: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, this.#parts.time.now() + ms)
  }

  /** Ends a stall. */
  heal(): void {
    this.#stalledUntil = 0
    this.#looksAt = Infinity
    this.move()
  }

  /** Schedules delivery of the chunks that are due. Call it after any change of state. */
  move(): void {
    if (this.#isMoving) return
    this.#isMoving = true
    this.#parts.time.soon(() => {
      this.#isMoving = false
      this.#deliver()
    })
  }

  #put(bytes: Buffer | null): void {
    if (this.#isClosed || this.#resetAt !== null) return
    const { time, random, style } = this.#parts
    this.#lastAt = Math.max(this.#lastAt, time.now() + Math.floor(random.exponential(style.delayMs)))
    this.#pieces.push({ bytes, at: this.#lastAt })
    this.#bytes += bytes?.length ?? 0
  }

  #deliver(): void {
    const { to, time, isCut } = this.#parts
    if (!this.#isOpen || isCut()) return
    const now = time.now()
    if (this.#stalledUntil > now) return this.#lookAt(this.#stalledUntil)
    while (!this.#isClosed && to.party.isRunning) {
      const [next] = this.#pieces
      if (next === undefined) return this.#reset(now)
      if (next.at > now) return this.#lookAt(next.at)
      if (!to.end.wantsMore) return
      this.#arrive(next)
    }
  }

  #arrive({ bytes }: Piece): void {
    const { to, time } = this.#parts
    this.#pieces.shift()
    time.stir()
    if (bytes !== null) {
      this.#bytes -= bytes.length
      const text = bytes.toString('latin1')
      const end = text.lastIndexOf('\n')
      this.#begun = end === -1 ? this.#begun + text : text.slice(end + 1)
    }
    this.#arrivedAt = time.now()
    to.end.arrived(bytes)
    this.#free()
  }

  #reset(now: number): void {
    if (this.#resetAt === null) return
    const at = Math.max(this.#resetAt, this.#arrivedAt + 1)
    if (at > now) return this.#lookAt(at)
    const { time, to } = this.#parts
    time.stir()
    // Node.js finishes the work caused by one socket event before it handles the next, so the reset is deferred.
    setImmediate(() => {
      time.stir()
      to.end.reset()
    })
  }

  #lookAt(at: number): void {
    if (this.#looksAt <= at) return
    this.#looksAt = at
    const { time } = this.#parts
    time.setTimer(at - time.now(), () => {
      this.#looksAt = Infinity
      this.move()
    })
  }

  /** Unblocks the sender if the bytes in flight fit the window. */
  #free(): void {
    if (this.#resetAt === null && !this.#isClosed && this.bytes > this.#parts.style.windowBytes) return
    const waiting = this.#waiting.splice(0)
    if (waiting.length > 0) this.#parts.time.stir()
    for (const done of waiting) process.nextTick(done)
  }

  #lose(bytesLeft: number): void {
    const sent = this.#pieces
    this.#pieces = []
    let left = bytesLeft
    const lost: Buffer[] = []
    for (const { bytes, at } of sent) {
      const kept = bytes?.subarray(0, left)
      if (kept !== undefined && kept.length > 0) this.#pieces.push({ bytes: kept, at })
      if (bytes !== null) lost.push(bytes.subarray(left))
      left -= kept?.length ?? 0
    }
    const kept = this.text
    this.#bytes = kept.length
    const text = Buffer.concat(lost).toString('latin1')
    this.#parts.lost(text, (this.#begun + kept).split('\n').at(-1) ?? '')
  }
}
