// A client of a schedule. Steps tell it which locks to request, and make it misbehave. By itself it does what the manual asks
// of every client: it renews its leases, polls while it waits, and retries at another node with the same request ID.
// Some clients with a session follow ZooKeeper's recipe instead of polling: they join the queue, and then read the lock.
import type { NodeId, SessionId } from '../../../../src/base/ids.ts'
import { grantsOf, queuedSequenceOf, reportsGrant, resultOf, showsLease, showsSessionEnd } from './history.ts'
import type { Call, Grant, Read, Request } from './history.ts'
import { isPending } from './recorder.ts'
import type { Recorder } from './recorder.ts'
import { shortPollMs, ttlMs } from './schedule.ts'
import type { ClientStep, RepeatStep, Usage } from './schedule.ts'

/** All clients renew at the multiples of this interval, so leases often expire together, as after a batched renewal. */
const renewalIntervalMs = ttlMs / 4
/** How long a client waits for a response that is due, before it turns to the next node. */
const timeoutMs = 1000
const readIntervalMs = 250

const callsInWords = {
  acquire: 'granted request',
  renewGrant: 'renewal of a grant',
  release: 'release',
  openSession: 'opening of a session',
  renewSession: 'renewal of a session',
  closeSession: 'closing of a session',
} as const satisfies Record<Request['kind'], string>

interface LockRequest {
  readonly id: string
  readonly lock: string
  usage: Usage
  readonly attempts: Call[]
  readonly reads: Read[]
  /** `grantOf` stores the first grant here, because a client asks for it after every tick. */
  grant?: Grant | undefined
}

interface Session {
  readonly requestId: string
  /** The call that opens the session; null while it has to be sent or retried. */
  opening: Call | null
  /** Null until the response to `opening` arrives. */
  id: SessionId | null
}

export class Client {
  readonly name: string
  readonly #recorder: Recorder
  readonly #usesSessions: boolean
  readonly #readsWhileQueued: boolean
  /** The nodes that this client can reach, and the one to which it sends its next call. */
  #reachable: readonly NodeId[]
  #node: NodeId
  #session: Session | null = null
  /** The last session that the client has closed, or of whose end it has been told. */
  #endedSession: SessionId | null = null
  /** The client has at most one request for each lock. */
  readonly #requests = new Map<string, LockRequest>()
  #requestCount = 0
  /** The calls whose end the client has not handled yet. */
  readonly #openCalls = new Set<Call>()
  /** The last successful call of each kind. */
  readonly #succeeded = new Map<Request['kind'], Call>()
  #hasHeldLock = false
  /** The time of the next renewal; Infinity once the client is finishing. */
  #renewAt = 0

  constructor(
    name: string,
    recorder: Recorder,
    options: { usesSessions: boolean; prefersReads?: boolean; node: NodeId },
  ) {
    this.name = name
    this.#recorder = recorder
    this.#usesSessions = options.usesSessions
    this.#readsWhileQueued = options.usesSessions && options.prefersReads === true
    this.#reachable = recorder.nodes
    this.#node = options.node
  }

  get reachable(): readonly NodeId[] {
    return this.#reachable
  }

  /** Whether the client has no request and waits for no response. */
  get isIdle(): boolean {
    return this.#requests.size === 0 && this.#openCalls.size === 0
  }

  get hasGrant(): boolean {
    return [...this.#requests.values()].some((request) => grantOf(request) !== null)
  }

  /** Whether the client has ever released a lock, and so has held one. */
  get hasHeldLock(): boolean {
    return this.#hasHeldLock
  }

  /** From now on the client reaches only these nodes, and its connections to the others break. */
  confine(nodes: readonly NodeId[]): void {
    this.#reachable = nodes
    for (const call of this.#openCalls) if (!nodes.includes(call.node)) this.#recorder.hangUp(call)
    if (!nodes.includes(this.#node)) this.#moveOn()
  }

  // ---- steps

  /** Makes a request, or sends a duplicate of the one that the client has for this lock. Returns the request's calls. */
  acquire(lock: string, node: NodeId, usage: Usage): { isDuplicate: boolean; attempts: readonly Call[] } {
    this.#node = node
    const known = this.#requests.get(lock)
    const request = known ?? { id: this.#nextRequestId(), lock, usage, attempts: [], reads: [] }
    this.#requests.set(lock, request)
    this.#attempt(request)
    return { isDuplicate: known !== undefined, attempts: request.attempts }
  }

  /** Returns what the client did, in words, or null if the step does not apply to it. */
  perform(kind: ClientStep['kind'], preferredLock: string, node: NodeId): string | null {
    const actions = {
      retry: () => this.#retry(preferredLock),
      release: () => this.#releaseEarly(preferredLock),
      renew: () => (this.#renewLeases() ? `renews its leases at ${node}` : null),
      hangUp: () => this.#hangUp(),
      giveUp: () => this.#giveUp(preferredLock),
      closeSession: () => this.#closeSession(),
      reuseSession: () => this.#reuseSession(preferredLock),
      kill: () => this.#kill(),
    }
    const formerNode = this.#node
    this.#node = node
    const action = actions[kind]()
    if (action === null) this.#node = formerNode
    return action
  }

  /** Sends the last successful call of this kind again. Returns that in words, or null if there is no such call. */
  repeat(kind: RepeatStep['call'], node: NodeId): string | null {
    const call = this.#succeeded.get(kind)
    if (call === undefined) return null
    this.#node = node
    this.#send({ ...call, isRetry: true })
    return `sends its last ${callsInWords[kind]} again, to ${node}`
  }

  #retry(preferred: string): string | null {
    const request = this.#requestFor(preferred, ({ attempts }) => attempts.length > 0)
    if (request === undefined) return null
    for (const attempt of request.attempts) this.#recorder.hangUp(attempt)
    this.#attempt(request)
    return `disconnects, and retries its request for lock ${request.lock} at ${this.#node}`
  }

  #releaseEarly(preferred: string): string | null {
    const request = this.#requestFor(preferred, (each) => grantOf(each) !== null)
    if (request === undefined) return null
    this.#release(request)
    return `releases lock ${request.lock} at ${this.#node}`
  }

  #hangUp(): string | null {
    const call = [...this.#openCalls].find(isPending)
    if (call === undefined) return null
    this.#recorder.hangUp(call)
    return `disconnects from its oldest call, at ${call.node}`
  }

  #giveUp(preferred: string): string | null {
    const request = this.#requestFor(preferred, () => true)
    if (request === undefined) return null
    for (const attempt of request.attempts) this.#recorder.hangUp(attempt)
    this.#requests.delete(request.lock)
    return `disconnects, and forgets its request for lock ${request.lock}`
  }

  #closeSession(): string | null {
    const session = this.#session?.id ?? null
    if (session === null) return null
    this.#send({ kind: 'closeSession', session })
    this.#endSession()
    return `closes its session at ${this.#node}`
  }

  #reuseSession(lock: string): string | null {
    const session = this.#endedSession
    if (session === null) return null
    this.#send({ kind: 'renewSession', session })
    this.#send({ kind: 'acquire', lock, requestId: this.#nextRequestId(), session, waitMs: 0, pollMs: 0 })
    return `renews its former session at ${this.#node}, and requests lock ${lock} in it`
  }

  #kill(): string | null {
    if (this.isIdle) return null
    for (const call of this.#openCalls) this.#recorder.hangUp(call)
    this.#openCalls.clear()
    this.#forgetRequests()
    return 'is killed, and starts again without its locks'
  }

  /** Stops renewing, and releases every lock as soon as the client has it. */
  finish(): void {
    this.#renewAt = Infinity
    for (const request of this.#requests.values()) request.usage = { ...request.usage, holdMs: 0 }
  }

  // ---- what the client does by itself

  /** Handles the responses that have arrived, and sends whatever is due. */
  act(): void {
    const { now } = this.#recorder
    for (const call of [...this.#openCalls]) {
      // A finishing client waits for its responses, so that the checker notices if one never comes.
      if (this.#renewAt < Infinity && isOverdue(call, now)) this.#recorder.hangUp(call)
      if (!isPending(call)) this.#handleEnd(call)
    }
    for (const request of [...this.#requests.values()]) {
      const grant = grantOf(request)
      if (grant === null && !request.attempts.some(isPending)) this.#keepWaiting(request)
      else if (grant !== null && now >= grant.receivedAt + (request.usage.holdMs ?? Infinity)) this.#release(request)
    }
    if (now < this.#renewAt) return
    this.#renewAt = (Math.floor(now / renewalIntervalMs) + 1) * renewalIntervalMs
    this.#renewLeases()
  }

  #handleEnd(call: Call): void {
    this.#openCalls.delete(call)
    const result = resultOf(call)
    if (result === null && call.node === this.#node) this.#moveOn()
    if (showsLease(call) || result?.kind === 'released' || result?.kind === 'done') this.#succeeded.set(call.kind, call)
    if (call === this.#session?.opening) {
      if (result === null) this.#session.opening = null
      else if (result.kind === 'sessionOpened') this.#session.id = result.session
      else this.#session = null
    } else if (call.kind === 'release' || call.kind === 'closeSession') {
      if (result === null) this.#send({ ...call, isRetry: true })
    } else if (showsSessionEnd(call)) {
      if ('session' in call && call.session === this.#session?.id) this.#endSession()
    } else if (result?.kind === 'rejected' && 'lock' in call) {
      const request = this.#requests.get(call.lock)
      if (request !== undefined && isOfRequest(call, request)) this.#requests.delete(call.lock)
    }
  }

  #keepWaiting(request: LockRequest): void {
    const { now } = this.#recorder
    const queued = request.attempts.findLast((attempt) => queuedSequenceOf(attempt) !== null)
    // Once the wait may have timed out, only another attempt can tell.
    if (!this.#readsWhileQueued || queued === undefined || now >= queued.tracked.sentAt + request.usage.waitMs)
      return this.#attempt(request)
    const lastReadAt = request.reads.at(-1)?.tracked.sentAt ?? -Infinity
    if (now >= lastReadAt + readIntervalMs)
      request.reads.push(this.#recorder.read(this.#node, request.lock, { follows: queued }))
  }

  /** Sends an attempt for the request, or first opens the session that it needs. */
  #attempt(request: LockRequest): void {
    if (this.#usesSessions) {
      this.#session ??= { requestId: this.#nextRequestId(), opening: null, id: null }
      this.#session.opening ??= this.#send({ kind: 'openSession', requestId: this.#session.requestId })
    }
    if (this.#session?.id === null) return
    const { id: requestId, lock, usage } = request
    const session = this.#session?.id ?? null
    const { waitMs, polls } = usage
    const pollMaxMs = this.#readsWhileQueued ? 0 : shortPollMs
    const pollMs = polls ? Math.min(pollMaxMs, waitMs) : waitMs
    request.attempts.push(this.#send({ kind: 'acquire', lock, requestId, session, waitMs, pollMs }))
  }

  #release(request: LockRequest): void {
    const grant = grantOf(request)
    if (grant === null) return
    this.#requests.delete(request.lock)
    this.#hasHeldLock = true
    this.#send({ kind: 'release', lock: request.lock, token: grant.token })
  }

  /** Returns whether the client has a lease. */
  #renewLeases(): boolean {
    const session = this.#session?.id ?? null
    if (session !== null) {
      this.#send({ kind: 'renewSession', session })
      return true
    }
    let hasLease = false
    for (const request of this.#requests.values()) {
      const grant = grantOf(request)
      if (grant === null) continue
      this.#send({ kind: 'renewGrant', lock: request.lock, token: grant.token })
      hasLease = true
    }
    return hasLease
  }

  #send(request: Request & Pick<Call, 'isRetry'>): Call {
    const call = this.#recorder.send(this.name, this.#node, request)
    this.#openCalls.add(call)
    return call
  }

  #moveOn(): void {
    const next = (this.#reachable.indexOf(this.#node) + 1) % this.#reachable.length
    this.#node = this.#reachable[next] ?? this.#node
  }

  #endSession(): void {
    this.#endedSession = this.#session?.id ?? null
    this.#forgetRequests()
  }

  #forgetRequests(): void {
    this.#session = null
    this.#requests.clear()
  }

  /** The request for the preferred lock if it qualifies, or else the oldest one that does. */
  #requestFor(preferred: string, qualifies: (request: LockRequest) => boolean): LockRequest | undefined {
    const requests = [...this.#requests.values()].filter(qualifies)
    return requests.find(({ lock }) => lock === preferred) ?? requests[0]
  }

  /** The ID is long enough for the API, and easy to recognize. */
  #nextRequestId(): string {
    this.#requestCount++
    return `${this.name}-${this.#requestCount}-0000000000000000`
  }
}

function grantOf(request: LockRequest): Grant | null {
  const { attempts, reads } = request
  if (request.grant === undefined && reportsGrant(attempts, reads)) request.grant = grantsOf(attempts, reads)[0]
  return request.grant ?? null
}

function isOfRequest(call: Call, request: LockRequest): boolean {
  return call.kind === 'renewGrant' ? call.token === grantOf(request)?.token : request.attempts.includes(call)
}

function isOverdue(call: Call, now: number): boolean {
  return now >= call.tracked.sentAt + timeoutMs + (call.kind === 'acquire' ? call.pollMs : 0)
}
