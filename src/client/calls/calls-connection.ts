// Our end of one connection that carries many calls: each call is a line, and each answer another, in whatever order
// they are ready (docs/http.md, "Many calls on one connection"). A failure says the same of its call as that of an HTTP
// exchange would.
import type { Duplex } from 'node:stream'
import { Socket } from 'node:net'
import { TransientMap } from '../../base/transient.ts'
import { LineError, LineReader } from '../../base/lines.ts'
import { elapsedMs } from '../shared/clock.ts'
import type { Instant, Time, Timer } from '../shared/clock.ts'
import { ExchangeError } from './exchange.ts'
import type { ExchangeAnswer, ExchangeFailure, ExchangeRequest } from './exchange.ts'
import { isCount, isRecord, isText, listOf, shapeOf } from './shapes.ts'
import type { Checked } from './shapes.ts'

/** No answer to a call that changes something is nearly as long. */
const lineBytesMax = 1024 * 1024

const isRenewalHint = shapeOf({ tokens: listOf(isCount), sessions: listOf(isText) })
/** Names grants and sessions from which a lock was just taken, so that their holder can renew them and find out. */
export type RenewalHint = Checked<typeof isRenewalHint>

export interface ExchangeEnds {
  answer(answer: ExchangeAnswer): void
  fail(error: ExchangeError): void
}

export interface Asked {
  readonly asked: ExchangeRequest
  readonly ends: ExchangeEnds
}

interface OpenCall extends Asked {
  /** Null if it was sent at once. */
  readonly since: Instant | null
  timer: Timer
  readonly onAbort: () => void
  /** How much had arrived when the call was sent. */
  heardBefore: number
  /** No other call was open then. */
  isFirst: boolean
}

export interface ConnectionEvents {
  /** The connection has not opened in time for this call, which was not sent. */
  late(call: Asked): void
  /** The first line has arrived: whatever lies between lets lines through. */
  opened(): void
  hint(hint: RenewalHint): void
  /** No more calls can be sent. */
  closed(): void
}

export class CallsConnection {
  readonly #time: Time
  readonly #events: ConnectionEvents
  readonly #reader = new LineReader(lineBytesMax)
  readonly #open = new TransientMap<number, OpenCall>()
  /** Null until the connection is open. Calls wait for that. */
  #socket: Duplex | null = null
  #lastId = 0
  #out = ''
  /** Chunks that have arrived. */
  #heard = 0
  #cluster: string | null = null
  #leader: string | null = null
  #whyClosed = 'the connection was closed'
  /** The node has said which cluster it belongs to. */
  #isOpen = false
  #isOver = false

  constructor(time: Time, events: ConnectionEvents) {
    this.#time = time
    this.#events = events
  }

  /** `first`: what has already arrived. */
  begin(socket: Duplex, first: Uint8Array): void {
    this.#socket = socket
    socket.on('data', (chunk: Uint8Array) => this.#onData(chunk))
    socket.on('end', () => socket.destroy())
    socket.on('error', (error) => (this.#whyClosed = error.message))
    socket.on('close', () => this.#onClose())
    if (first.length > 0) this.#onData(first)
  }

  send(asked: ExchangeRequest, ends: ExchangeEnds): void {
    const { timeoutMs, signal } = asked
    const id = ++this.#lastId
    const onAbort = (): void => this.#giveUp(id, 'aborted', 'aborted')
    // Half of its time is for another way if the connection does not open.
    const timer = this.#isOpen
      ? this.#limit(id, { leftMs: timeoutMs, timeoutMs })
      : this.#time.setTimer(timeoutMs / 2, () => this.#onHalfTime(id))
    const isFirst = this.#open.size === 0
    if (isFirst) this.#keepProcess(true)
    const since = this.#isOpen ? null : this.#time.clock.now()
    const call = { asked, ends, since, timer, onAbort, heardBefore: this.#heard, isFirst }
    this.#open.set(id, call)
    signal?.addEventListener('abort', onAbort, { once: true })
    if (this.#isOpen) this.#write(lineOf(id, asked))
  }

  /** Takes back all calls, none of which was sent. What is left of their time is in them. */
  takeBack(): readonly Asked[] {
    return [...this.#open.keys()].flatMap((id) => this.#takeUnsent(id) ?? [])
  }

  /** Closes the connection as soon as all its calls are answered. */
  retire(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#events.closed()
    if (this.#open.size === 0) this.#socket?.destroy()
  }

  destroy(): void {
    this.#socket?.destroy()
  }

  #limit(id: number, { leftMs, timeoutMs }: { leftMs: number; timeoutMs: number }): Timer {
    return this.#time.setTimer(leftMs, () => this.#giveUp(id, 'silent', `no answer within ${timeoutMs} ms`))
  }

  #onHalfTime(id: number): void {
    const call = this.#open.get(id)
    if (call === undefined) return
    if (this.#isOpen) {
      call.timer = this.#limit(id, { leftMs: this.#leftMs(call), timeoutMs: call.asked.timeoutMs })
      return
    }
    const unsent = this.#takeUnsent(id)
    if (unsent !== null) this.#events.late(unsent)
  }

  #takeUnsent(id: number): Asked | null {
    const call = this.#take(id)
    return call === null ? null : { asked: { ...call.asked, timeoutMs: this.#leftMs(call) }, ends: call.ends }
  }

  #leftMs({ asked: { timeoutMs }, since }: OpenCall): number {
    const passedMs = since === null ? 0 : elapsedMs({ from: since, to: this.#time.clock.now() })
    return Math.max(1, Math.ceil(timeoutMs - passedMs))
  }

  /** All lines of one turn of the event loop leave together. */
  #write(line: string): void {
    if (this.#out === '') process.nextTick(() => this.#flush())
    this.#out += line
  }

  #flush(): void {
    const out = this.#out
    this.#out = ''
    if (this.#socket?.writable === true) this.#socket.write(out)
  }

  #onData(chunk: Uint8Array): void {
    this.#heard++
    try {
      for (const line of this.#reader.take(chunk)) if (line !== '') this.#onLine(JSON.parse(line))
    } catch (error) {
      if (!(error instanceof LineError || error instanceof SyntaxError)) throw error
      this.#whyClosed = `an answer that no node gives: ${error.message}`
      this.#socket?.destroy()
    }
  }

  #onOpen(): void {
    this.#isOpen = true
    this.#keepProcess(this.#open.size > 0)
    for (const [id, call] of this.#open) {
      call.heardBefore = this.#heard
      this.#write(lineOf(id, call.asked))
    }
    this.#events.opened()
  }

  #onLine(line: unknown): void {
    if (!isRecord(line)) return
    const { id, status, body = null, retryAfterS } = line
    if (typeof id !== 'number' || typeof status !== 'number') return this.#onNews(line)
    const call = this.#take(id)
    // We may have given it up meanwhile.
    if (call === null) return
    // Behind a proxy, another connection may lead to a node that has a leader.
    if (isRecord(body) && body['code'] === 'no_leader') this.retire()
    const retryAfterMs = typeof retryAfterS === 'number' ? retryAfterS * 1000 : null
    call.ends.answer({ status, body, cluster: this.#cluster, leader: this.#leader, retryAfterMs })
  }

  #onNews({ cluster, leader, closed, renew }: Readonly<Record<string, unknown>>): void {
    if (typeof closed === 'string') this.#whyClosed = closed
    if (isRenewalHint(renew)) this.#events.hint(renew)
    if (leader === undefined) return
    this.#cluster = typeof cluster === 'string' ? cluster : null
    this.#leader = typeof leader === 'string' ? leader : null
    if (!this.#isOpen) this.#onOpen()
  }

  #giveUp(id: number, kind: ExchangeFailure, why: string): void {
    const call = this.#take(id)
    if (call === null) return
    const isSent = this.#isOpen
    if (isSent) this.#write(`{"cancel":${id}}\n`)
    // Nothing at all has come since. Perhaps the machine is gone, or a network has forgotten the connection.
    if (kind === 'silent' && call.heardBefore === this.#heard) this.retire()
    call.ends.fail(new ExchangeError(kind, `${call.asked.endpoint}: ${why}`, { mayBeDone: isSent }))
  }

  #take(id: number): OpenCall | null {
    const call = this.#open.get(id)
    if (call === undefined) return null
    this.#open.delete(id)
    call.timer.cancel()
    call.asked.signal?.removeEventListener('abort', call.onAbort)
    if (this.#open.size > 0) return call
    this.#keepProcess(false)
    if (this.#isOver) this.#socket?.destroy()
    return call
  }

  #onClose(): void {
    const isSent = this.#isOpen
    if (!this.#isOver) {
      this.#isOver = true
      this.#events.closed()
    }
    for (const id of this.#open.keys()) {
      const call = this.#take(id)
      if (call === null) continue
      const { asked, ends, heardBefore, isFirst } = call
      // The connection was idle. Most likely the other end had closed it, which says nothing about the endpoint.
      const wasStale = isFirst && heardBefore === this.#heard && heardBefore > 1
      ends.fail(new ExchangeError('lost', `${asked.endpoint}: ${this.#whyClosed}`, { mayBeDone: isSent, wasStale }))
    }
  }

  /** An idle connection does not keep a program running. */
  #keepProcess(keeps: boolean): void {
    if (!(this.#socket instanceof Socket)) return
    if (keeps) this.#socket.ref()
    else this.#socket.unref()
  }
}

function lineOf(id: number, { method, path, body }: ExchangeRequest): string {
  return `${JSON.stringify({ id, method, path, body })}\n`
}
