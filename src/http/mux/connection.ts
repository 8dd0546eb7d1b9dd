// A multiplexed connection. Each line from the client is a call, and each line to the client is a response. Responses
// are sent in the order in which they become ready.
//
// Calls that wait in a lock's queue cost only memory, and the node limits their total number. Other calls are limited per
// connection. At that limit, or while the client does not read its responses, the connection is not read either. This
// backpressure keeps a single client from exhausting the node's memory or event loop. The calls of a
// connection start in their order, when the node has time for them (service/core/time-slice.ts). Once the connection
// has closed, only the releases among them still start, because their sender may not have waited for the responses.
import type { IncomingHttpHeaders } from 'node:http'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { limits } from '../../api/limits.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { LineError, LineReader } from '../../base/line-reader.ts'
import { TransientMap } from '../../base/transient.ts'
import type { HintedConnection } from '../../node/events/renewal-hints.ts'
import type { Caller } from '../../service/auth/authorizer.ts'
import { appliedIndex, leaderUrl, memberUrls } from '../../service/core/node-status.ts'
import { InvalidRequest, ProblemError } from '../../service/core/rejections.ts'
import { waitedTooLong } from '../../service/core/time-slice.ts'
import { isRelease, treatmentOf } from '../../service/core/roles.ts'
import type { Service } from '../../service/service.ts'
import { internalError } from '../errors.ts'
import { withoutInexactNumbers } from '../exact-numbers.ts'
import { inputOf, isPercentEncoded } from '../request.ts'
import { muxPath } from '../routes.ts'
import { serialize } from '../serializers.ts'
import { MuxResponder } from './responder.ts'
import type { ResponseChannel } from './responder.ts'
import { findRoute } from './router.ts'
import type { MatchedRoute } from './router.ts'

/** Limits on active calls, which are those in progress but not in a lock's queue, and on the bytes of their lines. */
const activeMax = 1000
const activeBytesMax = 1024 * 1024
/** A read is charged extra bytes, because a thousand large responses would block the node for a second. */
const readBytes = 8 * 1024
/** After this much output, the connection yields to the event loop. While this much is unsent, its reads wait. */
const outMax = 256 * 1024
/** A longer response is written at once, so that the node's budget counts it before the next one is built. */
const longLine = 16 * 1024
/** The part of a line outside its body, which includes a path with a lock name. */
const envelopeBytes = 16 * 1024
const lineBytesMax = limits.renewalBodyBytesMax + envelopeBytes
/** A client that reads nothing for this long, while responses are pending, is disconnected. */
const idleMs = 60_000
/** The longest time for sending one line, as for an HTTP request. */
const lineTimeoutMs = 60_000
/** The time for sending the last responses, and for the client to close its end. */
const lingerMs = 1000
const stopPollMs = 10
/** Recognizes a cancellation without the cost of parsing every other line. */
const cancellationLine = /^\s*\{\s*"cancel"\s*:\s*(\d+)\s*\}\s*$/

/** The client does not follow the protocol. It is told why, and the connection ends. */
class ProtocolError extends Error {}

/** A parsed line from the client. */
interface Line {
  readonly id: number
  readonly method: string
  readonly path: string
  readonly body?: unknown
  readonly cluster?: unknown
}

export class MuxConnection implements ResponseChannel, HintedConnection {
  readonly #app: FastifyInstance
  readonly #service: Service
  readonly #headers: IncomingHttpHeaders
  readonly #socket: Duplex
  readonly #caller: Caller
  readonly #reader = new LineReader(lineBytesMax)
  readonly #open = new TransientMap<number, MuxResponder>()
  readonly #countUnsent: () => void
  /** The listeners and the postponed reads that wait for the socket to drain. */
  readonly #stalled = new Map<MuxResponder, () => void>()
  #unread: readonly string[] = []
  #active = 0
  #activeBytes = 0
  #out = ''
  /** The length of all responses so far. */
  #produced = 0
  /** What the client was last told of the cluster, its leader and its members. */
  #announced: Readonly<Record<'cluster' | 'leader' | 'members', string | null>> | null = null
  #isEnding = false
  /** `waiting` for a time slice, or `overdue` during a turn that came too late. */
  #turn: 'waiting' | 'overdue' | null = null
  #lineTimer: NodeJS.Timeout | null = null

  constructor(
    app: FastifyInstance,
    service: Service,
    { socket, headers, caller }: { socket: Duplex; headers: IncomingHttpHeaders; caller: Caller },
  ) {
    this.#app = app
    this.#service = service
    this.#socket = socket
    this.#caller = caller
    this.#headers = headers
    this.#countUnsent = service.unsent.follow(socket)
  }

  /** `first` holds the bytes that arrived together with the upgrade request. */
  begin(first: Buffer): void {
    const socket = this.#socket
    if (socket instanceof Socket) socket.setTimeout(0)
    socket.on('timeout', () => socket.destroy())
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('drain', () => this.#onDrained())
    socket.on('error', () => {})
    // As over HTTP, a client that half-closes the connection counts as gone.
    socket.on('end', () => socket.destroy())
    socket.on('close', () => this.#onClose())
    this.#write()
    if (first.length > 0) this.#onData(first)
    socket.resume()
  }

  get isOpen(): boolean {
    return this.#socket.writable
  }

  get appliedIndex(): number {
    return appliedIndex(this.#service.node)
  }

  get identity(): string | null {
    return this.#service.authorizer.authenticate(this.#caller).identity?.name ?? null
  }

  sendHint(json: string): void {
    if (this.isOpen && !this.isFull) this.#socket.write(`{"renew":${json}}\n`)
  }

  responded(responder: MuxResponder, line: string): void {
    this.#forget(responder)
    if (this.#out === '') process.nextTick(() => this.#write())
    this.#out += line
    this.#produced += line.length
    if (line.length > longLine) this.#write()
  }

  queued(responder: MuxResponder): void {
    if (this.#open.get(responder.id) === responder) this.#deactivate(responder)
  }

  get isFull(): boolean {
    // Node.js asks for a drain after every long write, even one that was sent at once.
    return this.#socket.writableNeedDrain && this.#socket.writableLength > 0
  }

  get isBackedUp(): boolean {
    return this.#socket.writableLength >= outMax
  }

  sendEvents({ id }: MuxResponder, events: Uint8Array): void {
    if (!this.isOpen) return
    const socket = this.#socket
    socket.cork()
    for (const part of [`{"id":${id},"events":`, events, '}\n']) socket.write(part)
    socket.uncork()
    this.#countUnsent()
  }

  whenDrained(responder: MuxResponder, drained: () => void): void {
    this.#stalled.set(responder, drained)
  }

  serialize(schema: object, body: unknown): string {
    return serialize(this.#app, schema, body)
  }

  logBug(error: unknown): ProblemDetails {
    return internalError(this.#service, error, { method: 'GET', path: muxPath })
  }

  /**
   * Ends the connection at shutdown. The calls that have been read first get their turn, in which the stopped node rejects
   * them, so that the client knows that nothing was done.
   */
  stop(): void {
    const socket = this.#socket
    const endIfIdle = (): void => {
      if (this.#unread.length === 0 && socket.readableLength === 0) this.#end()
    }
    const poll = setInterval(endIfIdle, stopPollMs)
    socket.once('close', () => clearInterval(poll))
    this.#destroySoon()
    endIfIdle()
  }

  /** Ends the connection after the pending responses. Calls without a response are abandoned. */
  #end(): void {
    if (this.#isEnding) return
    this.#isEnding = true
    this.#write()
    this.#socket.end()
  }

  /** The client may never close its end, because its process is paused or its machine is gone. */
  #destroySoon(): void {
    const socket = this.#socket
    const tooLong = setTimeout(() => socket.destroy(), lingerMs)
    socket.once('close', () => clearTimeout(tooLong))
  }

  #onData(chunk: Buffer): void {
    if (this.#isEnding) return
    try {
      const lines = this.#reader.take(chunk)
      this.#unread = this.#unread.length === 0 ? lines : [...this.#unread, ...lines]
      this.#timeLine(lines.length > 0)
      this.#work()
    } catch (error) {
      if (!(error instanceof LineError || error instanceof ProtocolError)) throw error
      this.#closeWithError(error.message)
    }
  }

  /** Disconnects a client that does not finish a line, because the part that has arrived takes up memory. */
  #timeLine(hasLineEnded: boolean): void {
    if (hasLineEnded) this.#stopLineTimer()
    if (!this.#reader.isMidLine || !this.isOpen) return
    this.#lineTimer ??= setTimeout(() => {
      // A client cannot finish its line while the connection is not read.
      if (this.#socket.isPaused()) this.#timeLine(true)
      else this.#closeWithError(`a line was incomplete after ${lineTimeoutMs / 1000} s`)
    }, lineTimeoutMs)
  }

  #stopLineTimer(): void {
    if (this.#lineTimer !== null) clearTimeout(this.#lineTimer)
    this.#lineTimer = null
  }

  /** Starts calls until the connection reaches one of its limits. */
  #work(): void {
    const lines = this.#unread
    const producedMax = this.#produced + outMax
    let next = 0
    while (next < lines.length && this.#hasCapacity && this.#produced < producedMax && !this.#isEnding)
      if (this.#take(lines[next] ?? '')) next++
    this.#unread = next === lines.length ? [] : lines.slice(next)
    if (next > 0) this.#cancelAhead()
    if (this.#hasCapacity && this.#unread.length === 0) this.#socket.resume()
    else this.#socket.pause()
    if (this.#hasCapacity && this.#unread.length > 0) setImmediate(() => this.#resume())
  }

  /**
   * Applies the cancellations among the lines that have to wait. Otherwise an abandoned command of an operator could
   * take effect before the connection's next turn (service/operator-gate.ts).
   */
  #cancelAhead(): void {
    for (const text of this.#unread) {
      const id = cancellationLine.exec(text)?.[1]
      if (id !== undefined) this.#cancel(Number(id))
    }
  }

  get #hasCapacity(): boolean {
    if (this.#turn === 'waiting') return false
    return this.#active < activeMax && this.#activeBytes < activeBytesMax && !this.#socket.writableNeedDrain
  }

  /** Returns false if the line has to wait for a time slice. */
  #take(text: string): boolean {
    if (text === '' || text === '\r') return true
    const line = readLine(text)
    if (typeof line === 'number') {
      this.#cancel(line)
      return true
    }
    const found = findRoute(line.method, line.path)
    if (!this.isOpen && (found === null || !isRelease(found.route.operation))) return true
    const isUrgent = found !== null && treatmentOf(found.route.operation).isUrgent
    const mayStart = this.#service.slice.mayStart(isUrgent)
    if (mayStart) this.#start(text, line, found)
    else this.#awaitSlice(isUrgent)
    return mayStart
  }

  #awaitSlice(isUrgent: boolean): void {
    this.#turn = 'waiting'
    this.#service.slice.wait(isUrgent, (isOverdue) => {
      this.#turn = isOverdue && this.isOpen ? 'overdue' : null
      this.#resume()
      if (this.#turn === 'overdue') this.#turn = null
    })
  }

  #cancel(id: number): void {
    const responder = this.#open.get(id)
    // The cancellation may have crossed the response.
    if (responder === undefined) return
    this.#forget(responder)
    responder.abandon()
  }

  #start(text: string, line: Line, found: MatchedRoute | null): void {
    if (this.#open.has(line.id))
      throw new ProtocolError(`id ${line.id} was reused while its call was still in progress`)
    const bytes = text.length + (line.method === 'GET' ? readBytes : 0)
    const responder = new MuxResponder(this, { id: line.id, bytes, responses: found?.route.operation.responses ?? {} })
    this.#open.set(line.id, responder)
    this.#active++
    this.#activeBytes += bytes
    const service = this.#service
    try {
      if (found === null) throw new ProblemError(isPercentEncoded(line.path) ? notMultiplexed : notEncoded)
      const { route, params, query } = found
      if (this.#turn === 'overdue' && !treatmentOf(route.operation).isUrgent) throw new ProblemError(waitedTooLong)
      if (text.length > (route.bodyBytesMax ?? limits.bodyBytesMax) + envelopeBytes) throw new ProblemError(tooLarge)
      const body = bodyOf(line, text)
      const cluster = line.cluster ?? undefined
      if (cluster !== undefined && typeof cluster !== 'string') throw new InvalidRequest('cluster', 'is not a string')
      const input = inputOf({ params, query, body, cluster }, line.path, this.#headers)
      service.run(route.operation, this.#caller, input, responder)
    } catch (error) {
      if (!(error instanceof ProblemError)) throw error
      service.reject(responder, error.problem)
    }
  }

  #forget(responder: MuxResponder): void {
    this.#open.delete(responder.id)
    this.#stalled.delete(responder)
    if (!responder.isQueued) this.#deactivate(responder)
  }

  #deactivate({ bytes }: MuxResponder): void {
    const hadCapacity = this.#hasCapacity
    this.#active--
    this.#activeBytes -= bytes
    // Deferred, because this can run in the middle of the node's turn or of `#work`.
    if (!hadCapacity && this.#hasCapacity) setImmediate(() => this.#resume())
  }

  #resume(): void {
    this.#onData(Buffer.alloc(0))
  }

  #write(): void {
    const out = this.#announcement() + this.#out
    this.#out = ''
    if (out === '' || !this.isOpen) return
    // A buffer is outside the heap, which the lock table needs.
    if (this.#socket.write(out.length > longLine ? Buffer.from(out) : out)) return
    this.#countUnsent()
    this.#socket.pause()
    if (this.#socket instanceof Socket) this.#socket.setTimeout(idleMs)
  }

  /** A line with the cluster id, the leader and the members if any has changed, and otherwise an empty string. */
  #announcement(): string {
    const cluster = this.#service.node.bootstrapRecord?.clusterId ?? null
    const leader = leaderUrl(this.#service.node)
    const members = memberUrls(this.#service.node)
    const last = this.#announced
    if (last?.cluster === cluster && last.leader === leader && last.members === members) return ''
    this.#announced = { cluster, leader, members }
    return `${JSON.stringify(this.#announced)}\n`
  }

  #onDrained(): void {
    if (this.#socket instanceof Socket) this.#socket.setTimeout(0)
    // A read can be postponed again, and must then wait for the next drain.
    const stalled = [...this.#stalled.values()]
    this.#stalled.clear()
    for (const drained of stalled) drained()
    this.#resume()
  }

  #closeWithError(why: string): void {
    this.#service.log.warn({ why }, 'closed a multiplexed connection because the client violated the protocol')
    this.#out += `${JSON.stringify({ closed: why })}\n`
    this.#end()
    this.#destroySoon()
  }

  #onClose(): void {
    this.#stopLineTimer()
    for (const [id] of this.#open) this.#cancel(id)
    this.#resume()
  }
}

const notMultiplexed: ProblemDetails = {
  code: 'not_found',
  detail: 'this call is not available on a multiplexed connection; send it as a separate HTTP request',
}
const notEncoded: ProblemDetails = { code: 'not_found', detail: 'the path is not percent-encoded UTF-8' }
const tooLarge: ProblemDetails = { code: 'too_large', detail: 'the body is larger than this call accepts' }

/** A call, or the id of a call that the client cancels. Throws ProtocolError. */
function readLine(text: string): Line | number {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    throw new ProtocolError('a line is not JSON')
  }
  if (!isObject(value)) throw new ProtocolError('a line is not a JSON object')
  const { cancel } = value
  if (isId(cancel)) return cancel
  checkCall(value)
  return value
}

function checkCall(value: Partial<Record<keyof Line, unknown>>): asserts value is Line {
  const { id, method, path } = value
  if (!isId(id)) throw new ProtocolError('a call has no valid id: it must be a non-negative integer')
  if (typeof method !== 'string' || typeof path !== 'string')
    throw new ProtocolError(`call ${id} has no method or path`)
}

/** `text` is the line as it was sent. Throws InvalidRequest. */
function bodyOf({ body = {} }: Line, text: string): unknown {
  if (!isObject(body)) throw new InvalidRequest('body', 'is not a JSON object')
  return 'metadata' in body ? JSON.parse(withoutInexactNumbers(text)).body : body
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}
