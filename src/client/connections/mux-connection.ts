// The client side of a multiplexed connection. Each request and each response is one line of JSON, and responses may
// arrive in any order (docs/reference/client-protocol.md). Failures are reported as for a plain HTTP
// exchange. The connection also tells its transport whether the node still responds.
import type { Duplex } from 'node:stream'
import { Socket } from 'node:net'
import { nextTick } from '../../base/real-timers.ts'
import { TransientMap } from '../../base/transient.ts'
import { LineError, LineReader } from '../../base/line-reader.ts'
import { elapsedMs } from '../runtime/clock.ts'
import type { Instant, Time, Timer } from '../runtime/clock.ts'
import { clusterIdIn, ExchangeError, needsOtherNode } from './exchange.ts'
import type { ExchangeResponse, ExchangeFailure, ExchangeRequest } from './exchange.ts'
import { ConnectionProber } from './connection-prober.ts'
import { isCount, isRecord, isString, listOf, shapeOf } from '../types/shapes.ts'
import type { Checked } from '../types/shapes.ts'

/** The limit for one response line. Responses to write requests are far smaller. */
const lineBytesMax = 1024 * 1024

export const notOpened = 'no response on a new connection'

const isRenewalHint = shapeOf({ tokens: listOf(isCount), sessions: listOf(isString) })
/** A node's notice that these grants or sessions just lost a lock. Their holder renews them at once to learn more. */
export type RenewalHint = Checked<typeof isRenewalHint>

export interface ExchangeCallbacks {
  response(response: ExchangeResponse): void
  fail(error: ExchangeError): void
}

export interface QueuedExchange {
  readonly request: ExchangeRequest
  readonly callbacks: ExchangeCallbacks
}

const ignored: ExchangeCallbacks = { response: () => {}, fail: () => {} }

interface PendingCall extends QueuedExchange {
  callbacks: ExchangeCallbacks
  /** When the call began to wait for the connection to open; null if it was sent at once. */
  readonly since: Instant | null
  timer: Timer
  readonly overdueTimer: Timer | null
  /** The connection's count of successes when the call was sent. */
  readonly successesBefore: number
  readonly onAbort: () => void
  /** The number of chunks that the connection had received when the call was sent. */
  chunksBefore: number
  /** Whether the connection was idle when the call was made. */
  isFirst: boolean
}

export interface ConnectionEvents {
  /** The connection did not open in time for a call. Returns true if the call should keep waiting, and false if it fails. */
  late(): boolean
  /** The first line has arrived, which proves that any proxy in between forwards the protocol. */
  opened(): void
  /** The node has served a call. */
  served(): void
  /** The node has stopped responding, or cannot reach a quorum. */
  stalled(): void
  hint(hint: RenewalHint): void
  /** The connection accepts no more calls. */
  closed(): void
}

export class MuxConnection {
  /** Whether a call has spent half of its timeout waiting for the connection to open. */
  hasLateCalls = false
  readonly #time: Time
  readonly #events: ConnectionEvents
  readonly #prober: ConnectionProber
  readonly #reader = new LineReader(lineBytesMax)
  readonly #pending = new TransientMap<number, PendingCall>()
  /** Null until the HTTP upgrade has completed. Calls are queued until the connection is open. */
  #socket: Duplex | null = null
  #lastId = 0
  #lastPingId = 0
  /** The number of calls that the node has served. */
  #successes = 0
  #writeBuffer = ''
  /** The cluster that the last request named, and its field in a line. */
  #named: { readonly cluster: string | null; readonly field: string } = { cluster: null, field: '' }
  /** The number of chunks received so far. */
  #chunksReceived = 0
  #cluster: string | null = null
  #leader: string | null = null
  #members: string | undefined
  #whyClosed = 'the connection was closed'
  /** Set once the node has sent its first line, which names its cluster. */
  #isOpen = false
  #isRetired = false
  #isDraining = false

  constructor(time: Time, events: ConnectionEvents) {
    this.#time = time
    this.#events = events
    this.#prober = new ConnectionProber(time, { ping: () => this.#ping(), fail: (why) => this.failLongPolls(why) })
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Attaches the upgraded socket. `first` holds the bytes that arrived with the upgrade response. */
  attach(socket: Duplex, first: Uint8Array): void {
    this.#socket = socket
    socket.on('data', (chunk: Uint8Array) => this.#onData(chunk))
    socket.on('end', () => socket.destroy())
    socket.on('error', (error) => (this.#whyClosed = error.message))
    socket.on('close', () => this.#onClose())
    if (first.length > 0) this.#onData(first)
  }

  send(request: ExchangeRequest, callbacks: ExchangeCallbacks): void {
    const { timeoutMs, overdueMs, signal } = request
    const id = ++this.#lastId
    const onAbort = (): void => this.#abandon(id, 'aborted', 'aborted')
    // If the connection does not open, the call keeps half of its timeout for the fallback to plain HTTP.
    const timer = this.#isOpen
      ? this.#startTimeout(id, { leftMs: timeoutMs, timeoutMs })
      : this.#time.setTimer(timeoutMs / 2, () => this.#onHalfTime(id))
    const isFirst = this.#pending.size === 0
    if (isFirst) this.#setKeepsProcessAlive(true)
    const since = this.#isOpen ? null : this.#time.clock.now()
    const call: PendingCall = {
      request,
      callbacks,
      since,
      timer,
      overdueTimer: overdueMs === undefined ? null : this.#time.setTimer(overdueMs, () => this.#onOverdue(call)),
      onAbort,
      successesBefore: this.#successes,
      chunksBefore: this.#chunksReceived,
      isFirst,
    }
    this.#pending.set(id, call)
    signal?.addEventListener('abort', onAbort, { once: true })
    if (this.#isOpen) this.#writeCall(id, request)
  }

  /** Removes and returns the calls of a connection that never opened, each with its remaining timeout. */
  takeUnsentCalls(selects: (request: ExchangeRequest) => boolean = () => true): readonly QueuedExchange[] {
    return [...this.#pending].flatMap(([id, { request }]) => (selects(request) ? (this.#takeUnsent(id) ?? []) : []))
  }

  /** Stops accepting calls, and closes the connection once all pending calls have ended. */
  retire(): void {
    if (this.#isRetired) return
    this.#isRetired = true
    this.#events.closed()
    if (this.#pending.size === 0) this.#socket?.destroy()
  }

  /** Retires the connection once its pending calls have ended, unless `resume` is called first. */
  drain(): void {
    this.#isDraining = true
    if (this.#pending.size === 0) this.retire()
  }

  /** Takes back `drain`. Returns false if the connection has been retired. */
  resume(): boolean {
    this.#isDraining = false
    return !this.#isRetired
  }

  /**
   * Makes the long polls move to another connection. Other calls time out soon, and may still get a response. A poll that
   * was sent stays open, because a node that is only slow would otherwise drop the request before it gets to the retry.
   */
  failLongPolls(why: string): void {
    this.#events.stalled()
    for (const [id, call] of this.#pending) {
      const { request, callbacks, onAbort } = call
      if (request.asShortPoll === undefined || callbacks === ignored) continue
      if (this.#isOpen) {
        call.callbacks = ignored
        callbacks.fail(new ExchangeError('lost', why, { mayBeDone: true, cancel: onAbort }))
      } else this.#abandon(id, 'lost', why)
    }
  }

  destroy(): void {
    this.#socket?.destroy()
  }

  #startTimeout(id: number, { leftMs, timeoutMs }: { leftMs: number; timeoutMs: number }): Timer {
    return this.#time.setTimer(leftMs, () => this.#abandon(id, 'silent', `no response within ${timeoutMs} ms`))
  }

  #onOverdue({ successesBefore }: PendingCall): void {
    if (successesBefore === this.#successes) this.#events.stalled()
  }

  /** Any response shows that the node is alive, whatever its status. */
  #ping(): number {
    const unread = Math.min(this.#pending.size, this.#lastId - this.#lastPingId)
    this.#lastPingId = ++this.#lastId
    this.#write(this.#lineOf(this.#lastPingId, { method: 'GET', path: '/readyz' }))
    return unread
  }

  #onHalfTime(id: number): void {
    const call = this.#pending.get(id)
    if (call === undefined) return
    this.hasLateCalls ||= !this.#isOpen
    if (this.#isOpen || this.#events.late()) {
      call.timer = this.#startTimeout(id, { leftMs: this.#leftMs(call), timeoutMs: call.request.timeoutMs })
      return
    }
    this.#take(id)?.callbacks.fail(new ExchangeError('refused', notOpened, { mayBeDone: false, isTimeout: true }))
  }

  #takeUnsent(id: number): QueuedExchange | null {
    const call = this.#take(id)
    return call === null
      ? null
      : { request: { ...call.request, timeoutMs: this.#leftMs(call) }, callbacks: call.callbacks }
  }

  #leftMs({ request: { timeoutMs }, since }: PendingCall): number {
    const passedMs = since === null ? 0 : elapsedMs({ from: since, to: this.#time.clock.now() })
    return Math.max(1, Math.ceil(timeoutMs - passedMs))
  }

  #writeCall(id: number, request: ExchangeRequest): void {
    if (request.asShortPoll !== undefined) this.#prober.start()
    this.#write(this.#lineOf(id, request))
  }

  /** The method and the path need no escaping (see `isMultiplexed`), and serializing the whole line would take a third longer. */
  #lineOf(id: number, request: Pick<ExchangeRequest, 'method' | 'path' | 'body' | 'cluster'>): string {
    const { method, path, body, cluster = null } = request
    if (cluster !== this.#named.cluster)
      this.#named = { cluster, field: cluster === null ? '' : `,"cluster":${JSON.stringify(cluster)}` }
    const bodyField = body === undefined ? '' : `,"body":${JSON.stringify(body)}`
    return `{"id":${id},"method":"${method}","path":"${path}"${this.#named.field}${bodyField}}\n`
  }

  /** Buffers the line, so that all lines of one event loop turn are sent in one write. */
  #write(line: string): void {
    if (this.#writeBuffer === '') nextTick(() => this.#flush())
    this.#writeBuffer += line
  }

  #flush(): void {
    const out = this.#writeBuffer
    this.#writeBuffer = ''
    if (this.#socket?.writable === true) this.#socket.write(out)
  }

  #onData(chunk: Uint8Array): void {
    this.#chunksReceived++
    try {
      for (const line of this.#reader.take(chunk)) if (line !== '') this.#onLine(JSON.parse(line))
    } catch (error) {
      if (!(error instanceof LineError || error instanceof SyntaxError)) throw error
      this.#whyClosed = `invalid response on the multiplexed connection: ${error.message}`
      this.#socket?.destroy()
    }
  }

  #onOpen(): void {
    this.#isOpen = true
    this.#setKeepsProcessAlive(this.#pending.size > 0)
    for (const [id, call] of this.#pending) {
      call.chunksBefore = this.#chunksReceived
      this.#writeCall(id, call.request)
    }
    this.#events.opened()
  }

  #onLine(line: unknown): void {
    if (!isRecord(line)) return
    const { id, status, body = null, retryAfterS } = line
    if (typeof id !== 'number' || typeof status !== 'number') return this.#onNotice(line)
    const isServed = !needsOtherNode(this.#pending.get(id)?.request ?? {}, body)
    this.#recordResponse({ isPing: id === this.#lastPingId, isServed })
    const call = this.#take(id)
    // The call may have timed out or been aborted.
    if (call === null) return
    const retryAfterMs = typeof retryAfterS === 'number' ? retryAfterS * 1000 : null
    call.callbacks.response({
      status,
      body,
      cluster: this.#cluster,
      leader: this.#leader,
      members: this.#members,
      retryAfterMs,
    })
  }

  #recordResponse({ isPing, isServed }: { isPing: boolean; isServed: boolean }): void {
    if (!isServed) return isPing ? this.#prober.recordUnready() : this.#events.stalled()
    this.#prober.recordSuccess()
    if (isPing) return
    this.#successes++
    this.#events.served()
  }

  #onNotice({ cluster, leader, members, closed, renew }: Readonly<Record<string, unknown>>): void {
    if (typeof closed === 'string') this.#whyClosed = closed
    if (isRenewalHint(renew)) this.#events.hint(renew)
    if (leader === undefined) return
    this.#cluster = clusterIdIn(cluster)
    this.#leader = typeof leader === 'string' ? leader : null
    this.#members = typeof members === 'string' ? members : undefined
    if (!this.#isOpen) this.#onOpen()
  }

  #abandon(id: number, kind: ExchangeFailure, why: string): void {
    const call = this.#take(id)
    if (call === null) return
    const isSent = this.#isOpen
    if (isSent) this.#write(`{"cancel":${id}}\n`)
    if (kind === 'silent') this.#onOverdue(call)
    call.callbacks.fail(new ExchangeError(kind, why, { mayBeDone: isSent }))
  }

  #take(id: number): PendingCall | null {
    const call = this.#pending.get(id)
    if (call === undefined) return null
    this.#pending.delete(id)
    call.timer.cancel()
    call.overdueTimer?.cancel()
    call.request.signal?.removeEventListener('abort', call.onAbort)
    if (this.#pending.size > 0) return call
    this.#setKeepsProcessAlive(false)
    this.#prober.stop()
    if (this.#isRetired) this.#socket?.destroy()
    else if (this.#isDraining) this.retire()
    return call
  }

  #onClose(): void {
    const isSent = this.#isOpen
    if (!this.#isRetired) {
      this.#isRetired = true
      this.#events.closed()
    }
    for (const id of this.#pending.keys()) {
      const call = this.#take(id)
      if (call === null) continue
      const { callbacks, chunksBefore, isFirst } = call
      // The connection had been idle, so the peer had probably closed it. This does not mean that the endpoint is down.
      const wasStale = isFirst && chunksBefore === this.#chunksReceived && chunksBefore > 1
      callbacks.fail(new ExchangeError('lost', this.#whyClosed, { mayBeDone: isSent, wasStale }))
    }
  }

  /** References the socket only while calls are pending, so that an idle connection does not keep the process alive. */
  #setKeepsProcessAlive(keeps: boolean): void {
    if (!(this.#socket instanceof Socket)) return
    if (keeps) this.#socket.ref()
    else this.#socket.unref()
  }
}
