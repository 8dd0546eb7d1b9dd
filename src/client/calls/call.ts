// The retry loop of one API call. It sends attempts to one endpoint after another until a response settles the call or
// the timeout expires. It chooses the next endpoint, the backoff and the final error, which says "nothing was done"
// only if no attempt can have taken effect.
//
// Every write names the cluster that the client uses, so a node of another cluster does not execute it. If the client
// switches to a new cluster, the call is retried there, unless it is about a grant or session of the previous one.
import { attemptMaxMs } from '../../base/timeouts.ts'
import { backoffMs } from '../runtime/backoff.ts'
import { elapsedMs, leftMs } from '../runtime/clock.ts'
import type { Instant } from '../runtime/clock.ts'
import { Denials } from './denials.ts'
import { ExchangeError, reportsDenial, reportsWrongCluster, UnconfirmedDenialError } from '../connections/exchange.ts'
import { isByteStream } from '../connections/byte-stream.ts'
import type { Router, Route } from './router.ts'
import { aborted, HoldfastError } from '../types/errors.ts'
import type { CommonDetails } from '../types/errors.ts'
import type { ExchangeRequest, ExchangeResponse } from '../connections/exchange.ts'
import { findNameMismatch } from './name-check.ts'
import type { Platform } from './platform.ts'
import { sleep } from '../runtime/stop-signal.ts'
import type { Check } from '../types/shapes.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { ProbedExchange, NodeProber } from './node-prober.ts'
import type { Monitor } from './monitor.ts'
import { parseRejection } from './responses.ts'
import type { ErrorResponse } from './responses.ts'

/**
 * The timeout of an attempt at the leader, which responds without forwarding. Electing a new one takes about as long.
 * node-prober.ts compares this failure detector with the other two.
 */
const leaderMaxMs = 1000
/**
 * With a short timeout, each attempt gets a third of it, which leaves time for two more endpoints after a silent one.
 */
const attemptShare = 1 / 3
const attemptMinMs = 250
const backoff = { firstMs: 25, maxMs: 1000 }
/** Backoff never extends beyond this fraction of the timeout, which leaves time for a last attempt. */
const backoffShare = 0.9
/**
 * The number of immediate retries after stale keep-alive connections, each of which is only detected when it is used.
 */
const staleMax = 3

export interface CallDeps {
  readonly environment: Platform
  readonly router: Router
  readonly monitor?: Monitor
  readonly prober?: NodeProber
}

export interface CallSettings {
  /** The timeout of the whole call, including all attempts and backoff. */
  readonly timeoutMs: number
  readonly signal?: StopSignal | undefined
  /** If set, every attempt goes to this endpoint. */
  readonly endpoint?: string | undefined
  /**
   * `none` is a read. `repeatable` is an idempotent write, which is retried after an unknown outcome. `once` is a write
   * that must not be retried if it may have taken effect.
   */
  readonly effect: 'none' | 'repeatable' | 'once'
  /**
   * For a call about a grant or session: the cluster that issued it. Another cluster may have issued the same token or
   * session ID, so the call rejects with `wrong_cluster` once the client has switched.
   */
  readonly cluster?: string | null | undefined
  /** Added to the `details` of the call's errors. */
  readonly about?: CommonDetails | undefined
  /** Whether an oversized response ends the call, because every node would send the same. See `isOversized`. */
  readonly failsIfOversized?: boolean | undefined
  /** Called before the call rejects, if an attempt may have taken effect. */
  readonly onUnknown?: (() => void) | undefined
}

/** Describes what a call sends. */
export interface Request extends Pick<ExchangeRequest, 'method' | 'path' | 'body' | 'isStream'> {
  /** How long the node may hold the request as a long poll; 0 or absent if it responds at once. */
  readonly waitMs?: number
  /** For a long poll: builds the same request with a short poll. */
  readonly shorten?: (() => Request) | undefined
}

export interface AnsweredAttempt {
  readonly kind: 'answered'
  readonly response: ExchangeResponse
  readonly sentAt: Instant
  /** The cluster that executed the request; null if unknown. */
  readonly cluster: string | null
}

export type AttemptOutcome =
  | AnsweredAttempt
  /** The node rejected the request. It had no effect, and a retry would not help. */
  | { readonly kind: 'rejected'; readonly error: HoldfastError }
  /** The attempt did not settle the call, which should be retried. */
  | { readonly kind: 'failed' }
  | { readonly kind: 'aborted' }

export interface CallResult<Result> {
  readonly result: Result
  /** The time just before the successful attempt was sent. */
  readonly sentAt: Instant
  /** The cluster that executed the call; null if unknown. */
  readonly cluster: string | null
  /** Whether an earlier attempt may have taken effect, so that this response may describe a duplicate. */
  readonly mayBeDuplicate: boolean
}

interface AttemptLimits {
  /** What remains of the call's timeout. */
  readonly timeLeftMs: number
  /** The time that the node has to respond, on top of a long poll. */
  readonly responseMs: number
}

type Delivery = Pick<ExchangeRequest, 'endpoint' | 'callLimit' | 'signal'> & Pick<AttemptLimits, 'timeLeftMs'>

interface Causes {
  readonly specific?: string
  /** A later timeout at the same endpoint. */
  readonly timeout?: string
}

export class Call {
  /** Whether an attempt was sent whose outcome is unknown. */
  mayBeDone = false
  /** Whether the last response said that the request is still queued. */
  isPending = false
  /** The endpoint that has changed the name in the request's path. Only the same route can undo that request. */
  renamingEndpoint: string | undefined
  readonly #deps: CallDeps
  readonly #settings: CallSettings
  readonly #route: Route = { hops: 0, last: null, avoid: null }
  #lastEndpoint = ''
  #startedAt: Instant | null = null
  #retries = 0
  #stale = 0
  #skipsBackoff = false
  #hasTimedOut = false
  /**
   * Why each endpoint failed, for the error message. A timeout never replaces a specific cause such as an untrusted
   * certificate, because the last attempt of a call often gets only a few milliseconds.
   */
  #causes: Map<string, Causes> | null = null
  #rejection: HoldfastError | null = null
  #denials: Denials | null = null
  /** When the first unconfirmed denial since the last success arrived. */
  #deniedAt: Instant | undefined
  /** The last failure that was not a timeout, or else the first timeout. */
  #failure: ExchangeError | null = null
  #cancelOpenPoll: (() => void) | null = null

  constructor(deps: CallDeps, settings: CallSettings) {
    this.#deps = deps
    this.#settings = settings
  }

  /** The time since the first attempt. */
  elapsedMs(): number {
    const from = this.#startedAt
    return from === null ? 0 : elapsedMs({ from, to: this.#deps.environment.clock.now() })
  }

  /** Makes one attempt. Rejects if the timeout has expired, or with an error that ends the call at once. */
  async attempt(request: Request): Promise<AttemptOutcome> {
    const { environment } = this.#deps
    const { timeoutMs, signal } = this.#settings
    if (signal?.aborted === true) return { kind: 'aborted' }
    if (this.#isClusterReplaced) return this.#onClusterReplaced()
    const sentAt = environment.clock.now()
    this.#startedAt ??= sentAt
    const callLimit = { from: this.#startedAt, ms: timeoutMs }
    const timeLeftMs = this.#startedAt === sentAt ? timeoutMs : leftMs(callLimit, sentAt)
    if (timeLeftMs <= 0) throw this.finalError()
    const endpoint = this.#chooseEndpoint(request, sentAt)
    const watch = this.#probeDuring(endpoint, request, signal)
    const outgoing = this.#exchangeOf(request, { endpoint, callLimit, timeLeftMs, signal: watch?.signal ?? signal })
    let isServed = false
    try {
      const response = await environment.exchange(outgoing)
      if (this.#isForeign(endpoint, response)) return this.#onForeignResponse(endpoint, response)
      isServed = response.status < 500
      return this.#onResponse(outgoing, response, sentAt)
    } catch (error) {
      if (!(error instanceof ExchangeError)) throw error
      return this.#onFailure(endpoint, watch === null ? error : whyEnded(error, signal))
    } finally {
      if (watch !== null) this.#deps.prober?.end(watch, isServed)
    }
  }

  /**
   * Backs off before the next attempt, or until the call is aborted. Rejects if no time is left for another attempt.
   */
  async backOff(): Promise<void> {
    const { environment, router } = this.#deps
    const { timeoutMs, effect, endpoint, signal } = this.#settings
    if (this.mayBeDone && effect === 'once') throw this.finalError()
    if (this.#skipsBackoff) {
      this.#skipsBackoff = false
      return
    }
    const availableMs = timeoutMs * backoffShare - this.elapsedMs()
    if (availableMs < backoff.firstMs) throw this.finalError()
    const jitteredMs = environment.random() * Math.min(backoffMs(backoff, this.#retries++), availableMs)
    const retryAfterMs = endpoint === undefined ? router.pauseMs(environment.clock.now().monotonicMs) : 0
    const nextMs = Math.max(jitteredMs, retryAfterMs)
    if (this.elapsedMs() + nextMs >= timeoutMs) throw this.finalError()
    await sleep(environment, { delayMs: nextMs, signal }).catch(() => {})
  }

  /**
   * Cancels the long poll that a failed attempt has left open. It counts toward the node's limits, so it lasts only until
   * a retry gets a response or takes its place.
   */
  cancelOpenPoll(): void {
    this.#cancelOpenPoll?.()
    this.#cancelOpenPoll = null
  }

  /** Records that a response came from a node. Its status does not show that, because gateways send JSON too. */
  acceptResponse(): void {
    this.#deps.monitor?.recordSuccess()
  }

  /** Records that a response had a success status but an invalid body. */
  rejectResponse({ response }: { readonly response: ExchangeResponse }): void {
    this.#onBadResponse(this.#lastEndpoint, `status ${response.status} with an unexpected body`)
  }

  /** Builds the error for a call that no response settled. */
  finalError(): HoldfastError {
    const why =
      [...(this.#causes ?? [])].map(([endpoint, causes]) => `${endpoint}: ${causesText(causes)}`).join('; ') ||
      'the timeout left no time for an attempt'
    const options = { details: this.#settings.about ?? {}, cause: this.#failure ?? this.#rejection ?? undefined }
    if ((this.mayBeDone || this.isPending) && this.#settings.effect !== 'none') {
      return new HoldfastError(
        'outcome_unknown',
        `outcome_unknown: the request may or may not have taken effect: ${why}`,
        options,
      )
    }
    if (this.#rejection !== null) return this.#rejection
    if (this.#denials !== null) return this.#denials.error
    if (this.#failure?.kind === 'bad_answer') {
      return new HoldfastError(
        'bad_answer',
        `bad_answer: nothing was done, because the response did not come from Holdfast: ${why}`,
        options,
      )
    }
    return new HoldfastError(
      'unreachable',
      `unreachable: nothing was done, because no endpoint responded: ${why}`,
      options,
    )
  }

  #chooseEndpoint({ isStream }: Request, now: Instant): string {
    const { router } = this.#deps
    // Every node can serve a stream, so keep that load off the leader.
    if (isStream === true) this.#route.avoid ??= router.leader
    this.#lastEndpoint =
      this.#settings.endpoint ?? this.#denials?.next(router.origins) ?? router.next(this.#route, now.monotonicMs)
    return this.#lastEndpoint
  }

  #exchangeOf(request: Request, { endpoint, callLimit, timeLeftMs, signal }: Delivery): ExchangeRequest {
    const { router } = this.#deps
    const { timeoutMs, effect } = this.#settings
    const cluster = this.#settings.cluster ?? (effect === 'none' ? null : router.cluster)
    // A request that cannot be retried gets the longer timeout even at the leader. So does a retry after a timeout, or
    // a slow leader could never respond in time.
    const isHurried = router.isLeader(endpoint) && effect !== 'once' && !this.#hasTimedOut
    const responseMs = Math.min(
      isHurried ? leaderMaxMs : attemptMaxMs,
      Math.max(attemptMinMs, timeoutMs * attemptShare),
    )
    const limits = { timeLeftMs, responseMs }
    const { method, path, body, isStream, shorten } = request
    return {
      endpoint,
      method,
      path,
      body,
      cluster,
      isStream,
      timeoutMs: timeoutOf(request, limits),
      callLimit,
      deniedAt: this.#deniedAt,
      asShortPoll: shorten && (() => payloadOf(shorten(), limits)),
      signal,
    }
  }

  #isForeign(endpoint: string, response: ExchangeResponse): boolean {
    const { router } = this.#deps
    return router.isForeign(endpoint, response) || reportsWrongCluster(response.body) || this.#isClusterReplaced
  }

  #onResponse(request: ExchangeRequest, response: ExchangeResponse, sentAt: Instant): AttemptOutcome {
    const { endpoint, cluster = null } = request
    this.cancelOpenPoll()
    this.#deps.router.recordResponse(endpoint, response)
    if (this.#denials !== null && response.status < 500 && !reportsDenial(response.body)) this.#overrule(this.#denials)
    this.#route.avoid = null
    if (response.status >= 300) return this.#onProblem(endpoint, response)
    this.#deniedAt = undefined
    this.#checkName(request, response)
    return { kind: 'answered', response, sentAt, cluster: response.cluster ?? cluster }
  }

  #checkName({ endpoint, method, path }: ExchangeRequest, { body }: ExchangeResponse): void {
    const mismatch = findNameMismatch(method, path, body)
    if (mismatch === null) return
    this.mayBeDone = true
    this.renamingEndpoint = endpoint
    throw mismatch
  }

  /** Probes the node during the attempt. This applies only to writes that can be retried at another node. */
  #probeDuring(endpoint: string, { waitMs = 0 }: Request, signal: StopSignal | undefined): ProbedExchange | null {
    if (this.#settings.effect !== 'repeatable' || this.#settings.endpoint !== undefined) return null
    return this.#deps.prober?.watch(endpoint, { waits: waitMs > 0, signal }) ?? null
  }

  /** Whether the client has switched away from the cluster whose grant or session this call is about. */
  get #isClusterReplaced(): boolean {
    const { cluster = null } = this.#settings
    const current = this.#deps.router.cluster
    return cluster !== null && current !== null && cluster !== current
  }

  #onClusterReplaced(): AttemptOutcome {
    const { cluster, about = {} } = this.#settings
    const message = `wrong_cluster: the call is for cluster ${cluster}, but the endpoints belong to another cluster now`
    return { kind: 'rejected', error: new HoldfastError('wrong_cluster', message, { details: about }) }
  }

  #onForeignResponse(endpoint: string, { body }: ExchangeResponse): AttemptOutcome {
    if (isByteStream(body)) body.close()
    // The node has executed the request if it named no cluster, or if a gateway has dropped that header.
    const mayBeDone = !reportsWrongCluster(body)
    this.mayBeDone ||= mayBeDone
    if (this.#isClusterReplaced) return this.#onClusterReplaced()
    const why = 'this address belongs to another cluster now'
    if (mayBeDone) return this.#onBadResponse(endpoint, why)
    return this.#onFailure(endpoint, new ExchangeError('refused', why, { mayBeDone: false }))
  }

  #onProblem(endpoint: string, response: ExchangeResponse): AttemptOutcome {
    const rejection = parseRejection(response, this.#settings.about ?? {})
    if (rejection === null) return this.#onBadResponse(endpoint, `status ${response.status} with an unexpected body`)
    if (response.status < 500) this.acceptResponse()
    if (reportsDenial(response.body) && this.#settings.endpoint === undefined)
      return this.#onDenial(endpoint, rejection.error)
    return this.#onRejection(endpoint, rejection, response)
  }

  #onDenial(endpoint: string, error: HoldfastError): AttemptOutcome {
    this.#denials ??= new Denials(error)
    this.#denials.deniers.add(endpoint)
    if (this.#denials.isFinal(this.#deps.router.origins)) return { kind: 'rejected', error }
    this.#skipsBackoff = true
    return { kind: 'failed' }
  }

  /** Another node has accepted the caller, so later calls avoid the nodes that denied it. */
  #overrule({ deniers }: Denials): void {
    const { router, environment } = this.#deps
    for (const denier of deniers) router.recordFailure(denier, environment.clock.now().monotonicMs)
    this.#denials = null
  }

  #onRejection(
    endpoint: string,
    { meaning, error }: ErrorResponse,
    { retryAfterMs }: ExchangeResponse,
  ): AttemptOutcome {
    switch (meaning) {
      case 'final':
        return { kind: 'rejected', error }
      case 'broken':
        this.mayBeDone = true
        throw error
      case 'unknown':
        this.mayBeDone = true
        break
      case 'notDone':
        this.#rejection = error
        break
    }
    this.#causes ??= new Map()
    this.#causes.set(endpoint, { specific: error.message })
    this.#deps.monitor?.recordFailure(`${endpoint}: ${error.message}`)
    this.#route.avoid = endpoint
    const { router, environment } = this.#deps
    if (retryAfterMs !== null) {
      router.recordOverload(endpoint, { untilMs: environment.clock.now().monotonicMs + retryAfterMs })
    }
    return { kind: 'failed' }
  }

  #onBadResponse(endpoint: string, why: string): AttemptOutcome {
    return this.#onFailure(endpoint, new ExchangeError('bad_answer', why, { mayBeDone: true }))
  }

  #onFailure(endpoint: string, failure: ExchangeError): AttemptOutcome {
    this.mayBeDone ||= failure.mayBeDone
    if (failure.cancel !== undefined) {
      this.cancelOpenPoll()
      this.#cancelOpenPoll = failure.cancel
    }
    if (failure.kind === 'aborted') return { kind: 'aborted' }
    if (failure.isOversized && this.#settings.failsIfOversized === true) {
      const error = new HoldfastError('bad_answer', `bad_answer: ${endpoint}: ${failure.message}`, { cause: failure })
      return { kind: 'rejected', error }
    }
    if (this.#failure === null || !failure.isTimeout) this.#failure = failure
    this.#hasTimedOut ||= failure.isTimeout
    const why = failure.message
    if (!failure.wasStale) this.#deps.monitor?.recordFailure(`${endpoint}: ${why}`)
    this.#causes ??= new Map()
    this.#causes.set(endpoint, failure.isTimeout ? { ...this.#causes.get(endpoint), timeout: why } : { specific: why })
    this.#skipsBackoff = failure.wasStale && this.#stale++ < staleMax
    if (!this.#skipsBackoff) {
      this.#route.avoid = endpoint
      this.#deps.router.recordFailure(endpoint, this.#deps.environment.clock.now().monotonicMs)
    }
    if (failure instanceof UnconfirmedDenialError) {
      this.#deniedAt ??= this.#deps.environment.clock.now()
      return { kind: 'failed' }
    }
    if (this.#denials === null || failure.kind !== 'refused') return { kind: 'failed' }
    this.#denials.recordUnreachable(endpoint)
    const isDenied = this.#denials.isFinal(this.#deps.router.origins)
    return isDenied ? { kind: 'rejected', error: this.#denials.error } : { kind: 'failed' }
  }
}

/** Whether a call has failed because of an oversized response. */
export function isOversized({ cause }: HoldfastError): boolean {
  return cause instanceof ExchangeError && cause.isOversized
}

function timeoutOf({ waitMs = 0 }: Request, { timeLeftMs, responseMs }: AttemptLimits): number {
  return Math.max(1, Math.floor(Math.min(timeLeftMs, waitMs + responseMs)))
}

function payloadOf(request: Request, limits: AttemptLimits): Pick<ExchangeRequest, 'body' | 'timeoutMs'> {
  return { body: request.body, timeoutMs: timeoutOf(request, limits) }
}

function causesText({ specific, timeout }: Causes): string {
  return [specific, timeout].filter((cause) => cause !== undefined).join(', then ')
}

/** If the exchange was aborted but the caller's signal was not, the node prober gave up on the node. */
function whyEnded(error: ExchangeError, signal: StopSignal | undefined): ExchangeError {
  if (error.kind !== 'aborted' || signal?.aborted === true) return error
  return new ExchangeError('silent', 'no response to a probe', { mayBeDone: error.mayBeDone })
}

export interface CheckedRequest<Result> extends Pick<ExchangeRequest, 'method' | 'path' | 'body' | 'isStream'> {
  readonly check: Check<Result>
}

/** Makes a call that sends the same request in every attempt. Rejects with a HoldfastError. */
export async function makeCall<Result>(
  deps: CallDeps,
  request: CheckedRequest<Result>,
  settings: CallSettings,
): Promise<CallResult<Result>> {
  const call = new Call(deps, settings)
  // An attempt on a connection that was closed while the thread was blocked would leave the outcome unknown.
  if (settings.effect === 'once' && deps.environment.pollConnections) await deps.environment.pollConnections()
  try {
    for (;;) {
      const outcome = await call.attempt(request)
      switch (outcome.kind) {
        case 'answered': {
          const {
            sentAt,
            cluster,
            response: { body },
          } = outcome
          if (request.check(body)) {
            call.acceptResponse()
            return { result: body, sentAt, cluster, mayBeDuplicate: call.mayBeDone }
          }
          call.rejectResponse(outcome)
          break
        }
        case 'rejected':
          throw outcome.error
        case 'aborted':
          throw aborted(settings.signal)
        case 'failed':
          break
      }
      await call.backOff()
    }
  } catch (error) {
    if (call.mayBeDone) settings.onUnknown?.()
    throw error
  }
}
