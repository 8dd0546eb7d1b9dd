// What the callers in methods.ts have in common: random options for their calls, and work that holds locks for a random time and
// tells the checks what it believes. The work does not react to the loss of a lock.
import { assert } from '../../../../src/base/assert.ts'
import { ExchangeError } from '../../../../src/client/connections/exchange.ts'
import { isHoldfastError } from '../../../../src/client/types/errors.ts'
import type { AcquireOptions, ClientLock, Lock, LockSession, ShareOptions } from '../../../../src/client/types/locks.ts'
import type { Random } from '../../../support/random.ts'
import type { Handle, HolderChecks } from './checks.ts'
import type { ClientProgram } from './client-program.ts'

/** Error codes that a call may end with during faults. Any other error is a bug. */
const expectedCodes: ReadonlySet<string> = new Set([
  'wait_timeout',
  'lock_held',
  'aborted',
  'closed',
  'unreachable',
  'outcome_unknown',
  'no_leader',
  'lock_lost',
  'session_ended',
  'token_stale',
  'attempts_exhausted',
  'run_missed',
])

/** Error codes which guarantee that the request neither holds the lock nor is queued. */
const noEffectCodes: ReadonlySet<string> = new Set(['wait_timeout', 'lock_held', 'unreachable', 'no_leader'])

/** After the faults, a call in the background may still time out (5 s) and back off (1 s) before its retry succeeds. */
const cleanupMs = 15_000
const cleanupCheckMs = 250

export interface HolderDeps {
  readonly program: ClientProgram
  readonly random: Random
  readonly beliefs: HolderChecks
  readonly locks: readonly string[]
  readonly endpoints: readonly string[]
  /** The mean hold times to choose from. */
  readonly holdsMs: readonly number[]
  readonly isLongLived: boolean
  /** Whether all faults have ended. */
  readonly isCalm: () => boolean
  /** Receives a failure in a callback, which the client would swallow. */
  readonly broken: (error: unknown) => void
}

/** The calls of a program so far, and those that wait for a lock now. */
export interface CallCounts {
  calls: number
  waiting: number
}

type Options = Pick<AcquireOptions, 'signal' | 'maxHoldMs'> & { readonly owner: string }

export class Holder {
  readonly random: Random
  readonly #deps: HolderDeps
  readonly #counts: CallCounts
  readonly #method: string

  constructor(deps: HolderDeps, counts: CallCounts, method = '') {
    this.random = deps.random
    this.#deps = deps
    this.#counts = counts
    this.#method = method
  }

  /** Counts a call, and returns a holder whose grants are attributed to its method. */
  through(method: string): Holder {
    this.#counts.calls++
    return new Holder(this.#deps, this.#counts, method)
  }

  lock(): string {
    return this.random.pick(this.#deps.locks)
  }

  locks(): readonly string[] {
    return [...new Set([this.lock(), this.lock(), this.lock()])]
  }

  /** The owner is unique, and identifies the request in the lock table. */
  options(): Options {
    const { random, program } = this.#deps
    return {
      owner: program.nextOwner(),
      signal: random.chance(0.3) ? this.#abortIn(random.exponential(random.pick([3, 30, 1000]))) : undefined,
      maxHoldMs: random.chance(0.1) ? random.whole(1000, 6000) : undefined,
    }
  }

  /** For a wait without a time limit, the client opens a dedicated session. */
  wait(): Pick<AcquireOptions, 'waitMs' | 'signal' | 'onQueued'> {
    return this.random.chance(0.15) ? { waitMs: Infinity, signal: this.stopSignal() } : this.limitedWait()
  }

  limitedWait(): Pick<AcquireOptions, 'waitMs' | 'onQueued'> {
    // A caller that asks for its position polls in another way.
    const onQueued = this.random.chance(0.25) ? () => {} : undefined
    return { waitMs: this.random.pick([0, 100, 500, 3000, 8000]), onQueued }
  }

  mode(): ShareOptions {
    return this.random.chance(0.8) ? {} : this.random.pick<ShareOptions>([{ mode: 'shared' }, { limit: 2 }])
  }

  stopSignal(): AbortSignal {
    return this.#abortIn(this.#lifetimeMs())
  }

  /** Waits for as long as a worker or a candidate runs. */
  linger(): Promise<undefined> {
    return this.sleep(this.#lifetimeMs())
  }

  /** Runs a call that only acquires, so that its rejection says that the request has left nothing behind. */
  async request<Result>(ask: (options: Options) => Promise<Result>): Promise<Result> {
    const options = this.options()
    this.#counts.waiting++
    try {
      const result = await ask(options)
      if (result === null) this.#recordRejection(options.owner)
      return result
    } catch (error) {
      if (isHoldfastError(error) && noEffectCodes.has(error.code)) this.#recordRejection(options.owner)
      throw error
    } finally {
      this.#counts.waiting--
    }
  }

  /** Acquires a lock as another program would, for `adopt`. Returns its token, or null if that fails. */
  async acquireOverHttp(name: string): Promise<number | null> {
    const { program, random, endpoints } = this.#deps
    const path = `/v1/locks/${encodeURIComponent(name)}/acquire`
    try {
      const request = { endpoint: random.pick(endpoints), path, body: { ttlMs: 1000 }, timeoutMs: 5000 }
      const { status, body } = await program.exchange({ method: 'POST', ...request })
      return status === 200 ? Object(body).token : null
    } catch (error) {
      if (error instanceof ExchangeError) return null
      throw error
    }
  }

  readonly work = async ({ lock, signal }: { lock: ClientLock; signal: AbortSignal }): Promise<void> => {
    await this.hold([lock], { signal })
  }

  /** Holds a lock, sometimes changes it meanwhile, and releases it. */
  async use(lock: ClientLock): Promise<void> {
    const calls = [this.hold([lock], lock)]
    if (this.random.chance(0.1)) calls.push(lock.proclaim({ step: 1 }))
    if (this.random.chance(0.1) && lock.mode === 'exclusive') calls.push(lock.downgrade())
    await this.all(calls)
    await lock.release()
  }

  async hold(locks: readonly Lock[], handle: Handle): Promise<void> {
    const { program, random, beliefs, holdsMs, broken } = this.#deps
    try {
      beliefs.methods.add(this.#method)
      for (const lock of locks) beliefs.begins({ lock, program, handle, isPolled: random.chance(0.3) })
      await this.sleep(Math.min(8000, random.exponential(random.pick(holdsMs))))
      for (const lock of locks) beliefs.ends(lock)
    } catch (error) {
      broken(error)
    }
  }

  /**
   * Call it when all calls of the session have ended. Its renewals would keep an abandoned request or grant alive forever, so
   * the client must end them, however long an outage lasts (L1). Closing the session at once would hide them.
   */
  async keepUntilEmpty({ id, signal }: LockSession): Promise<void> {
    const { beliefs, isLongLived, isCalm } = this.#deps
    if (!isLongLived) return
    for (let calmMs = 0; !signal.aborted && beliefs.requestsOf(id).length > 0;) {
      assert(calmMs < cleanupMs, () => `L1: session ${id} keeps the abandoned ${beliefs.requestsOf(id).join(', ')}`)
      await this.sleep(cleanupCheckMs)
      if (isCalm()) calmMs += cleanupCheckMs
    }
  }

  /** Waits until all calls have ended, and reports their unexpected errors. */
  async all(calls: readonly Promise<unknown>[]): Promise<void> {
    await Promise.all(calls.map((call) => call.catch(this.onError)))
  }

  readonly onError = (error: unknown): void => {
    if (!isHoldfastError(error) || !expectedCodes.has(error.code)) this.#deps.broken(error)
  }

  sleep(ms: number): Promise<undefined> {
    return new Promise((resolve) => void this.#deps.program.process.main.setTimer(ms, () => resolve(undefined)))
  }

  /**
   * Records a rejection only after the faults have ended. During faults an earlier attempt of the request may still be
   * in flight; it gets the lock if that is free by then, and the client withdraws it.
   */
  #recordRejection(owner: string): void {
    const { program, beliefs } = this.#deps
    if (program.createdAfterHealing(owner)) beliefs.refused(owner)
  }

  #lifetimeMs(): number {
    return Math.min(8000, this.random.exponential(1000))
  }

  #abortIn(ms: number): AbortSignal {
    const controller = new AbortController()
    this.#deps.program.process.main.setTimer(ms, () => controller.abort())
    return controller.signal
  }
}
