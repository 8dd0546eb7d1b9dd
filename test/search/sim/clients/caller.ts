// Sends a simulated client's call to its preferred node or a random one, with a timeout. It checks the response against the
// log (S4), and real-time order (S6): a command that is sent after any client received a response must be later in the log
// than that response, and a read must not be earlier.
import { assert } from '../../../../src/base/assert.ts'
import type { LockName, NodeId, SessionId, Token } from '../../../../src/base/ids.ts'
import type {
  Keys,
  TransactionOptions,
  TransactionResult,
  WatchedKey,
} from '../../../../src/service/redis/key-transaction.ts'
import { isDecided, operations, tagOf } from '../machines/api.ts'
import type { ApiRequest, ApiResponse, OperationName } from '../machines/api.ts'
import type { Exchange, Frontend, KeyRequest, Received, TransactionReply } from '../machines/frontend.ts'
import type { Random } from '../../../support/random.ts'
import { start, wait } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { Timeline } from '../engine/timeline.ts'
import type { HistoryRecorder } from '../../linearizability/recorder.ts'
import type { EventSchedule } from '../scenario/events.ts'
import type { RequestName } from '../checks/guarantees.ts'
import type { LockChecks } from '../checks/lock-checks.ts'
import type { ClientBehavior } from '../scenario/parameters.ts'
import type { IntruderDeps } from './intruder.ts'
import type { CommandWindow } from '../../../../src/service/redis/key-transaction.ts'

/** State that all clients of a simulation share. */
export interface SharedClientState {
  /** The highest log index that any client has seen in a response. */
  ackedIndex: number
  operations: number
  grants: number
  /** For each lock, the latest token that a client has received. */
  readonly tokens: Map<LockName, Token>
  /** For each lock, the latest request without a session. */
  readonly lastRequests: Map<LockName, string>
  /** The session that was opened most recently by any client. */
  lastSession: SessionId | null
  /** Tokens for which a break was requested. Their holders no longer rely on them. */
  readonly broken: Set<Token>
  /** `closing`: clients start no new jobs. `dismissed`: they have also been told to close their sessions. */
  closing: boolean
  dismissed: boolean
}

/** A client's preferred node. */
export interface PreferredNode {
  node: NodeId
}

export interface ClientDeps extends Pick<IntruderDeps, 'leaderTable'> {
  readonly name: string
  /** The client's identity, and the one with which it breaks and revokes locks. Both are null if it has no key. */
  readonly identity: string | null
  readonly operator: string | null
  readonly timeline: Timeline
  readonly schedule: EventSchedule
  readonly random: Random
  readonly frontend: Frontend
  readonly checks: LockChecks
  readonly nodes: readonly NodeId[]
  readonly locks: readonly LockName[]
  readonly style: ClientBehavior
  /**
   * The rate of the client's clock relative to virtual time; null if drift is unbounded, in which case S5 is not
   * checked.
   */
  readonly clockRate: number | null
  readonly shared: SharedClientState
  readonly history: HistoryRecorder
  /**
   * Checks a response's validity guarantee, now and when it ends. Returns the virtual time until which the client
   * relies on it.
   */
  trackGuarantee(promise: {
    token: Token | null
    session: SessionId | null
    sentAt: number
    validForMs: number
  }): number
}

export interface CallOptions {
  /** Default: one of the timeouts of the client's style. */
  readonly timeoutMs?: number
  /** Default: the preferred node or a random one. */
  readonly node?: NodeId
  /** Default: the client's own. */
  readonly identity?: string | null
}

/** The commands that any client may send again at any time. An acquire needs the bookkeeping of its job. */
const repeatable: ReadonlySet<OperationName> = new Set([
  'releaseLock',
  'releaseLocks',
  'renewLock',
  'downgradeLock',
  'proclaim',
  'cancelRequest',
  'breakLock',
  'openSession',
  'renewSession',
  'closeSession',
])

export class Caller {
  readonly #deps: ClientDeps & { readonly home: PreferredNode }

  constructor(deps: ClientDeps & { readonly home: PreferredNode }) {
    this.#deps = deps
  }

  /** Picks the node for the next call: the preferred one or a random one. */
  pickNode(): NodeId {
    const { random, home, nodes } = this.#deps
    return random.chance(0.5) ? home.node : random.pick(nodes)
  }

  transact<T>(call: TransactionOptions & { body: (keys: Keys) => T; timeoutMs: number }): Task<TransactionResult<T>> {
    return this.#callKeys(call.timeoutMs, (request) =>
      this.#deps.frontend.transact(this.pickNode(), { ...call, ...request }),
    )
  }

  watchKey(name: LockName): Task<TransactionResult<readonly WatchedKey[]>> {
    return this.#callKeys(10_000, (request) => this.#deps.frontend.watchKey(this.pickNode(), name, request))
  }

  /** Without a response, the outcome is unknown. */
  *#callKeys<T>(timeoutMs: number, send: (request: KeyRequest<T>) => Exchange): Task<TransactionResult<T>> {
    const { shared, timeline, identity, random } = this.#deps
    shared.operations++
    const after = shared.ackedIndex
    const window = random.chance(0.7) ? windowUntil(timeline, timeline.now + timeoutMs) : undefined
    const { result, index } = yield* wait<TransactionReply<T>>((settle) => {
      const exchange = send({ identity, window, reply: settle })
      timeline.after(timeoutMs, () => {
        exchange.hangUp()
        settle({ result: { kind: 'unknown' }, index: 0 })
      })
    })
    if (result.kind !== 'done') return result
    // A transaction that only reads adds no entry, so it may have the index of the last response.
    assert(index >= after, () => `S6: a transaction ran at entry ${index}, although ${after} was answered before it`)
    shared.ackedIndex = Math.max(shared.ackedIndex, index)
    return result
  }

  *call<Name extends OperationName>(request: ApiRequest<Name>, options: CallOptions = {}): Task<ApiResponse<Name>> {
    const { shared, frontend, timeline, random, style, checks, home, nodes } = this.#deps
    const { node = this.pickNode(), timeoutMs = random.pick(style.timeoutMs), identity = this.#deps.identity } = options
    shared.operations++
    const after = shared.ackedIndex
    if (repeatable.has(request.operation)) this.maybeRetryLate(() => this.call(withNewTag(request), { identity }))
    const checkNotExecuted = checks.executions.called(node, request)
    const hangsUp = random.chance(style.habits.hangUp)
    const response = yield* wait<Received<ApiResponse<Name>>>((settle) => {
      const exchange = frontend.call(node, request, { identity, reply: settle })
      timeline.after(hangsUp ? random.exponential(20) : timeoutMs, () => {
        exchange.hangUp()
        settle({ kind: 'broken' })
      })
    })
    if (response.kind === 'broken' && random.chance(0.5)) home.node = random.pick(nodes)
    if (response.kind === 'notDone') checkNotExecuted()
    const tag = tagOf(request)
    if (tag !== null) checks.responses.responded(tag, response)
    if (tag !== null && response.kind === 'notDone') checks.forwarding.checkNotDone(tag)
    if (!('index' in response)) return response
    const { index } = response
    if (!('command' in operations[request.operation]))
      assert(index >= after, () => `S6: a read saw entry ${index}, but ${after} was answered before`)
    else
      assert(index > after, () => `S6: answered with entry ${index}, although ${after} was answered before it was sent`)
    shared.ackedIndex = Math.max(shared.ackedIndex, index)
    return response
  }

  /** Sometimes runs `retry` much later, as a proxy does that has lost a response. */
  maybeRetryLate(retry: () => Task<unknown>): void {
    const { random, style, timeline, shared } = this.#deps
    if (!random.chance(style.habits.lateRetry)) return
    timeline.after(random.between(0, random.pick([500, style.retryMaxMs])), () => shared.closing || start(retry()))
  }

  /** Repeats a call until the lock table has decided it, at most `tries` times. Returns the last response. */
  *retry<Name extends OperationName>(
    tries: number,
    request: ApiRequest<Name>,
    options: CallOptions = {},
  ): Task<ApiResponse<Name>> {
    const response = yield* this.call(request, options)
    return isDecided(response) || tries === 1 ? response : yield* this.retry(tries - 1, request, options)
  }

  /** Cancels a request, and has the checks verify that it stays canceled. */
  *cancel(name: RequestName): Task {
    const { lock, requestId, session } = name
    const request = { params: { lock, requestId }, query: { session: session ?? undefined } }
    const response = yield* this.retry(3, { operation: 'cancelRequest', ...request }, { timeoutMs: 6000 })
    if (response.kind === 'ok')
      this.#deps.checks.guarantees.cancelled(name, { index: response.index, state: response.body.state })
  }
}

/** Each attempt to open a session has a unique name (checks/responses.ts). */
function withNewTag(request: ApiRequest): ApiRequest {
  return request.operation === 'openSession'
    ? { ...request, body: { ...request.body, name: `${tagOf(request)}+` } }
    : request
}

/** With a window, reads use the log barrier and writes have a time limit. redis/ simulates the real window of a connection. */
function windowUntil(timeline: Timeline, end: number): CommandWindow {
  return {
    timeLeftMs: () => end - timeline.now,
    covers: () => true,
    refresh: (then) => then(),
    wrote: (_, then) => then(),
  }
}
