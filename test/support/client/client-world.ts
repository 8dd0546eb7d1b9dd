// A client and a real one-member node in one process, without sockets. What the client sends is injected into the HTTP
// server; a test sees every exchange, and can delay it or let it fail. Nothing renews leases here: a test says when one
// is lost. Time is real but nothing waits for it, because TTLs are long.
import type { Test } from 'tap'
import { elapsedMs, systemClock } from '../../../src/client/shared/clock.ts'
import { HoldfastError } from '../../../src/client/shared/errors.ts'
import { ExchangeError, knownWords } from '../../../src/client/calls/exchange.ts'
import type { ExchangeAnswer, ExchangeRequest } from '../../../src/client/calls/exchange.ts'
import type { LeaseManager, LeaseHandle, RenewalOptions, Lease } from '../../../src/client/renewal/lease-manager.ts'
import { LockClient } from '../../../src/client/lock-client.ts'
import type { Environment } from '../../../src/client/renewal/environment.ts'
import type { ClientOptions } from '../../../src/client/shared/types.ts'
import { ask, eventually, get } from '../../http/calling.ts'
import { startOneMember } from '../../http/one-member.ts'
import type { OneMember } from '../../http/one-member.ts'

/** What a test does with an exchange. `go` passes the request to the node and returns its answer. */
export type Meddling = (request: ExchangeRequest, go: () => Promise<ExchangeAnswer>) => Promise<ExchangeAnswer>

export interface WatchedLease extends Lease {
  isForgotten: boolean
  isRunningOut: boolean
  /** The lease manager reports it as lost. */
  lose(): void
  /** Its deadline has passed, but no timer has fired yet. */
  runOut(): void
}

export class ManualLeaseManager implements LeaseManager {
  readonly all: WatchedLease[] = []
  options: RenewalOptions | null = null
  isClosed = false

  /** The leases that are kept right now. */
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
      runOut: () => {
        isOver = true
      },
    }
    this.all.push(watched)
    const leftMs = (): number => lease.validForMs - elapsedMs({ from: lease.sentAt, to: systemClock.now() })
    return {
      remainingMs: () => (isOver || watched.isForgotten ? 0 : leftMs()),
      valid: () => ({ from: lease.sentAt, ms: isOver ? 0 : lease.validForMs }),
      forget: () => {
        watched.isForgotten = true
      },
      letRunOut: () => {
        watched.isRunningOut = true
      },
    }
  }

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
  meddle(meddling: Meddling | null): void
  holders(lock: string): Promise<readonly string[]>
  /** Waits until `count` requests are queued for the lock. */
  queued(lock: string, count: number): Promise<true>
  /** Waits until nobody holds the lock or waits for it. */
  free(lock: string): Promise<true>
}

export async function startWorld(t: Test, options: Partial<ClientOptions> = {}): Promise<World> {
  const member = await startOneMember()
  const { app } = member
  const leases = new ManualLeaseManager()
  const sent: string[] = []
  let meddling: Meddling | null = null
  const clients: LockClient[] = []

  const exchange = (request: ExchangeRequest): Promise<ExchangeAnswer> => {
    sent.push(`${request.method} ${request.path}`)
    const go = () => inject(member, request)
    return untilGivenUp(meddling === null ? go() : meddling(request, go), request)
  }
  const create = (given: Partial<ClientOptions>, ofClient: ManualLeaseManager): LockClient => {
    const setup = { endpoints: ['http://node.invalid:7101'], owner: 'tester', ...options, ...given }
    const client = new LockClient(setup, environment(exchange, ofClient))
    clients.push(client)
    return client
  }
  t.teardown(async () => {
    meddling = null
    await Promise.all(clients.map((client) => client.close()))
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
    meddle: (next) => {
      meddling = next
    },
    holders,
    queued: (lock, count) => eventually(async () => ((await queueLength(lock)) === count ? true : null)),
    free: (lock) =>
      eventually(async () => ((await queueLength(lock)) === 0 && (await holders(lock)).length === 0 ? true : null)),
  }
}

function environment(exchange: Environment['exchange'], leases: ManualLeaseManager): Environment {
  let last = 0
  return {
    clock: systemClock,
    setTimer: (delayMs, fire) => {
      const timer = setTimeout(fire, delayMs)
      return { cancel: () => clearTimeout(timer) }
    },
    random: Math.random,
    randomId: () => `${Math.floor(Math.random() * 1e15)}`.padStart(24, '0') + `${++last}`.padStart(8, '0'),
    exchange,
    wallClock: () => 0,
    createLeaseManager: (options) => {
      leases.options = options
      return leases
    },
    close: () => {},
  }
}

async function inject({ app }: OneMember, { method, path, body }: ExchangeRequest): Promise<ExchangeAnswer> {
  const headers = { 'holdfast-api': knownWords }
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

/** Rejects when the exchange is given up or takes too long, even if the answer is still to come. */
function untilGivenUp(answer: Promise<ExchangeAnswer>, request: ExchangeRequest): Promise<ExchangeAnswer> {
  const { signal, timeoutMs } = request
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(new ExchangeError('aborted', 'given up', { mayBeDone: true }))
    if (signal?.aborted === true) onAbort()
    const timer = setTimeout(() => reject(new ExchangeError('silent', 'no answer', { mayBeDone: true })), timeoutMs)
    signal?.addEventListener('abort', onAbort, { once: true })
    const done = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
    }
    answer.finally(done).then(resolve, reject)
  })
}

/** No answer arrives, and the client cannot know whether the request did. */
export const lost: Meddling = ({ endpoint }) =>
  Promise.reject(new ExchangeError('lost', `${endpoint}: the test cut the connection`, { mayBeDone: true }))

/** A promise and the function that resolves it. */
export function gate(): { readonly opened: Promise<void>; open(): void } {
  let open: () => void = () => {}
  const opened = new Promise<void>((resolve) => {
    open = resolve
  })
  return { opened, open: () => open() }
}
