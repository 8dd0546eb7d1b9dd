// A program that runs the real lock client in a simulated process, on the simulation's connections.
import { assert } from '../../../../src/base/assert.ts'
import type { Endpoint } from '../../../../src/client/connections/endpoint.ts'
import { exchangeOverHttp, ExchangeError } from '../../../../src/client/connections/exchange.ts'
import type { ExchangeResponse, ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { Transports } from '../../../../src/client/connections/transport.ts'
import { LockClient } from '../../../../src/client/lock-client.ts'
import type { Environment } from '../../../../src/client/leases/context.ts'
import { sendBy } from '../../../../src/client/leases/renewal/renewer.ts'
import type { OnLost } from '../../../../src/client/types/locks.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import type { Random } from '../../../support/random.ts'
import type { Trace } from '../engine/trace.ts'
import { findMismatch } from './checks.ts'
import type { ClientProcess } from './client-process.ts'
import type { VirtualProcess } from './simulated-process.ts'
import type { ProxyBehavior } from './connection.ts'
import { LateResponses } from './late-responses.ts'
import type { Exchange } from './late-responses.ts'
import type { ClientNetwork } from './network.ts'

export interface ClientProgramDeps {
  readonly process: ClientProcess
  readonly onLost: OnLost
  readonly ttlMaxMs?: number
  /** Called when the client ends its own process because it has lost a lock. */
  readonly exit: () => void
  readonly random: Random
  readonly network: ClientNetwork
  readonly endpoints: readonly string[]
  readonly proxy: ProxyBehavior
  /** The client does not multiplex: it sends every call as a separate HTTP request. */
  readonly isUnmultiplexed: boolean
  readonly trace: Trace
  /** Whether all faults have ended. */
  readonly isCalm: () => boolean
  readonly broken: (error: unknown) => void
}

/**
 * A call with a shorter timeout than this may time out on a healthy network. It can need a new connection, an upgrade that
 * a proxy declines, and then a plain request. Each message arrives with the slowest of its chunks, which often takes four
 * times the mean delay.
 */
const quickMs = (delayMs: number): number => 500 + 30 * delayMs
/** The allowed lateness of a timeout, because timers fire on whole milliseconds. */
const lateMs = 2

interface OpenCall {
  readonly thread: VirtualProcess
  readonly since: number
  /** The time that the whole call had left at `since`. */
  readonly callLeftMs: number
  /** A wait in the queue for a connection counts only toward the limit of the whole call. */
  wasQueued: boolean
}

export class ClientProgram {
  readonly name: string
  readonly process: ClientProcess
  readonly onLost: OnLost
  readonly client: LockClient
  /** Sends one checked call from the user's thread. */
  readonly exchange: Exchange
  readonly lateResponses: LateResponses
  #requests = 0
  readonly #deps: ClientProgramDeps
  readonly #open = new Map<ExchangeRequest, OpenCall>()
  #isClosed = false

  constructor(deps: ClientProgramDeps) {
    const { process, onLost, endpoints, random, exit: end } = deps
    this.name = process.main.name
    this.process = process
    this.onLost = onLost
    this.#deps = deps
    const chance = createSeededRandom(random.whole(0, 2 ** 31))
    const ttlMs = random.whole(1000, deps.ttlMaxMs ?? 6000)
    this.lateResponses = new LateResponses(random.fork('late responses'), ttlMs)
    const calls = this.#exchanges(process.main)
    this.exchange = calls.exchange
    const renewals = this.#exchanges(process.renewal)
    const environment: Environment = {
      clock: process.clock,
      setTimer: (delayMs, fire) => process.main.setTimer(delayMs, fire),
      random: () => chance.random(),
      randomId: () => chance.randomId(),
      exchange: calls.exchange,
      wallClock: () => Math.floor(process.main.now()),
      createLeaseManager: (options) => {
        const send = sendBy(renewals.exchange)
        const leases = process.createLeaseManager(options, { random: () => chance.random(), send, end })
        calls.exchanges.onHint = (hint) => leases.hint(hint)
        return leases
      },
      close: () => {
        this.#isClosed = true
        calls.exchanges.close()
        renewals.exchanges.close()
      },
    }
    const options = {
      ...{ endpoints, owner: this.name, onLost, ttlMs, timeoutMs: 5000 },
      ...{ followLeader: random.chance(0.8), onTrouble: () => {} },
    }
    this.client = new LockClient(options, environment)
  }

  /** Returns a unique owner or session name that identifies this program in the lock table. */
  nextOwner(): string {
    return `${this.name}.${this.#deps.isCalm() ? 'calm' : 'rough'}.${++this.#requests}`
  }

  /** Whether this program created `owner` after the faults ended. */
  createdAfterHealing(owner: string | null): boolean {
    return owner?.startsWith(`${this.name}.calm.`) === true
  }

  /**
   * Programs revoke only during the faults: a revoked lock may stay until its deadline, and afterwards nothing may be
   * left behind.
   */
  get mayRevoke(): boolean {
    return !this.#deps.isCalm()
  }

  /** Calls that have no response yet. */
  get open(): readonly ExchangeRequest[] {
    return [...this.#open.keys()]
  }

  /** Terminates the process as SIGKILL does. */
  end(): void {
    for (const thread of this.process.threads) {
      thread.end()
      this.#deps.network.ended(thread)
    }
    this.#open.clear()
  }

  #exchanges(thread: VirtualProcess): { readonly exchange: Exchange; readonly exchanges: Transports } {
    const { network, proxy, isUnmultiplexed } = this.#deps
    const deps = network.depsFor(thread, proxy)
    const { endpoints } = deps
    for (const endpoint of this.#deps.endpoints) this.#watchQueue(thread, endpoint, endpoints.of(endpoint))
    const exchanges = new Transports(deps)
    const alone: Exchange = (request) => exchangeOverHttp(request, endpoints.of(request.endpoint), deps)
    const exchange: Exchange = isUnmultiplexed ? alone : (request) => exchanges.exchange(request)
    return {
      exchange: this.lateResponses.delaying(thread, (request) => this.#watch(thread, request, exchange)),
      exchanges,
    }
  }

  #watchQueue(thread: VirtualProcess, endpoint: string, parsed: Endpoint): void {
    const sendUnwatched = parsed.send
    const send: Endpoint['send'] = (options, ticket) => {
      const sent = sendUnwatched(options, ticket)
      for (const [request, call] of this.#open) {
        const isSameCall = call.thread === thread && request.endpoint === endpoint && request.path === options.path
        if (isSameCall && ticket.wasQueued) call.wasQueued = true
      }
      return sent
    }
    Object.assign(parsed, { send })
  }

  async #watch(thread: VirtualProcess, request: ExchangeRequest, exchange: Exchange): Promise<ExchangeResponse> {
    const { broken, trace, endpoints, isCalm, network } = this.#deps
    const hasReason = !isCalm() || request.timeoutMs < quickMs(network.delayMs)
    const call = `${thread.name} n${endpoints.indexOf(request.endpoint) + 1} ${request.method} ${request.path}`
    trace.note(call)
    if (this.#isClosed) broken(new Error(`${call}, although the client is closed`))
    const since = thread.now()
    const { callLimit } = request
    const callLeftMs = callLimit === undefined ? 0 : callLimit.from.monotonicMs + callLimit.ms - since
    this.#open.set(request, { thread, since, callLeftMs, wasQueued: false })
    try {
      const answer = await exchange(request)
      trace.note(`${call}: ${answer.status} ${codeIn(answer)}`)
      const contradiction = findMismatch(request, answer)
      if (contradiction !== null) broken(new Error(`an answer to another call: ${contradiction}`))
      return answer
    } catch (error) {
      trace.note(`${call}: ${error instanceof ExchangeError ? error.kind : String(error)}`)
      // Nodes send only valid responses, and the simulated proxies corrupt only the response to the HTTP Upgrade
      // request.
      if (!(error instanceof ExchangeError) || /invalid response|bad_answer/.test(`${error.kind} ${error.message}`)) {
        broken(error)
      } else if (!hasReason && !this.#isClosed && !thread.hasExited && error.kind !== 'aborted') {
        broken(new Error(`${call} had no answer, although nothing fails: ${error.message}`))
      }
      throw error
    } finally {
      this.#open.delete(request)
    }
  }

  /** Checks that every call ends within its timeout or, if the process was paused, as soon as it resumes. */
  check(): void {
    const { network } = this.#deps
    for (const [{ endpoint, method, path, timeoutMs }, { thread, since, callLeftMs, wasQueued }] of this.#open) {
      if (!thread.isRunning || thread.now() === thread.resumedAt) continue
      const passedMs = thread.now() - since
      const call = `${thread.name}: ${method} ${path}`
      const limitMs = wasQueued ? Math.max(timeoutMs, callLeftMs) : timeoutMs
      assert(passedMs <= limitMs + lateMs, () => `${call} has no end after ${passedMs} of ${limitMs} ms`)
      assert(network.has(thread, endpoint), () => `${call} waits, although its connection has ended`)
    }
  }
}

function codeIn({ body }: ExchangeResponse): string {
  if (typeof body !== 'object' || body === null) return ''
  if ('code' in body) return String(body.code)
  return 'token' in body ? `token ${String(body.token)}` : ''
}
