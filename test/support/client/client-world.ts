// Runs a client and a real single-node cluster in one process, without sockets. Requests are injected into the HTTP
// server, and a test can observe, delay or fail each one. Leases are not renewed; the test decides when one is lost.
// The clients use a virtual clock, so that short timeouts do not depend on the machine's load.
import type { Test } from 'tap'
import { elapsedMs } from '../../../src/client/runtime/clock.ts'
import type { Clock } from '../../../src/client/runtime/clock.ts'
import { HoldfastError } from '../../../src/client/types/errors.ts'
import { ExchangeError, clientApiVersion } from '../../../src/client/connections/exchange.ts'
import type { ExchangeResponse, ExchangeRequest } from '../../../src/client/connections/exchange.ts'
import type {
  LeaseManager,
  LeaseHandle,
  RenewalOptions,
  Lease,
} from '../../../src/client/leases/renewal/lease-manager.ts'
import { LockClient } from '../../../src/client/lock-client.ts'
import type { Environment } from '../../../src/client/leases/context.ts'
import type { ClientOptions } from '../../../src/client/types/locks.ts'
import { ask, eventually, get } from '../http/calling.ts'
import { startOneMember } from '../http/one-member.ts'
import type { OneMember } from '../http/one-member.ts'
import { VirtualEnvironment } from './virtual-environment.ts'
import { createSeededRandom } from '../../../src/testing/random.ts'

/** Intercepts an exchange. `go` forwards the request to the node and returns its response. */
export type Interceptor = (request: ExchangeRequest, go: () => Promise<ExchangeResponse>) => Promise<ExchangeResponse>

export interface WatchedLease extends Lease {
  isForgotten: boolean
  isRunningOut: boolean
  /** Reports the lease as lost. */
  lose(): void
  /** Simulates that the deadline has passed but no timer has fired yet. */
  runOut(): void
  /** Reports a session renewal with these counts. */
  renew(requests: number, lost: number): void
}

export class ManualLeaseManager implements LeaseManager {
  readonly all: WatchedLease[] = []
  options: RenewalOptions | null = null
  clock: Clock | null = null
  isClosed = false

  /** The leases that have not been forgotten. */
  get held(): readonly WatchedLease[] {
    return this.all.filter(({ isForgotten }) => !isForgotten)
  }

  get last(): WatchedLease {
    const last = this.all.at(-1)
    if (last === undefined) throw new Error('no lease was ever kept')
    return last
  }

  hold(lease: Lease): LeaseHandle {
    let isOver = false
    const watched: WatchedLease = {
      ...lease,
      isForgotten: false,
      isRunningOut: false,
      lose: () => {
        if (isOver || watched.isForgotten) return
        isOver = true
        lease.lost(new HoldfastError('lock_lost', 'the test says that it is lost'))
      },
      renew: (requests, lost) =>
        lease.renewed?.(
          { id: 0, validForMs: lease.validForMs, requests, lost },
          { from: lease.sentAt, ms: lease.validForMs },
        ),
      runOut: () => {
        isOver = true
      },
    }
    this.all.push(watched)
    const leftMs = (): number =>
      lease.validForMs - elapsedMs({ from: lease.sentAt, to: this.clock?.now() ?? lease.sentAt })
    return {
      remainingMs: () => (isOver || watched.isForgotten ? 0 : leftMs()),
      valid: () => ({ from: lease.sentAt, ms: isOver ? 0 : lease.validForMs }),
      forget: () => {
        watched.isForgotten = true
      },
      letExpire: () => {
        watched.isRunningOut = true
      },
    }
  }

  hint(): void {}

  setMembers(): void {}

  moveTo(): void {
    for (const lease of this.held) lease.lose()
  }

  async close(): Promise<void> {
    this.isClosed = true
  }
}

export interface World {
  readonly member: OneMember
  readonly leases: ManualLeaseManager
  /** `METHOD path` of every request sent so far, in order. */
  readonly sent: readonly string[]
  readonly client: LockClient
  /** Another client of the same node, with a lease manager of its own. */
  other(options?: Partial<ClientOptions>, leases?: ManualLeaseManager): LockClient
  intercept(meddling: Interceptor | null): void
  holders(lock: string): Promise<readonly string[]>
  /** Waits until `count` requests are queued for the lock. */
  queued(lock: string, count: number): Promise<true>
  /** Waits until the lock has no holders and no waiters. */
  free(lock: string): Promise<true>
}

export async function startWorld(t: Test, options: Partial<ClientOptions> = {}): Promise<World> {
  const member = await startOneMember()
  const { app } = member
  const leases = new ManualLeaseManager()
  const sent: string[] = []
  let meddling: Interceptor | null = null
  const clients: LockClient[] = []

  const time = new ClientTime()

  const exchange = (request: ExchangeRequest): Promise<ExchangeResponse> => {
    sent.push(`${request.method} ${request.path}`)
    const go = () => time.stopFor(request, inject(member, request))
    return untilAbandoned(time, meddling === null ? go() : meddling(request, go), request)
  }
  const create = (given: Partial<ClientOptions>, ofClient: ManualLeaseManager): LockClient => {
    const setup = { endpoints: ['http://node.invalid:7101'], owner: 'tester', ...options, ...given }
    const client = new LockClient(setup, environment(time, exchange, ofClient))
    clients.push(client)
    return client
  }
  t.teardown(async () => {
    meddling = null
    time.isTearingDown = true
    await Promise.all(clients.map((client) => client.close()))
    time.end()
    await member[Symbol.asyncDispose]()
  })

  const view = async (lock: string) => (await get(app, `/v1/locks/${encodeURIComponent(lock)}`)).body
  const holders = async (lock: string): Promise<readonly string[]> => {
    const { holders } = await view(lock)
    return Array.isArray(holders) ? holders.map((holder: { owner: string }) => holder.owner) : []
  }
  const queueLength = async (lock: string) => (await view(lock))['queueLength']
  return {
    member,
    leases,
    sent,
    client: create({}, leases),
    other: (given = {}, ofOther = new ManualLeaseManager()) => create(given, ofOther),
    intercept: (next) => {
      meddling = next
    },
    holders,
    queued: (lock, count) => eventually(async () => ((await queueLength(lock)) === count ? true : null)),
    free: (lock) =>
      eventually(async () => ((await queueLength(lock)) === 0 && (await holders(lock)).length === 0 ? true : null)),
  }
}

/**
 * A virtual clock that advances one millisecond per tick of a real timer. It pauses while the node handles a request,
 * so every response takes one millisecond, but it keeps running while an acquire waits in a queue.
 */
class ClientTime extends VirtualEnvironment {
  isTearingDown = false
  #requests = 0
  readonly #ticker = setInterval(() => {
    if (this.#requests === 0) this.tick()
  }, 1)

  constructor() {
    super(() => 'silence')
  }

  stopFor({ body }: ExchangeRequest, response: Promise<ExchangeResponse>): Promise<ExchangeResponse> {
    if (Object(body).waitMs > 1000) return response
    this.#requests++
    return response.finally(() => {
      this.#requests--
      setImmediate(() => this.tick())
    })
  }

  end(): void {
    clearInterval(this.#ticker)
  }
}

/** Each client needs a seed of its own, because request ids must be unique. */
let environmentCount = 0

function environment(time: ClientTime, exchange: Environment['exchange'], leases: ManualLeaseManager): Environment {
  return {
    clock: time.clock,
    setTimer: (delayMs, fire) => time.setTimer(delayMs, fire),
    ...createSeededRandom(++environmentCount),
    exchange,
    wallClock: () => 0,
    isTearingDown: () => time.isTearingDown,
    createLeaseManager: (options) => {
      leases.options = options
      leases.clock = time.clock
      return leases
    },
    close: () => {},
  }
}

async function inject({ app }: OneMember, { method, path, body }: ExchangeRequest): Promise<ExchangeResponse> {
  const headers = { 'holdfast-api': clientApiVersion }
  const answer = await ask(app, { method, url: path, headers, ...(body === undefined ? {} : { body }) })
  const leader = answer.headers['holdfast-leader']
  return {
    status: answer.status,
    body: answer.text === '' ? null : answer.body,
    cluster: null,
    leader: typeof leader === 'string' ? leader : null,
    retryAfterMs: null,
  }
}

/** Rejects when the exchange is aborted or times out, even if the response is still pending. */
function untilAbandoned(
  time: ClientTime,
  answer: Promise<ExchangeResponse>,
  request: ExchangeRequest,
): Promise<ExchangeResponse> {
  const { signal, timeoutMs } = request
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(new ExchangeError('aborted', 'given up', { mayBeDone: true }))
    if (signal?.aborted === true) onAbort()
    const timer = time.setTimer(timeoutMs, () => reject(new ExchangeError('silent', 'no answer', { mayBeDone: true })))
    signal?.addEventListener('abort', onAbort, { once: true })
    const done = (): void => {
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
    answer.finally(done).then(resolve, reject)
  })
}

/** Drops the exchange, so that the client cannot know whether the request arrived. */
export const lost: Interceptor = () =>
  Promise.reject(new ExchangeError('lost', 'the test cut the connection', { mayBeDone: true }))

/** A promise and the function that resolves it. */
export function gate(): { readonly opened: Promise<void>; open(): void } {
  let open: () => void = () => {}
  const opened = new Promise<void>((resolve) => {
    open = resolve
  })
  return { opened, open: () => open() }
}
