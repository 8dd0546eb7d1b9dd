// One client connection. It reads commands, decides when each may start, and sends the replies in the order of the
// commands.
//
// Libraries put all callers of a process on one connection, so commands on different keys run concurrently. A command
// waits for the earlier ones on its keys. A command without keys runs alone.
import type { Duplex } from 'node:stream'
import type { Timer } from '../node/host/host.ts'
import type { Clock } from './clock.ts'
import { redisLimits } from './protocol/limits.ts'
import { encode, ErrorReply } from './protocol/reply.ts'
import type { ProtocolVersion, Reply } from './protocol/reply.ts'
import { RequestReader } from './protocol/request-reader.ts'
import type { Words } from './protocol/request-reader.ts'
import type { TimeSlice } from './time-slice.ts'
import type { WriteWindow } from './write-window.ts'

/** Interprets the commands of one connection. */
export interface Handler {
  readonly protocol: ProtocolVersion
  /** Parses a command without running it, and without depending on commands in progress. Never throws. */
  plan(words: Words): Plan
  closed(): void
}

export interface Plan {
  readonly keys: readonly string[]
  /** Calls `done` exactly once. Never throws. */
  start(done: Done): void
}

/**
 * Completes a command with any number of replies. With `close`, no further command starts, and the connection is closed
 * after these replies.
 */
export type Done = (replies: readonly Reply[], then?: 'close') => void

/** A command that has started. Its output is null until it is done. */
interface Slot {
  output: string | null
  isLast: boolean
}

/** How long a connection stays open after either side has ended it, so that the last commands and replies arrive. */
const lingerMs = 1000
/** Node.js reads at most this much at once, so more input may follow a chunk of this size. */
const fullChunkBytes = 64 * 1024

export interface ConnectionDeps {
  readonly clock: Clock
  readonly slice: TimeSlice
  /** Null on the Sentinel port, where no command writes. */
  readonly window: WriteWindow | null
  readonly createHandler: (connection: Connection) => Handler
}

export class Connection {
  readonly window: WriteWindow | null
  readonly #socket: Duplex
  readonly #clock: Clock
  readonly #handler: Handler
  readonly #slice: TimeSlice
  readonly #reader = new RequestReader()
  readonly #slots: Slot[] = []
  readonly #busyKeys = new Set<string>()
  #running = 0
  #isRunningAlone = false
  /** The next command, while it waits for earlier ones. */
  #next: Plan | null = null
  #outputBytes = 0
  #isAdvanceDue = false
  #isClosing = false
  #requestTimer: Timer | null = null

  constructor(socket: Duplex, { clock, slice, window, createHandler }: ConnectionDeps) {
    this.window = window
    this.#socket = socket
    this.#clock = clock
    this.#slice = slice
    this.#handler = createHandler(this)
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('end', () => {
      window?.clientClosed()
      this.#destroySoon()
      this.#advance()
    })
    socket.on('error', () => {})
    socket.once('close', () => {
      this.#isClosing = true
      window?.close()
      this.#stopRequestTimer()
      this.#handler.closed()
    })
    socket.resume()
  }

  /** Sends a message that is not a reply to a command. With `close`, it is the last one. */
  push(replies: readonly Reply[], then?: 'close'): void {
    if (!this.#isClosing) this.#complete(this.#addSlot(), replies, then)
  }

  #receive(chunk: Buffer): void {
    if (this.#isClosing) return
    if (this.#next === null && !this.#reader.hasInput) this.window?.received(this.#slots.length === 0)
    this.#reader.push(chunk.toString('latin1'))
    if (this.window?.endsWithClose !== true || chunk.length >= fullChunkBytes) return this.#advance()
    // The client may have closed the connection behind this old input. Only the next poll of the sockets shows that.
    this.#advanceSoon((advance) => this.#clock.defer(() => this.#clock.defer(advance)))
  }

  readonly #advance = (): void => {
    const isStarved = this.#startCommands()
    this.#flush()
    if (!this.#isClosing && !isStarved) this.#socket.pause()
    else if (this.#socket.isPaused()) {
      this.window?.resumedReading()
      this.#socket.resume()
    }
    if (isStarved && this.#socket.readableEnded && this.#running === 0) this.#end()
  }

  /** Starts as many commands as possible. Returns true if it stopped for lack of input. */
  #startCommands(): boolean {
    while (!this.#isClosing && this.#slots.length < redisLimits.pipelined && !this.#isRunningAlone) {
      if (!this.#slice.hasTime) {
        this.#advanceSoon((advance) => this.#slice.later(advance))
        break
      }
      const step = this.#slice.measure(this.#startNext)
      if (step !== 'started') return step === 'starved'
    }
    return !this.#reader.hasInput && this.#next === null
  }

  readonly #startNext = (): 'started' | 'blocked' | 'starved' => {
    const plan = (this.#next ??= this.#readPlan())
    if (plan === null) return 'starved'
    const { keys } = plan
    if (keys.length === 0 ? this.#running > 0 : keys.some((key) => this.#busyKeys.has(key))) return 'blocked'
    const slot = this.#addSlot()
    this.#next = null
    this.#running++
    this.#isRunningAlone = keys.length === 0
    for (const key of keys) this.#busyKeys.add(key)
    plan.start((replies, then) => {
      this.#running--
      this.#isRunningAlone = false
      for (const key of keys) this.#busyKeys.delete(key)
      this.#complete(slot, replies, then)
    })
    return 'started'
  }

  #readPlan(): Plan | null {
    let words: Words | null
    try {
      words = this.#reader.next()
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error
      return { keys: [], start: (done) => done([error], 'close') }
    }
    if (words !== null || !this.#reader.hasInput) this.#stopRequestTimer()
    else this.#requestTimer ??= this.#clock.setTimer(redisLimits.requestMs, () => this.push([tooSlow()], 'close'))
    return words === null ? null : this.#handler.plan(words)
  }

  #addSlot(): Slot {
    const slot = { output: null, isLast: false }
    this.#slots.push(slot)
    return slot
  }

  #complete(slot: Slot, replies: readonly Reply[], then?: 'close'): void {
    if (this.#socket.destroyed) return
    slot.output = replies.map((reply) => encode(reply, this.#handler.protocol)).join('')
    slot.isLast = then === 'close'
    this.#isClosing ||= slot.isLast
    this.#outputBytes += slot.output.length
    if (this.#outputBytes + this.#socket.writableLength > redisLimits.outputBytes) {
      this.#isClosing = true
      this.#socket.destroy()
    }
    // One log entry completes many commands, and their replies are sent with one write.
    else this.#advanceSoon(queueMicrotask)
  }

  #advanceSoon(schedule: (advance: () => void) => void): void {
    if (this.#isAdvanceDue) return
    this.#isAdvanceDue = true
    schedule(() => {
      this.#isAdvanceDue = false
      this.#advance()
    })
  }

  #flush(): void {
    let [output, count, isLast] = ['', 0, false]
    for (const slot of this.#slots) {
      if (slot.output === null || isLast) break
      output += slot.output
      isLast = slot.isLast
      count++
    }
    if (count === 0 || !this.#socket.writable) return
    const wasFull = this.#slots.length >= redisLimits.pipelined
    this.#slots.splice(0, count)
    this.#outputBytes -= output.length
    this.#socket.write(output, 'latin1')
    this.window?.replied()
    if (isLast) this.#end()
    else if (wasFull) this.#advanceSoon(queueMicrotask)
  }

  #end(): void {
    this.#isClosing = true
    this.window?.close()
    this.#socket.end()
    this.#destroySoon()
  }

  #destroySoon(): void {
    this.#clock.setTimer(lingerMs, () => this.#socket.destroy())
  }

  #stopRequestTimer(): void {
    this.#requestTimer?.cancel()
    this.#requestTimer = null
  }
}

function tooSlow(): ErrorReply {
  return new ErrorReply(
    `ERR Protocol error: the command was not complete after ${redisLimits.requestMs / 1000} seconds`,
  )
}
