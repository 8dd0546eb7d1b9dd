// One HTTP exchange: a request and its JSON or streamed response, or the reason why there is none. There are no retries
// or redirects at this level. Every failure says whether the request may have reached a node, because the retry logic
// depends on that. One timeout covers the whole exchange, so a response that trickles in cannot prolong it.
import { leftMs } from '../runtime/clock.ts'
import type { Instant, Period, Time, Timer } from '../runtime/clock.ts'
import type { ClientRequest, IncomingMessage, OutgoingHttpHeaders, RequestOptions } from 'node:http'
import type { Duplex } from 'node:stream'
import { ByteStream } from './byte-stream.ts'
import type { Endpoint } from './endpoint.ts'
import { adviceOnForeignResponse, certificateAdvice, isCertificateAlert, withAdviceOnPath } from './gateway-advice.ts'
import type { Target } from './gateway-advice.ts'
import { createTicket } from './pool.ts'
import type { Priority, Ticket } from './pool.ts'
import { isRecord } from '../types/shapes.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import { describeCertificateError, isUntrusted } from '../../tls/certificate-errors.ts'

/** The value of `Holdfast-Api`, which marks a client library. */
export const clientApiVersion = '7'

export interface ExchangeRequest {
  /** `http://host:port` or `https://host:port`, and perhaps a path prefix. */
  readonly endpoint: string
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** The percent-encoded path, without the endpoint's prefix. */
  readonly path: string
  /** Sent as JSON. If it is absent, the request has no body. */
  readonly body?: unknown
  /** Whether a lease depends on a timely response. */
  readonly isRenewal?: boolean
  /** The only cluster that may execute the request. */
  readonly cluster?: string | null | undefined
  /**
   * Requests an event stream or a file. The exchange ends with the headers, and the response body is a `ByteStream`.
   */
  readonly isStream?: boolean | undefined
  /** The time allowed until the last byte of the response. */
  readonly timeoutMs: number
  /** The limit of the whole call. Within it, the wait in a moving queue for a connection does not count toward `timeoutMs`. */
  readonly callLimit?: Period | undefined
  /** After this time without a response, later requests use another connection. This request stays in flight. */
  readonly overdueMs?: number | undefined
  /** When the call was first denied while the key's file was being read. A read that began later confirms a denial. */
  readonly deniedAt?: Instant | undefined
  /** Marks a long poll. Returns its short form for plain HTTP, where only a response shows that the node still works. */
  readonly asShortPoll?: (() => Pick<ExchangeRequest, 'body' | 'timeoutMs'>) | undefined
  readonly signal?: StopSignal | undefined
}

export interface ExchangeResponse {
  readonly status: number
  /** The parsed JSON; null for status 204. */
  readonly body: unknown
  /** The raw values of the `Holdfast-Cluster` and `Holdfast-Leader` headers. */
  readonly cluster: string | null
  readonly leader: string | null
  /** The raw value of `Holdfast-Members`, which a node without a leader does not send. */
  readonly members?: string | undefined
  /** The `Retry-After` header in milliseconds; null if it is absent. */
  readonly retryAfterMs: number | null
}

/** Whether a response body says that its node cannot reach a quorum. Another node behind the same address might. */
function reportsNoQuorum(body: unknown): boolean {
  return isRecord(body) && (body['code'] === 'no_leader' || body['code'] === 'outcome_unknown')
}

/** Whether a node has rejected the request because it names another cluster. */
export function reportsWrongCluster(body: unknown): body is Readonly<Record<string, unknown>> {
  return isRecord(body) && body['code'] === 'wrong_cluster'
}

/** The cluster that has responded; null if unknown. A rejection also names it in the body, which no proxy strips. */
export function clusterOf({ cluster, body }: Pick<ExchangeResponse, 'cluster' | 'body'>): string | null {
  return cluster ?? (reportsWrongCluster(body) ? clusterIdIn(body['clusterId']) : null)
}

/** Null unless the JSON value can be sent back in a header. */
export function clusterIdIn(value: unknown): string | null {
  return typeof value === 'string' && /^[\w-]+$/.test(value) ? value : null
}

/** Whether the node's access control has denied the request. A node with a newer access file may accept it. */
export function reportsDenial(body: unknown): boolean {
  return isRecord(body) && (body['code'] === 'unauthenticated' || body['code'] === 'forbidden')
}

/**
 * Whether the connection should be replaced, so that a load balancer can choose another node. A denial counts only for
 * a renewal, which is the one request with `overdueMs`, and which is retried until its lease ends.
 */
export function needsOtherNode({ overdueMs }: Pick<ExchangeRequest, 'overdueMs'>, body: unknown): boolean {
  return reportsNoQuorum(body) || (overdueMs !== undefined && reportsDenial(body))
}

export type ExchangeFailure =
  /** No connection was established, so nothing was sent. */
  | 'refused'
  /** The connection broke before the response was complete. */
  | 'lost'
  /** No complete response arrived before the timeout. */
  | 'silent'
  /** The response cannot be from a node: it is not HTTP, not JSON, a redirect, or too large. */
  | 'bad_answer'
  | 'aborted'

/** The message does not name the endpoint, which the caller knows. */
export class ExchangeError extends Error {
  override readonly name = 'ExchangeError'
  readonly kind: ExchangeFailure
  /** Whether a node may have executed the request. */
  readonly mayBeDone: boolean
  /**
   * Whether the peer has probably closed the connection while it was idle, with or without an error response. This does
   * not mean that the endpoint is down.
   */
  readonly wasStale: boolean
  /** Whether the exchange timed out, which does not reveal what is wrong with the endpoint. */
  readonly isTimeout: boolean
  /** Whether a successful response exceeded the size limit. */
  readonly isOversized: boolean
  /** Set for an acquire that was left open at its node. The caller must call it once it no longer wants the request. */
  readonly cancel: (() => void) | undefined

  constructor(
    kind: ExchangeFailure,
    message: string,
    facts: {
      mayBeDone: boolean
      wasStale?: boolean
      isTimeout?: boolean
      isOversized?: boolean
      cause?: unknown
      cancel?: (() => void) | undefined
    },
  ) {
    const { mayBeDone, wasStale = false, isTimeout = kind === 'silent', cause } = facts
    super(message, cause === undefined ? undefined : { cause })
    this.kind = kind
    this.mayBeDone = mayBeDone
    this.wasStale = wasStale
    this.isTimeout = isTimeout
    this.isOversized = facts.isOversized ?? false
    this.cancel = facts.cancel
  }
}

/** A node has denied the request, but the key's file is still being read, and may have a newer key. */
export class UnconfirmedDenialError extends ExchangeError {
  constructor() {
    super('refused', 'the key was rejected, and its file takes too long to read', { mayBeDone: false })
  }
}

/**
 * The size limit of a read response. It fits 1,000 locks or sessions with metadata, or a session with 100,000 locks.
 */
const readBytesMax = 64 * 1024 * 1024
const changeBytesMax = 1024 * 1024
const patienceMinMs = 250
/** The `detail` with which a node gives up waiting for a request. */
const nodeTimeout = /"the request took too long to arrive"/

/** Performs one plain HTTP exchange. Rejects with an ExchangeError. */
export function exchangeOverHttp(outgoing: ExchangeRequest, endpoint: Endpoint, time: Time): Promise<ExchangeResponse> {
  return new Promise((response, fail) => new Exchange(outgoing, endpoint, time, { response, fail }).begin())
}

interface Callbacks {
  response(response: ExchangeResponse): void
  fail(error: ExchangeError): void
}

class Exchange {
  readonly #outgoing: ExchangeRequest
  readonly #endpoint: Endpoint
  readonly #time: Time
  readonly #callbacks: Callbacks
  readonly #ticket: Ticket
  #request: ClientRequest | null = null
  #timer: Timer | null = null
  #overdueTimer: Timer | null = null
  #response: IncomingMessage | null = null
  readonly #chunks: Buffer[] = []
  #bytes = 0
  #hasEnded = false

  constructor(outgoing: ExchangeRequest, endpoint: Endpoint, time: Time, callbacks: Callbacks) {
    this.#time = time
    this.#ticket = createTicket(priorityOf(outgoing), patienceMsOf(outgoing))
    this.#endpoint = endpoint
    this.#outgoing = outgoing
    this.#callbacks = callbacks
  }

  begin(): void {
    const { body, timeoutMs, overdueMs, signal } = this.#outgoing
    if (signal?.aborted === true) return this.#onAbort()
    const text = body === undefined ? '' : JSON.stringify(body)
    const request = this.#endpoint.send(optionsOf(this.#endpoint, this.#outgoing, text), this.#ticket)
    this.#request = request
    this.#startTimer(timeoutMs)
    if (overdueMs !== undefined) this.#overdueTimer = this.#time.setTimer(overdueMs, () => this.#avoidNode())
    if (this.#ticket.wasQueued) request.once('socket', () => this.#restartTimer())
    const onError = (error: Error): void => this.#onError(error)
    const onUpgrade = (_response: IncomingMessage, socket: Duplex): void => {
      socket.destroy()
      this.#fail('bad_answer', 'the response switches to another protocol')
    }
    request.once('response', (response) => this.#onResponse(response))
    request.on('upgrade', onUpgrade).on('error', onError)
    // An idle connection still refers to its last request and response, which must not keep a forgotten client in memory.
    request.once('close', () => request.off('upgrade', onUpgrade).off('error', onError).on('error', ignore))
    signal?.addEventListener('abort', this.#onAbort, { once: true })
    request.end(text)
  }

  #startTimer(delayMs: number): void {
    const { pool } = this.#endpoint
    const progress = pool.progressOf(this.#ticket)
    this.#timer = this.#time.setTimer(delayMs, () => {
      const isWaiting = this.#ticket.wasQueued && this.#request?.socket === null
      if (isWaiting && pool.progressOf(this.#ticket) > progress && this.#restartTimer()) return
      this.#fail('silent', `no response within ${this.#outgoing.timeoutMs} ms`)
    })
  }

  /** Returns false if the call has no time for that. */
  #restartTimer(): boolean {
    const { callLimit, timeoutMs } = this.#outgoing
    const callLeftMs = callLimit === undefined ? 0 : leftMs(callLimit, this.#time.clock.now())
    if (callLeftMs < 1 || this.#hasEnded) return false
    this.#timer?.cancel()
    this.#startTimer(Math.min(timeoutMs, callLeftMs))
    return true
  }

  readonly #onAbort = (): void => this.#fail('aborted', 'aborted')

  #onResponse(response: IncomingMessage): void {
    if (this.#hasEnded) return discard(response)
    this.#response = response
    const stream = this.#outgoing.isStream === true ? ByteStream.of(response) : null
    if (stream !== null) return this.#onStream(response, stream)
    const onData = (chunk: Buffer): void => this.#onData(chunk)
    const onError = (error: Error): void => this.#onError(error)
    response.on('data', onData).on('error', onError)
    response.once('end', () => {
      response.off('data', onData).off('error', onError)
      this.#onEnd(response)
    })
  }

  #onStream({ rawHeaders }: IncomingMessage, body: ByteStream): void {
    const { cluster, leader, members } = readHeaders(rawHeaders)
    this.#finish()
    this.#callbacks.response({ status: 200, body, cluster, leader, members, retryAfterMs: null })
  }

  #onData(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    if (this.#bytes > this.#bytesMax) this.#fail('bad_answer', `the response has more than ${this.#bytesMax} bytes`)
  }

  get #bytesMax(): number {
    return this.#outgoing.method === 'GET' ? readBytesMax : changeBytesMax
  }

  #onEnd(response: IncomingMessage): void {
    if (this.#hasEnded) return
    if (isIdleTimeout(response, this.#chunks, this.#ticket)) return this.#onIdleTimeout()
    const read = parseResponse(response, this.#chunks, { prefix: this.#endpoint.prefix, path: this.#outgoing.path })
    if (typeof read === 'string') return this.#fail('bad_answer', read)
    this.#finish()
    // A probe keeps its connection, because an unready node is probed several times a second.
    if (needsOtherNode(this.#outgoing, read.body) && this.#outgoing.path !== '/readyz') {
      this.#avoidNode()
      this.#request?.socket?.destroy()
    }
    this.#callbacks.response(read)
  }

  #onIdleTimeout(): void {
    this.#finish()
    this.#request?.socket?.destroy()
    const why = `the server closed an idle connection with status ${this.#response?.statusCode}`
    this.#callbacks.fail(new ExchangeError('lost', why, { mayBeDone: !this.#isDeclined(), wasStale: true }))
  }

  #avoidNode(): void {
    this.#endpoint.pool.avoidNodeOf(this.#ticket)
  }

  #onError(error: Error): void {
    const code = 'code' in error ? String(error.code) : ''
    // Codes that start with HPE_ come from Node's HTTP parser and mean that the response was not HTTP.
    if (code.startsWith('HPE_')) this.#fail('bad_answer', `the response is not HTTP (${code})`, error)
    else this.#fail('lost', describeNetworkError(error), error)
  }

  /** Fails the exchange, unless it has already ended. */
  #fail(kind: ExchangeFailure, why: string, cause?: Error): void {
    if (this.#hasEnded) return
    this.#finish()
    // With TLS 1.3, a server rejects the client's certificate only after the client has finished its handshake.
    const isRejected = cause !== undefined && this.#response === null && isCertificateAlert(cause)
    const socket = this.#request?.socket ?? null
    const isConnected = socket !== null && !isRejected
    const reportedKind = isConnected || kind === 'aborted' ? kind : 'refused'
    const mayBeDone = isConnected && !this.#isDeclined()
    const wasStale = reportedKind === 'lost' && this.#ticket.isReused && this.#response === null
    const isTimeout = kind === 'silent'
    if (isTimeout) this.#avoidNode()
    const isLeftOpen = socket?.writable === true && this.#response === null && mayStayOpen(this.#outgoing, kind)
    const close = (): void => void this.#request?.destroy()
    const cancel = isLeftOpen && isAcquire(this.#outgoing) ? close : undefined
    const isOversized = this.#response?.statusCode === 200 && this.#bytes > this.#bytesMax
    this.#callbacks.fail(
      new ExchangeError(reportedKind, why, { mayBeDone, wasStale, isTimeout, isOversized, cause, cancel }),
    )
    this.#endpoint.pool.cancel(this.#ticket)
    if (isLeftOpen) this.#endpoint.pool.abandon(socket)
    else close()
  }

  /**
   * Whether the status shows that the request was not executed. That holds for redirects and client errors even from a
   * server that is not a node, except for 408, which may be a proxy's timeout.
   */
  #isDeclined(): boolean {
    const status = this.#response?.statusCode ?? 0
    return status >= 300 && status < 500 && status !== 408
  }

  #finish(): void {
    this.#hasEnded = true
    this.#timer?.cancel()
    this.#overdueTimer?.cancel()
    this.#outgoing.signal?.removeEventListener('abort', this.#onAbort)
  }
}

/** A probe that waited behind other requests would make a working node look silent. */
function priorityOf({ isRenewal, path }: ExchangeRequest): Priority {
  return isRenewal === true || /^\/readyz$|^\/v1\/access$|\/renew$/.test(path) ? 'urgent' : 'ordinary'
}

/** How long the request waits before it is retried. The last attempt of a call can have almost no time. */
export function patienceMsOf({ overdueMs, timeoutMs }: ExchangeRequest): number {
  return Math.max(patienceMinMs, overdueMs ?? timeoutMs)
}

/**
 * Whether the server wrote this response because it had waited too long for a request. A process that was stopped or
 * blocked reads it only after it has sent one, even on a new connection. Some servers and proxies write it as a 400.
 */
function isIdleTimeout(response: IncomingMessage, chunks: readonly Buffer[], { isReused }: Ticket): boolean {
  if (response.statusCode === 408) return isReused
  if (response.statusCode !== 400) return false
  const closesConnection = /\bclose\b/i.test(response.headers.connection ?? '')
  const text = Buffer.concat(chunks).toString()
  // A proxy may also close the connection after a node's rejection of the request itself.
  return text.includes('urn:holdfast:error:') ? nodeTimeout.test(text) : isReused && closesConnection
}

function isAcquire({ method, path }: ExchangeRequest): boolean {
  return method === 'POST' && path.endsWith('/acquire')
}

/**
 * Whether a request that was given up keeps its connection, because a new one would add to the load of a slow node. That
 * holds for requests that are harmless at any time. For all others, the close tells the node not to execute them.
 */
function mayStayOpen(request: ExchangeRequest, failure: ExchangeFailure): boolean {
  if (isAcquire(request)) return failure === 'silent'
  const { method, path, isStream } = request
  const isHarmless = method === 'GET' ? isStream !== true : method === 'POST' && /\/(?:renew|release)$/.test(path)
  return isHarmless && (failure === 'silent' || failure === 'aborted')
}

/** Frees the connection of a late response. After a server error, a load balancer should choose another node. */
function discard(response: IncomingMessage): void {
  if ((response.statusCode ?? 0) >= 500) response.destroy()
  else response.resume()
}

function ignore(): void {}

/**
 * Describes a network error. Socket errors include their code in the message, TLS errors do not, and a host name with
 * several addresses (`localhost`) produces an empty message.
 */
export function describeNetworkError(error: Error): string {
  const { message } = error
  const code = 'code' in error ? String(error.code) : ''
  if (isCertificateAlert(error)) return `the TLS handshake was rejected (${code})${certificateAdvice}`
  // Replace OpenSSL's message, which contains a line break and the name of an OpenSSL source file.
  if (code === 'EPROTO' || code.startsWith('ERR_SSL_')) return `TLS failed; does this node speak http://? (${code})`
  const untrusted = describeCertificateError(code)
  if (untrusted !== null)
    return isUntrusted(code) ? `${untrusted}; set HOLDFAST_CA_FILE to the CA certificate of the cluster` : untrusted
  if (message === '') return code
  return code === '' || 'syscall' in error ? message : `${message} (${code})`
}

/** Whether the TLS handshake failed, which shows that something is listening. */
export function isTlsFailure({ kind, message, cause }: ExchangeError): boolean {
  const code = cause instanceof Error && 'code' in cause ? String(cause.code) : ''
  const isCutShort = kind === 'refused' && code === 'ECONNRESET'
  return (
    message === speaksTls ||
    isCutShort ||
    /^(?:EPROTO$|ERR_SSL_|ERR_TLS_)/.test(code) ||
    describeCertificateError(code) !== null
  )
}

function optionsOf(endpoint: Endpoint, request: ExchangeRequest, text: string): RequestOptions {
  const { method, path, body, isStream, cluster = null } = request
  const { hostHeader } = endpoint
  const accepted = isStream === true ? 'text/event-stream' : 'application/json'
  // Node.js also accepts a flat array of headers, but tracers copy the headers as an object, which garbles an array.
  const headers: OutgoingHttpHeaders = {
    host: hostHeader,
    connection: 'keep-alive',
    accept: accepted,
    'holdfast-api': clientApiVersion,
  }
  const key = endpoint.credentials.key()
  if (key !== null) headers.authorization = `Bearer ${key}`
  if (cluster !== null) headers['holdfast-cluster'] = cluster
  if (body !== undefined) {
    headers['content-type'] = 'application/json'
    headers['content-length'] = Buffer.byteLength(text)
  }
  Object.assign(headers, endpoint.credentials.extraHeaders())
  return { method, path, headers }
}

/** The text with which a node's TLS port responds to a plain HTTP request. */
const speaksTls = 'this port speaks TLS: use https://'

/** Returns the parsed response, or a string that says why it is invalid. */
function parseResponse(
  response: IncomingMessage,
  chunks: readonly Buffer[],
  target: Target,
): ExchangeResponse | string {
  const { statusCode: status = 0, rawHeaders } = response
  const { type, cluster, leader, members, retryAfter } = readHeaders(rawHeaders)
  const retryAfterMs = retryAfter === null ? null : retryMs(retryAfter)
  if (status === 204) return { status, body: null, cluster, leader, members, retryAfterMs }
  if (status < 200 || (status >= 300 && status < 400)) return `unexpected status ${status}`
  const [first = Buffer.alloc(0)] = chunks
  const text = (chunks.length > 1 ? Buffer.concat(chunks) : first).toString()
  const advice = status < 400 || isFromNode({ cluster, text }) ? '' : adviceOnForeignResponse(status, text, target)
  if (type === null || !/^application\/(?:problem\+)?json(?:$|[; ])/i.test(type)) {
    if (status === 400 && text.includes(speaksTls)) return speaksTls
    return `status ${status} with ${type ?? 'no content type'} instead of JSON${advice}`
  }
  if (advice !== '') return `status ${status} with an unexpected body${advice}`
  try {
    const parsed: unknown = JSON.parse(text)
    const body = status === 404 ? withAdviceOnPath(parsed, target) : parsed
    return { status, body, cluster, leader, members, retryAfterMs }
  } catch {
    return `status ${status} with a body that is not JSON`
  }
}

/** Whether an error response has the marks of a node. Some proxies strip the header with the cluster ID. */
function isFromNode({ cluster, text }: { cluster: string | null; text: string }): boolean {
  return cluster !== null || text.includes('urn:holdfast:error:')
}

/** Reads the raw list of alternating names and values, because building an object of all headers would cost more. */
function readHeaders(raw: readonly string[]) {
  let type: string | null = null
  let cluster: string | null = null
  let leader: string | null = null
  let retryAfter: string | null = null
  let members: string | undefined
  for (let n = 0; n + 1 < raw.length; n += 2) {
    const value = raw[n + 1] ?? ''
    switch (raw[n]?.toLowerCase()) {
      case 'content-type':
        type = value
        break
      case 'holdfast-cluster':
        cluster = value
        break
      case 'holdfast-leader':
        leader = value
        break
      case 'holdfast-members':
        members = value
        break
      case 'retry-after':
        retryAfter = value
        break
      default:
    }
  }
  return {
    type: type ?? null,
    cluster: cluster ?? null,
    leader: leader ?? null,
    members,
    retryAfter: retryAfter ?? null,
  }
}

/** Parses `Retry-After` as seconds. Nodes never send the date form. */
function retryMs(header: string): number | null {
  return /^\d{1,6}$/.test(header) ? Number(header) * 1000 : null
}
