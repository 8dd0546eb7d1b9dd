// One connection that carries many calls. Each line from the client is a call, and each line to it an answer, in
// whatever order they are ready (docs/http.md, "Many calls on one connection").
//
// Calls that wait in a lock's queue cost nothing but memory, and there may be as many as the node accepts. Of all
// others only so many are worked on at a time. While there are more, or while the client does not read its answers, the
// connection is not read either, so no client can use up the node's memory or its turn.
import type { IncomingHttpHeaders } from 'node:http'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { TransientMap } from '../../base/transient.ts'
import { LineError, LineReader } from '../../base/lines.ts'
import type { HintedConnection } from '../../node/events/renewal-hints.ts'
import type { Caller } from '../access/gate.ts'
import { appliedIndex, leaderUrl } from '../../service/backend.ts'
import type { Backend } from '../../service/backend.ts'
import { internal, problemOf, violated } from '../error-handlers.ts'
import { fieldWithoutMeaning } from '../json-body.ts'
import { limits } from '../../api/limits.ts'
import { InvalidRequest } from '../problem.ts'
import type { ProblemDetails } from '../problem.ts'
import type { CallTable, CarriedRoute } from './call-table.ts'
import { LineReply } from './line-reply.ts'
import type { AskedCall, LineConnection } from './line-reply.ts'

/** Unanswered calls that do not wait in a queue, and the bytes of their lines. */
const workingMax = 1000
const workingBytesMax = 1024 * 1024
/** What a read counts for besides: its answer may be long, and a thousand of them would hold up the node for a second. */
const readBytes = 8 * 1024
/** When so much is to be sent, the node has its turn before more calls are taken. */
const outMax = 256 * 1024
/** A line has a body, and beside it a path with a name in it. */
const lineBytesMax = limits.renewalBodyBytesMax + 16 * 1024
/** A client that reads nothing for this long, while answers wait, is cut off. */
const idleMs = 60_000
/** How long the last answers may take to leave, and the client to close its end. */
const lastWordsMs = 1000

/** The client does not follow the protocol. It is told why, and the connection ends. */
class ProtocolError extends Error {}

/** A line from the client, as far as it is known without its route. */
interface Line {
  readonly id: number
  readonly method: string
  readonly path: string
  readonly body: unknown
}

export class CallsConnection implements LineConnection, HintedConnection {
  readonly headers: IncomingHttpHeaders
  readonly #backend: Backend
  readonly #table: CallTable
  readonly #socket: Duplex
  readonly #caller: Caller
  readonly #reader = new LineReader(lineBytesMax)
  readonly #open = new TransientMap<number, LineReply>()
  /** Listeners whose next events wait for room. */
  readonly #stalled = new Map<LineReply, () => void>()
  #unread: readonly string[] = []
  #working = 0
  #workingBytes = 0
  #out = ''
  /** What the client was last told of the cluster and its leader. */
  #told: { readonly cluster: string | null; readonly leader: string | null } | null = null
  #isEnding = false

  constructor(
    backend: Backend,
    table: CallTable,
    { socket, headers, caller }: { socket: Duplex; headers: IncomingHttpHeaders; caller: Caller },
  ) {
    this.#backend = backend
    this.#table = table
    this.#socket = socket
    this.#caller = caller
    this.headers = headers
  }

  /** `first`: what has already arrived. */
  begin(first: Buffer): void {
    const socket = this.#socket
    if (socket instanceof Socket) socket.setTimeout(0)
    socket.on('timeout', () => socket.destroy())
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('drain', () => this.#onDrained())
    socket.on('error', () => {})
    // Somebody who hears no more answers is gone, as over HTTP.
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
    return appliedIndex(this.#backend)
  }

  get identity(): string | null {
    return this.#backend.gate.standingOf(this.#caller).identity?.name ?? null
  }

  sendHint(json: string): void {
    if (this.isOpen && !this.isFull) this.#socket.write(`{"renew":${json}}\n`)
  }

  answered(reply: LineReply, line: string): void {
    this.#forget(reply)
    if (this.#out === '') process.nextTick(() => this.#write())
    this.#out += line
  }

  waits(reply: LineReply): void {
    if (this.#open.get(reply.call.id) === reply) this.#noLongerWorking(reply)
  }

  get isFull(): boolean {
    // Node.js asks for a drain after every long write, even one that has left at once.
    return this.#socket.writableNeedDrain && this.#socket.writableLength > 0
  }

  sendEvents({ call }: LineReply, events: Uint8Array): void {
    if (!this.isOpen) return
    const socket = this.#socket
    socket.cork()
    for (const part of [`{"id":${call.id},"events":`, events, '}\n']) socket.write(part)
    socket.uncork()
  }

  whenDrained(reply: LineReply, drained: () => void): void {
    this.#stalled.set(reply, drained)
  }

  bug(error: unknown): ProblemDetails {
    return internal(this.#backend, error, { method: 'GET', path: '/v1/calls' })
  }

  /** Ends the connection when its answers have been sent. Calls without an answer are given up. */
  end(): void {
    this.#isEnding = true
    this.#write()
    const socket = this.#socket
    socket.end()
    // Its process may be paused, or its machine gone.
    const tooLong = setTimeout(() => socket.destroy(), lastWordsMs)
    socket.once('close', () => clearTimeout(tooLong))
  }

  #onData(chunk: Buffer): void {
    if (this.#isEnding) return
    try {
      const lines = this.#reader.take(chunk)
      this.#unread = this.#unread.length === 0 ? lines : [...this.#unread, ...lines]
      this.#work()
    } catch (error) {
      if (!(error instanceof LineError || error instanceof ProtocolError)) throw error
      this.#refuse(error.message)
    }
  }

  /** Takes calls as long as there is room for them. */
  #work(): void {
    const lines = this.#unread
    let next = 0
    while (next < lines.length && this.#hasRoom && this.#out.length < outMax && !this.#isEnding)
      this.#take(lines[next++] ?? '')
    this.#unread = next === lines.length ? [] : lines.slice(next)
    if (this.#hasRoom && this.#unread.length === 0) this.#socket.resume()
    else this.#socket.pause()
    if (this.#hasRoom && this.#unread.length > 0) setImmediate(() => this.#goOn())
  }

  get #hasRoom(): boolean {
    return this.#working < workingMax && this.#workingBytes < workingBytesMax && !this.#socket.writableNeedDrain
  }

  #take(text: string): void {
    if (text === '' || text === '\r') return
    const line = readLine(text)
    if (typeof line === 'number') {
      const reply = this.#open.get(line)
      // Its answer may be on the way.
      if (reply === undefined) return
      this.#forget(reply)
      reply.abandon()
      return
    }
    if (this.#open.has(line.id)) throw new ProtocolError(`id ${line.id} was used again before its call was answered`)
    const found = this.#table.find(line.method, line.path)
    const bytes = text.length + (line.method === 'GET' ? readBytes : 0)
    const reply = new LineReply(this, askedCall(line, bytes, found?.route ?? null))
    this.#open.set(line.id, reply)
    this.#working++
    this.#workingBytes += bytes
    if (found === null) {
      const detail = 'a connection for many calls has no such call; send a request of its own'
      return this.#refuseCall(reply, { code: 'not_found', detail })
    }
    const { route, params, query } = found
    if (text.length > route.bodyBytesMax + lineBytesMax - limits.renewalBodyBytesMax)
      return this.#refuseCall(reply, { code: 'too_large', detail: 'the body is larger than this call accepts' })
    try {
      const { asked: body } = reply
      if (body !== undefined && !isObject(body)) throw new InvalidRequest('body', 'is not a JSON object')
      const unwanted = route.hasBody ? null : fieldWithoutMeaning(body)
      if (unwanted !== null) throw unwanted
      const wrong = route.violationIn({ params, querystring: query, body })
      if (wrong !== null) return this.#refuseCall(reply, violated(wrong.violation, wrong.part))
      route.begin(reply, { params, query, body, headers: this.headers, url: line.path }, this.#caller)
    } catch (error) {
      const problem = problemOf(error)
      if (problem === null) reply.fail(error)
      else this.#refuseCall(reply, problem)
    }
  }

  /** For calls that were not even begun. */
  #refuseCall(reply: LineReply, problem: ProblemDetails): void {
    this.#backend.metrics.meter('unread').count(problem.code)
    reply.problem(problem, null)
  }

  #forget(reply: LineReply): void {
    this.#open.delete(reply.call.id)
    if (reply.isWaiting) this.#stalled.delete(reply)
    else this.#noLongerWorking(reply)
  }

  #noLongerWorking({ call }: LineReply): void {
    const hadRoom = this.#hasRoom
    this.#working--
    this.#workingBytes -= call.bytes
    // Not now: we may be in the middle of a turn of the node, or of `#work`.
    if (!hadRoom && this.#hasRoom) setImmediate(() => this.#goOn())
  }

  #goOn(): void {
    if (this.#isEnding || !this.isOpen) return
    this.#onData(Buffer.alloc(0))
  }

  #write(): void {
    const out = this.#news() + this.#out
    this.#out = ''
    if (out === '' || !this.isOpen) return
    if (this.#socket.write(out)) return
    this.#socket.pause()
    if (this.#socket instanceof Socket) this.#socket.setTimeout(idleMs)
  }

  /** The cluster and its leader, if the client has not heard of them yet. */
  #news(): string {
    const cluster = this.#backend.node.founding?.clusterId ?? null
    const leader = leaderUrl(this.#backend)
    if (this.#told?.cluster === cluster && this.#told.leader === leader) return ''
    this.#told = { cluster, leader }
    return `${JSON.stringify(this.#told)}\n`
  }

  #onDrained(): void {
    if (this.#socket instanceof Socket) this.#socket.setTimeout(0)
    this.#goOn()
    for (const drained of this.#stalled.values()) drained()
    this.#stalled.clear()
  }

  #refuse(why: string): void {
    this.#backend.log.warn({ why }, 'a connection for many calls was closed: its client does not follow the protocol')
    this.#out += `${JSON.stringify({ closed: why })}\n`
    this.end()
  }

  #onClose(): void {
    this.#isEnding = true
    this.#unread = []
    for (const [id, reply] of this.#open) {
      this.#open.delete(id)
      reply.abandon()
    }
  }
}

const withoutSchema: AskedCall['writer'] = { textOf: (_status, answer) => JSON.stringify(answer) }

function askedCall({ id, body }: Line, bytes: number, route: CarriedRoute | null): AskedCall {
  return {
    id,
    // Where all fields are optional, the body may be absent.
    body: body === undefined && route?.hasBody === true ? {} : body,
    bytes,
    writer: route ?? withoutSchema,
  }
}

/** A call, or the id of one that is given up. Throws ProtocolError. */
function readLine(text: string): Line | number {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    throw new ProtocolError('a line is not JSON')
  }
  if (!isObject(value)) throw new ProtocolError('a line is not a JSON object')
  const { id, method, path, body, cancel } = value
  if (isId(cancel)) return cancel
  if (!isId(id)) throw new ProtocolError('a call has no id: a whole number from 0 on')
  if (typeof method !== 'string' || typeof path !== 'string')
    throw new ProtocolError(`call ${id} has no method or path`)
  return { id, method, path, body }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}
