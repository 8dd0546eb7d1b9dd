// A client that uses `holdfast/client` as an application would, and records the last time at which each lock's abort
// signal had definitely not fired. It does not call the library while holding a lock, because any call checks the clock
// and could fire the signal itself.
import { setTimeout as pause } from 'node:timers/promises'
import type { ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { processEnvironment } from '../../../../src/client/environment.ts'
import { isHoldfastError, LockClient } from '../../../../src/client/index.ts'
import type { Lock, Session } from '../../../../src/client/index.ts'
import type { ChaosClientOptions } from './records.ts'
import { instant } from './instant.ts'

const ttlMs = 4000
const checkEveryMs = 20

/** Error codes that are expected while faults are being injected. */
const expectedErrors = new Set([
  ...['unreachable', 'outcome_unknown', 'no_leader', 'overloaded', 'lock_held', 'wait_timeout', 'already_released'],
  ...['lock_lost', 'session_ended', 'session_unknown', 'closed'],
])

export class LibraryClient implements AsyncDisposable {
  readonly #setup: ChaosClientOptions
  readonly #client: LockClient
  /** The id of the latest acquire request. An instance runs one acquire at a time. */
  #requestId = ''

  constructor(setup: ChaosClientOptions) {
    this.#setup = setup
    const options = { endpoints: setup.endpoints, owner: setup.name, ttlMs }
    const environment = processEnvironment(options)
    this.#client = new LockClient(options, {
      ...environment,
      exchange: (request) => {
        this.#recordRequest(request)
        return environment.exchange(request)
      },
    })
  }

  /**
   * The history needs requests, not calls of `acquire`. If a grant's response is lost and the grant ends, the library
   * sends a new request, so that one call holds the lock twice.
   */
  #recordRequest({ path, body }: ExchangeRequest): void {
    const [, lock] = /^\/v1\/locks\/([^/]+)\/acquire$/.exec(path) ?? []
    const { requestId } = Object(body)
    if (lock === undefined || requestId === this.#requestId) return
    this.#requestId = requestId
    this.#setup.tell({ kind: 'asks', call: requestId, lock: decodeURIComponent(lock) })
  }

  /** Repeatedly acquires locks without a session. */
  async work(isOver: () => boolean): Promise<void> {
    while (!isOver()) await this.#use(this.#client, isOver)
  }

  /** Repeatedly acquires locks in a session, and opens a new session after ten locks. */
  async workInSessions(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const session = await this.#try(() => this.#client.session())
      for (let uses = 10; session?.signal.aborted === false && uses > 0 && !isOver(); uses--)
        await this.#use(session, isOver)
      await this.#try(async () => session?.close())
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.close()
  }

  async #use(from: LockClient | Session, isOver: () => boolean): Promise<void> {
    const { random, locks, tell } = this.#setup
    const lock = random.pick(locks)
    const held = await this.#try(() => from.acquire(lock, { waitMs: 3000 }))
    if (held === null) return
    tell({ kind: 'granted', call: this.#requestId, token: held.token, until: instant() + held.remainingMs() })
    if (await this.#hold(held, isOver)) await this.#release(held)
    await pause(random.exponential(200))
  }

  /** Returns whether the lock is still held at the end. */
  async #hold({ token, signal }: Lock, isOver: () => boolean): Promise<boolean> {
    const { random, tell } = this.#setup
    // Sometimes hold the lock for so long that a fault will probably cause its loss.
    const end = instant() + (random.chance(0.3) ? random.between(10_000, 20_000) : random.exponential(400))
    // The abort signal fires from a timer, and timers fire in deadline order. So after each sleep, the signal had not
    // been due before that sleep was. Its exact deadline is unknown, but is later than the second-to-last check.
    let surely = 0
    let beforeLast = 0
    let last = instant()
    while (last < end && !isOver()) {
      await pause(checkEveryMs)
      if (signal.aborted) break
      surely = beforeLast
      beforeLast = last
      last = instant()
    }
    tell({ kind: 'counts', token, until: surely })
    if (signal.aborted) this.#lost(token, signal.reason)
    return !signal.aborted
  }

  async #release(held: Lock): Promise<void> {
    const { tell } = this.#setup
    const { name: lock, token } = held
    tell({ kind: 'releases', lock, token })
    try {
      await held.release()
      tell({ kind: 'released', token })
    } catch (error) {
      if (isHoldfastError(error) && error.code === 'lock_lost') this.#lost(token, error)
      else await this.#handleError(error)
    }
  }

  #lost(token: number, reason: unknown): void {
    const endedBy = isHoldfastError(reason) && reason.code === 'lock_lost' ? (reason.details.endedBy ?? null) : null
    this.#setup.tell({ kind: 'over', token, endedBy, why: String(reason) })
  }

  /** Runs a call and returns null if it fails. Unexpected errors are recorded as violations. */
  async #try<Result>(act: () => Promise<Result>): Promise<Result | null> {
    try {
      return await act()
    } catch (error) {
      await this.#handleError(error)
      return null
    }
  }

  async #handleError(error: unknown): Promise<void> {
    const { name, tell } = this.#setup
    if (!isHoldfastError(error) || !expectedErrors.has(error.code))
      tell({ kind: 'strange', what: `${name} got ${String(error)}` })
    await pause(100)
  }
}
