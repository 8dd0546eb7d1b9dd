// Delivers exchanges to endpoints. Writes to an endpoint share one multiplexed connection, which is opened on demand
// and reopened after it breaks. If it cannot be opened, for example because a proxy blocks the upgrade, each
// call uses plain HTTP and the upgrade is retried periodically.
//
// An upgrade without a response proves no proxy, because the node or this process may only be slow, and plain HTTP would
// then open a connection for every call (L5). The proof is that a later plain request gets a response, and that a second
// upgrade, which reuses the connection of that request, gets none. A load balancer may have picked a hung node at first.
// Only renewals use plain HTTP without that proof, if the request gets no response either: their leases cannot wait.
//
// One endpoint may stand for several nodes, behind a load balancer or a DNS name. A connection that stalls is therefore
// replaced. It stays open for its pending calls, and is used again if it responds before its replacement has opened.
import { elapsedMs, setBackgroundTimer, systemClock, systemTimers } from '../runtime/clock.ts'
import type { Instant, Time, Timer } from '../runtime/clock.ts'
import { Endpoints } from './endpoint.ts'
import type { ExchangeCallbacks, QueuedExchange, RenewalHint } from './mux-connection.ts'
import type { ExchangeRequest, ExchangeResponse } from './exchange.ts'
import type { Credentials } from '../settings/credentials.ts'
import {
  clientApiVersion,
  describeNetworkError,
  ExchangeError,
  exchangeOverHttp,
  patienceMsOf,
  reportsDenial,
  UnconfirmedDenialError,
} from './exchange.ts'
import { isCertificateAlert } from './gateway-advice.ts'
import type { ClientRequest, IncomingMessage } from 'node:http'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Endpoint } from './endpoint.ts'
import { MuxConnection, notOpened } from './mux-connection.ts'
import { createTicket } from './pool.ts'
import type { Ticket } from './pool.ts'

/**
 * How long calls wait for the first line of a multiplexed connection. Some proxies never respond to an upgrade request,
 * or buffer the data that follows it.
 */
const openMs = 1500
/** How long plain HTTP is used before the upgrade is tried again. */
const fallbackMs = 10_000
/**
 * For this long after an open connection has stalled, an unanswered upgrade is attributed to the node without a probe.
 * Behind a load balancer, the probe could reach another node.
 */
const stallMs = 10_000
/** After the response to a probe, the upgrades get this much time, and as much as the probe took if no call is in a hurry. */
const probeGraceMs = 50
/** Any response will do. The path is within the API, because a proxy may treat other paths differently from calls. */
const probePath = '/v1/access'
const multiplexedPath = /^\/v1\/(?:locks|sessions)(?:\/[\w%/?=&:.~!*'()+-]*)?$/

/** Sends exchanges to one endpoint, over the multiplexed connection or plain HTTP. */
class Transport {
  readonly #endpoint: Endpoint
  readonly #time: Time
  readonly #onHint: (hint: RenewalHint) => void
  /** The multiplexed connection, which is open or still opening. */
  #connection: MuxConnection | null = null
  /** The same, and the replaced ones that have not been retired. */
  readonly #connections = new Set<MuxConnection>()
  /** The access key, or the extra `Authorization` header, with which the connection was opened. */
  #key: string | null = null
  /** When an upgrade last failed; null unless the transport has fallen back to plain HTTP. */
  #fellBackAt: Instant | null = null
  /** When an open connection last stalled. */
  #stalledAt: Instant | null = null

  constructor(endpoint: Endpoint, time: Time, onHint: (hint: RenewalHint) => void) {
    this.#onHint = onHint
    this.#endpoint = endpoint
    this.#time = time
  }

  /** Rejects with an ExchangeError. */
  exchange(request: ExchangeRequest): Promise<ExchangeResponse> {
    const { credentials } = this.#endpoint
    if (!credentials.maySendTo(request.endpoint)) return Promise.reject(keyWithheld())
    return new Promise((response, fail) =>
      credentials.beforeRequest(() => {
        // After a wait for a file, the promise no longer catches an exception, such as that for an invalid body.
        try {
          this.#sendWithKey(request, { response, fail })
        } catch (error) {
          fail(error)
        }
      }),
    )
  }

  #sendWithKey(request: ExchangeRequest, callbacks: ExchangeCallbacks): void {
    const { credentials } = this.#endpoint
    const key = credentials.identity()
    // A connection is authenticated by the key that opened it, so a new key needs a new one. Pending calls still
    // finish.
    if (key !== this.#key) this.#connection?.retire()
    this.#key = key
    this.#send(request, credentials.hasKeyFile ? retryOnKeyRotation(request, callbacks, credentials) : callbacks)
  }

  #send(request: ExchangeRequest, callbacks: ExchangeCallbacks): void {
    if (request.signal?.aborted === true) {
      callbacks.fail(new ExchangeError('aborted', 'aborted', { mayBeDone: false }))
      return
    }
    if (!isMultiplexed(request)) return this.#sendPlain(request, callbacks)
    const from = this.#fellBackAt
    const isDeclined = from !== null
    const isDue = from === null || elapsedMs({ from, to: this.#time.clock.now() }) >= fallbackMs
    // Give up an upgrade that is still pending from the previous attempt.
    if (isDeclined && isDue) {
      this.#connection?.retire()
      this.#fellBackAt = this.#time.clock.now()
    }
    if (isDue) this.#connection ??= this.#open(request.endpoint, patienceMsOf(request))
    if (isDeclined || this.#connection === null) this.#sendPlain(request, callbacks)
    else this.#connection.send(request, callbacks)
  }

  close(): void {
    for (const connection of this.#connections) connection.destroy()
  }

  #sendPlain(request: ExchangeRequest, callbacks: ExchangeCallbacks): void {
    const poll = request.asShortPoll?.()
    const sent =
      poll === undefined
        ? request
        : { ...request, body: poll.body, timeoutMs: Math.min(poll.timeoutMs, request.timeoutMs) }
    exchangeOverHttp(sent, this.#endpoint, this.#time).then(
      (response) => callbacks.response(response),
      (error: ExchangeError) => callbacks.fail(error),
    )
  }

  /** Sends later calls over a new connection. */
  #onStalled(connection: MuxConnection, { ticket, probe }: { ticket: Ticket; probe: () => void }): void {
    if (connection !== this.#connection) return
    this.#endpoint.pool.avoidNodeOf(ticket)
    const now = this.#time.clock.now()
    if (connection.isOpen) this.#stalledAt = now
    const from = this.#stalledAt
    if (from !== null && elapsedMs({ from, to: now }) < stallMs) return this.#switchTo(null)
    if (this.#fellBackAt !== null) return
    // The connection is not drained yet, because its upgrade must stay pending during the probe.
    this.#connection = null
    probe()
  }

  /** Calls `retryUpgrade` if a node responds to plain HTTP. Otherwise it reports whether anything has responded. */
  #probe(endpoint: string, retryUpgrade: (tookMs: number) => void, report: (hasResponded: boolean) => void): void {
    const { clock } = this.#time
    const from = clock.now()
    exchangeOverHttp({ endpoint, method: 'GET', path: probePath, timeoutMs: openMs }, this.#endpoint, this.#time).then(
      () => retryUpgrade(elapsedMs({ from, to: clock.now() })),
      // A proxy may respond with its own page, or hang up. A slow node does neither.
      ({ kind, wasStale }: ExchangeError) => report(kind === 'bad_answer' || (kind === 'lost' && !wasStale)),
    )
  }

  /** Moves the calls of a connection that has not opened, although a later request got a response. */
  #onOvertaken(connection: MuxConnection, key: string | null): void {
    // If a replacement has opened, a load balancer had picked a slow node. Otherwise a proxy blocks the upgrade.
    if (this.#connection?.isOpen !== true) {
      this.#fellBackAt = this.#time.clock.now()
      this.#connection?.retire()
    }
    // The upgrade stays pending, so that calls return to it if it opens after all.
    if (key === this.#key) this.#connection ??= connection
    for (const { request, callbacks } of connection.takeUnsentCalls()) this.#send(request, callbacks)
  }

  /**
   * Moves the calls that cannot wait for a connection whose probe got no response. A plain renewal needs one slow round
   * trip instead of two. Returns whether there were renewals, for whose successors the upgrade should stay pending.
   */
  #onSilent(connection: MuxConnection): boolean {
    connection.failLongPolls(notOpened)
    const renewals = takeRenewals(connection)
    for (const { request, callbacks } of renewals) this.#sendPlain(request, callbacks)
    return renewals.length > 0
  }

  /** Returns to a replaced connection, unless its replacement is open or the key has changed. */
  #onResponsive(connection: MuxConnection, key: string | null): void {
    if (this.#connection?.isOpen !== true && key === this.#key && connection.resume()) this.#switchTo(connection)
    if (connection === this.#connection) this.#fellBackAt = null
  }

  /** A renewal that stayed with a slower upgrade would soon use plain HTTP, and cause a handshake of its own. */
  #moveWaitingRenewals(): void {
    const opening = [...this.#connections].filter(({ isOpen }) => !isOpen)
    for (const { request, callbacks } of opening.flatMap(takeRenewals)) this.#send(request, callbacks)
  }

  #switchTo(connection: MuxConnection | null): void {
    const replaced = this.#connection
    this.#connection = connection
    replaced?.drain()
  }

  #open(endpoint: string, patienceMs?: number): MuxConnection {
    const key = this.#key
    const ticket = createTicket('urgent', patienceMs)
    const upgrade = this.#requestUpgrade(ticket)
    let isOpening = true
    let isProbing = false
    let drainTimer: Timer | null = null
    let graceTimer: Timer | null = null
    const drainIfReplaced = (): void => void (connection === this.#connection || connection.drain())
    const endProbe = (hasResponded: boolean): void => {
      isProbing = false
      if (isOpening && hasResponded && upgrade.socket !== null) this.#onOvertaken(connection, key)
      else if (isOpening && this.#onSilent(connection)) drainTimer = this.#time.setTimer(fallbackMs, drainIfReplaced)
      if (drainTimer === null) drainIfReplaced()
    }
    const retryUpgrade = (probeMs: number): void => {
      if (isOpening) this.#connection ??= this.#open(endpoint)
      graceTimer = this.#time.setTimer(probeGraceMs + (connection.hasLateCalls ? 0 : probeMs), () => endProbe(true))
    }
    const probe = (): void => {
      isProbing = true
      this.#probe(endpoint, retryUpgrade, endProbe)
    }
    const stalled = (): void => this.#onStalled(connection, { ticket, probe })
    const connection: MuxConnection = new MuxConnection(this.#time, {
      late: () => (stalled(), isProbing),
      hint: this.#onHint,
      stalled,
      served: () => this.#onResponsive(connection, key),
      opened: () => {
        openTimer.cancel()
        isOpening = false
        this.#onResponsive(connection, key)
        if (connection === this.#connection) this.#moveWaitingRenewals()
      },
      closed: () => {
        openTimer.cancel()
        drainTimer?.cancel()
        graceTimer?.cancel()
        this.#connections.delete(connection)
        decline()
        if (this.#connection === connection) this.#connection = null
      },
    })
    this.#connections.add(connection)
    const decline = (): void => {
      if (!isOpening) return
      isOpening = false
      this.#endpoint.pool.cancel(ticket)
      upgrade.destroy()
      if (this.#connection === connection) this.#fellBackAt = this.#time.clock.now()
      for (const { request, callbacks } of connection.takeUnsentCalls()) this.#sendPlain(request, callbacks)
      connection.retire()
    }
    const openTimer = this.#time.setTimer(openMs, () => {
      stalled()
      if (!isProbing) connection.failLongPolls(notOpened)
      letProcessExit(upgrade)
    })
    upgrade.on('upgrade', (_: IncomingMessage, socket: Duplex, first: Buffer) => connection.attach(socket, first))
    // Drain the response, so that its keep-alive connection can be reused.
    upgrade.on('response', (response: IncomingMessage) => response.resume().once('end', decline))
    upgrade.on('error', (error: Error) => {
      if (!isOpening) return
      if (upgrade.socket !== null && !isCertificateAlert(error)) return decline()
      isOpening = false
      refuseUnsentCalls(connection, error)
      connection.retire()
    })
    return connection
  }

  #requestUpgrade(ticket: Ticket): ClientRequest {
    const { send, hostHeader, credentials } = this.#endpoint
    const key = credentials.key()
    const headers = {
      host: hostHeader,
      connection: 'Upgrade',
      upgrade: 'holdfast-calls',
      'holdfast-api': clientApiVersion,
      ...(key !== null && { authorization: `Bearer ${key}` }),
      ...credentials.extraHeaders(),
    }
    const request = send({ path: '/v1/calls', headers }, ticket)
    request.end()
    return request
  }
}

function takeRenewals(connection: MuxConnection): readonly QueuedExchange[] {
  return connection.takeUnsentCalls(({ isRenewal }) => isRenewal === true)
}

function letProcessExit(request: ClientRequest): void {
  if (request.socket === null) request.once('socket', () => letProcessExit(request))
  else if (request.socket instanceof Socket) request.socket.unref()
}

function refuseUnsentCalls(connection: MuxConnection, cause: Error): void {
  for (const { callbacks } of connection.takeUnsentCalls())
    callbacks.fail(new ExchangeError('refused', describeNetworkError(cause), { mayBeDone: false, cause }))
}

/**
 * Only writes to locks and sessions are multiplexed. The response to a read can be large and would delay all later
 * responses, and operator calls are not served on such a connection. The path must be percent-encoded, because it is
 * written into the line without escaping.
 */
function isMultiplexed({ method, path }: ExchangeRequest): boolean {
  return method !== 'GET' && multiplexedPath.test(path)
}

/** The failure for an address that is not trusted with the key. The call continues at another endpoint. */
function keyWithheld(): ExchangeError {
  const message = 'skipped, because the key is sent only to configured endpoints and to https:// addresses'
  return new ExchangeError('refused', message, { mayBeDone: false })
}

/**
 * Rereads the key's file after a denial. If it has another key, reports a stale connection to cause an immediate retry.
 * If the read is slow, the call continues with other attempts.
 */
function retryOnKeyRotation(
  { deniedAt }: ExchangeRequest,
  callbacks: ExchangeCallbacks,
  credentials: Credentials,
): ExchangeCallbacks {
  const sent = credentials.identity()
  return {
    response: (response) => {
      if (response.status !== 401 && !reportsDenial(response.body)) return callbacks.response(response)
      void credentials.reload(deniedAt?.monotonicMs).then((isCurrent) => {
        if (credentials.identity() !== sent)
          callbacks.fail(new ExchangeError('lost', 'the key has changed', { mayBeDone: false, wasStale: true }))
        else if (isCurrent) callbacks.response(response)
        else callbacks.fail(new UnconfirmedDenialError())
      })
    },
    fail: (error) => callbacks.fail(error),
  }
}

/** The clock, timers and connections that exchanges use. Simulations replace them. */
export interface TransportDeps extends Time {
  readonly endpoints: Pick<Endpoints, 'of' | 'close'>
}

export function systemTransportDeps(credentials?: Credentials): TransportDeps {
  const time = { ...systemTimers, setBackgroundTimer, clock: systemClock }
  return { ...time, endpoints: new Endpoints(time, credentials) }
}

/** The transports of one thread, one for each endpoint. */
export class Transports {
  /** Called when a node suggests renewing leases early. */
  onHint: (hint: RenewalHint) => void = () => {}
  readonly #deps: TransportDeps
  readonly #transports = new Map<string, Transport>()

  constructor(deps: TransportDeps = systemTransportDeps()) {
    this.#deps = deps
  }

  /** Sends the request through its endpoint's transport. Rejects with an ExchangeError. */
  exchange(request: ExchangeRequest): Promise<ExchangeResponse> {
    return this.#transportTo(request.endpoint).exchange(request)
  }

  /** Closes all connections. */
  close(): void {
    for (const transport of this.#transports.values()) transport.close()
    this.#deps.endpoints.close()
  }

  #transportTo(endpoint: string): Transport {
    const known = this.#transports.get(endpoint)
    if (known !== undefined) return known
    const transport = new Transport(this.#deps.endpoints.of(endpoint), this.#deps, (hint) => this.onHint(hint))
    this.#transports.set(endpoint, transport)
    return transport
  }
}
