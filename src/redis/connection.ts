// One client connection. It reads commands, decides when each may start, and sends the replies in the order of the
// commands.
//
// Libraries put all callers of a process on one connection, so commands on different keys run concurrently. A command
// waits for the earlier ones on its keys. A command without keys runs alone.
//
// Many libraries never send a release twice. So commands still run after the client has gone, and the node drains a
// connection before it closes it.
import type { Duplex } from 'node:stream'
import type { Timer } from '../node/host/host.ts'
import type { TimeSlice } from '../service/core/time-slice.ts'
import type { CommandWindow } from '../service/redis/key-transaction.ts'
import { InputQueue } from './input-queue.ts'
import type { ReceivedCommand } from './input-queue.ts'
import type { PortWatch } from './port-watch.ts'
import { redisLimits } from './protocol/limits.ts'
import { encode, ErrorReply } from './protocol/reply.ts'
import type { ProtocolVersion, Reply } from './protocol/reply.ts'
import type { Words } from './protocol/request-reader.ts'
import type { Arrival, WriteWindow } from './write-window.ts'

/** Interprets the commands of one connection. */
export interface Handler {
  readonly protocol: ProtocolVersion
  /** Whether the client sends its unanswered commands again on its next connection. Null if that is not known. */
  readonly resends: boolean | null
  /** Parses a command without running it, and without depending on commands in progress. Never throws. */
  plan(words: Words): Plan
  closed(): void
}

export interface Plan {
  readonly keys: readonly string[]
  /** Calls `done` exactly once. Never throws. */
  start(done: Done, context: CommandContext): void
}

export interface CommandContext {
  readonly window: CommandWindow
  /** The node ended the connection before it got to this command, so no reply is sent. */
  readonly isUnanswered: boolean
}

/**
 * Completes a command with any number of replies, and can end the connection:
 *
 * - `close`: no further command starts, and the connection is closed after these replies.
 * - `drain`: the connection is closed after the replies to all commands that it has received.
 * - `drop`: like `drain`, but these replies are sent only if the reply to a later command has to follow them. A
 *   client that would not send the command again gets them at once, and keeps its connection if that can still write.
 */
export type Done = (replies: readonly Reply[], ending?: Ending) => void
type Ending = 'close' | 'drain' | 'drop'

interface PlannedCommand {
  readonly plan: Plan
  readonly arrival: Arrival
}

/** A command that has started. Its output is null until it is done. */
interface Slot {
  output: string | null
  ending: Ending | undefined
}

type Phase =
  | 'open'
  /** Commands start, but their replies are held back, so that the client runs out of commands to send. */
  | 'draining'
  /** No command starts. The node ends the connection after the remaining replies, and then waits for `resendMs`. */
  | 'ending'
  /** The commands that crossed the node's close run without replies. Only releases and extensions can take effect. */
  | 'drained'
  /** No command will ever start. */
  | 'closing'

/** How long a connection stays open after either side has ended it, so that the last commands and replies arrive. */
const lingerMs = 1000
/** A client that reacts to a reply with another command does so within this time. */
const quietMs = 20
/** A client that keeps sending commands cannot prolong a drain beyond this time. */
const drainMs = 300
/** A client that resends an unanswered release gets this head start, so that its own copy is the one that succeeds. */
const resendMs = { possible: 250, certain: 2000 }

export interface ConnectionDeps {
  readonly watch: PortWatch
  readonly slice: TimeSlice
  readonly window: WriteWindow
  /** Called after each write, so that the node's budget counts the replies that the client has not read. */
  readonly countUnsent: () => void
  readonly createHandler: (connection: Connection) => Handler
  /** Called once, when the socket is closed and no command remains. */
  readonly finished: () => void
}

export class Connection {
  readonly #socket: Duplex
  readonly #deps: ConnectionDeps
  readonly #handler: Handler
  readonly #input = new InputQueue()
  readonly #slots: Slot[] = []
  readonly #busyKeys = new Set<string>()
  #phase: Phase = 'open'
  #running = 0
  #isRunningAlone = false
  /** The next command, while it waits for earlier ones. */
  #next: PlannedCommand | null = null
  #outputBytes = 0
  #isAdvanceDue = false
  #awaitsPoll = false
  #awaitsSlice = false
  /** Every complete command that was received is done. */
  #isIdle = true
  #repliedAt: number
  /** A command without keys usually prepares another one, as a handshake, SCRIPT LOAD and MULTI do. */
  #expectsMore = true
  #hasEnded = false
  #isFinished = false
  #requestTimer: Timer | null = null

  constructor(socket: Duplex, deps: ConnectionDeps) {
    this.#socket = socket
    this.#deps = deps
    this.#repliedAt = deps.watch.clock.now()
    this.#handler = deps.createHandler(this)
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('end', () => {
      deps.window.clientClosed()
      this.#destroySoon()
      this.#advance()
    })
    socket.on('error', () => {})
    socket.once('close', () => {
      deps.window.close()
      this.#advance()
    })
    socket.resume()
  }

  /** Whether the node can stop without losing a command of this connection. */
  get isDrained(): boolean {
    if (this.#phase === 'closing' || this.#handler.resends === true) return this.#hasEnded
    return this.#phase === 'drained' && this.#isIdle
  }

  /** Sends a message that is not a reply to a command. With `close`, it is the last one. */
  push(replies: readonly Reply[], ending?: 'close'): void {
    if (this.#phase !== 'closing') this.#complete(this.#addSlot(), replies, ending)
  }

  /**
   * Responds to the commands that have been received, and then closes the connection. A command that crosses the close
   * fails, so this first waits up to `graceMs` for a moment at which the client is unlikely to send one.
   */
  drain(graceMs = 0): void {
    if (this.#phase !== 'open') return
    const { clock } = this.#deps.watch
    const isQuiet = this.#isIdle && clock.now() - this.#repliedAt >= (this.#expectsMore ? lingerMs : quietMs)
    if (graceMs > 0 && !isQuiet) return void clock.setTimer(quietMs, () => this.drain(graceMs - quietMs))
    this.#phase = 'draining'
    clock.setTimer(drainMs, () => this.#changePhase('draining', 'ending'))
    this.#advanceSoon()
  }

  /** Closes the socket, and cancels the remaining commands. */
  destroy(): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.#phase = 'closing'
    this.#socket.destroy()
    this.#stopRequestTimer()
    this.#handler.closed()
    this.#deps.finished()
  }

  #changePhase(from: Phase, to: Phase): void {
    if (this.#phase !== from) return
    this.#phase = to
    this.#advanceSoon()
  }

  #receive(chunk: Buffer): void {
    if (this.#phase === 'closing') return
    const { window, watch } = this.#deps
    const arrival = window.received(this.#slots.length === 0 && this.#next === null && this.#input.isEmpty)
    this.#input.push(chunk.toString('latin1'), arrival)
    // The client may have closed the connection behind this old input. Only the next poll of the sockets shows that.
    if (!this.#awaitsPoll && window.mayHaveTimedOut(arrival)) {
      this.#awaitsPoll = true
      watch.afterPoll(() => {
        this.#awaitsPoll = false
        this.#advance()
      })
    }
    this.#advance()
  }

  readonly #advance = (): void => {
    const socket = this.#socket
    this.#isIdle = this.#startCommands() && this.#running === 0
    if (this.#phase === 'draining' && this.#isIdle) this.#phase = 'ending'
    if (this.#phase !== 'draining') this.#flush()
    if (this.#phase === 'ending' ? this.#running === 0 : this.#isIdle && socket.readableEnded) this.#end()
    if (socket.destroyed && (this.#isIdle || this.#phase === 'closing')) this.destroy()
    else if (this.#phase !== 'closing' && this.#input.isFull) socket.pause()
    else if (socket.isPaused()) {
      this.#deps.window.resumedReading()
      socket.resume()
    }
  }

  /** Starts as many commands as possible. Returns true if it stopped for lack of input. */
  #startCommands(): boolean {
    const { slice } = this.#deps
    while (this.#mayStart && (this.#next !== null || !this.#input.isEmpty)) {
      // Only running a script shows whether it is a renewal. The write window decides what an overdue command may do.
      if (!slice.mayStart(false)) {
        this.#awaitsSlice = true
        slice.waitUnclassified(() => {
          this.#awaitsSlice = false
          this.#advance()
        })
        break
      }
      const step = this.#startNext()
      if (step !== 'started') return step === 'starved'
    }
    return this.#input.isEmpty && this.#next === null
  }

  get #mayStart(): boolean {
    if (this.#phase === 'ending' || this.#phase === 'closing' || this.#awaitsSlice) return false
    return !this.#awaitsPoll && !this.#isRunningAlone && this.#slots.length < redisLimits.pipelined
  }

  #startNext(): 'started' | 'blocked' | 'starved' {
    const next = (this.#next ??= this.#readNext())
    if (next === null) return 'starved'
    const { keys } = next.plan
    if (keys.length === 0 ? this.#running > 0 : keys.some((key) => this.#busyKeys.has(key))) return 'blocked'
    const slot = this.#addSlot()
    this.#next = null
    this.#running++
    this.#isRunningAlone = this.#expectsMore = keys.length === 0
    for (const key of keys) this.#busyKeys.add(key)
    const done: Done = (replies, ending) => {
      this.#running--
      this.#isRunningAlone = false
      for (const key of keys) this.#busyKeys.delete(key)
      this.#complete(slot, replies, ending)
    }
    const isUnanswered = this.#phase === 'drained'
    next.plan.start(done, { isUnanswered, window: this.#deps.window.startCommand(next.arrival) })
    return 'started'
  }

  #readNext(): PlannedCommand | null {
    let command: ReceivedCommand | null
    try {
      command = this.#input.next()
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error
      this.push([error], 'close')
      return null
    }
    const { clock } = this.#deps.watch
    if (command !== null || this.#input.isEmpty) this.#stopRequestTimer()
    else this.#requestTimer ??= clock.setTimer(redisLimits.requestMs, () => this.push([tooSlow()], 'close'))
    return command && { plan: this.#handler.plan(command.words), arrival: command.arrival }
  }

  #addSlot(): Slot {
    const slot = { output: null, ending: undefined }
    this.#slots.push(slot)
    return slot
  }

  #complete(slot: Slot, replies: readonly Reply[], wanted?: Ending): void {
    const { resends } = this.#handler
    const ending = wanted === 'drop' && resends === false && !this.#deps.window.hasPeriodEnded ? undefined : wanted
    slot.output = replies.map((reply) => encode(reply, this.#handler.protocol)).join('')
    slot.ending = ending
    this.#outputBytes += slot.output.length
    if (this.#outputBytes + this.#socket.writableLength > redisLimits.outputBytes) return this.destroy()
    if (ending === 'close') this.#phase = 'closing'
    else if (ending !== undefined) this.drain()
    if (ending === 'drop' && resends === true) this.#changePhase('draining', 'ending')
    // One log entry completes many commands, and their replies are sent with one write.
    this.#advanceSoon()
  }

  #advanceSoon(): void {
    if (this.#isAdvanceDue) return
    this.#isAdvanceDue = true
    queueMicrotask(() => {
      this.#isAdvanceDue = false
      this.#advance()
    })
  }

  #flush(): void {
    let count = 0
    let isLast = false
    for (const [position, { output, ending }] of this.#slots.entries()) {
      if (output === null || isLast) break
      isLast = ending === 'close'
      if (this.#hasEnded || (ending !== 'drop' && !(isLast && output === ''))) count = position + 1
    }
    if (count > 0) this.#send(count)
    if (isLast) this.#end()
  }

  #send(count: number): void {
    if (this.#slots.length >= redisLimits.pipelined) this.#advanceSoon()
    let text = ''
    for (const { output } of this.#slots.splice(0, count)) text += output
    this.#outputBytes -= text.length
    if (!this.#socket.writable) return
    this.#socket.write(text, 'latin1')
    this.#deps.countUnsent()
    this.#repliedAt = this.#deps.watch.clock.now()
    this.#deps.window.replied()
  }

  #end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#deps.window.close()
    this.#socket.end()
    this.#destroySoon()
    if (this.#phase !== 'ending') return
    const delayMs = this.#handler.resends === true ? resendMs.certain : resendMs.possible
    this.#deps.watch.clock.setTimer(delayMs, () => this.#changePhase('ending', 'drained'))
  }

  #destroySoon(): void {
    this.#deps.watch.clock.setTimer(lingerMs, () => this.#socket.destroy())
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
