// The workload of a client program: it acquires locks singly and concurrently, tries locks, opens sessions, revokes
// locks, and aborts calls.
import { isHoldfastError } from '../../../src/client/shared/errors.ts'
import type { Lock } from '../../../src/client/shared/types.ts'
import type { Random } from '../../support/random.ts'
import type { HolderChecks } from './checks.ts'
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
])

/** Error codes which guarantee that the request neither holds the lock nor is queued. */
const noEffectCodes: ReadonlySet<string> = new Set(['wait_timeout', 'lock_held', 'unreachable', 'no_leader'])

export interface WorkloadDeps {
  readonly program: ClientProgram
  readonly random: Random
  readonly beliefs: HolderChecks
  readonly locks: readonly string[]
  /** The mean hold times to choose from. A holder does not react to the loss of its lock. */
  readonly holdsMs: readonly number[]
  readonly isOver: () => boolean
}

export class Workload {
  readonly #deps: WorkloadDeps
  /** Requests that wait for a lock. */
  waiting = 0
  calls = 0

  constructor(deps: WorkloadDeps) {
    this.#deps = deps
  }

  /** Runs until the simulation ends the workload. Rejects if a call fails with an unexpected error. */
  async run(): Promise<void> {
    const { random, isOver } = this.#deps
    while (!isOver()) {
      await this.#sleep(random.exponential(100))
      try {
        await this.#act()
      } catch (error) {
        this.#expect(error)
      }
    }
  }

  #act(): Promise<unknown> {
    const { random, locks } = this.#deps
    const act = random.next()
    if (act < 0.04 && this.#deps.program.mayRevoke) return this.#revoke(random.pick(locks))
    if (act < 0.5) return this.#hold(random.pick(locks))
    if (act < 0.7) return this.#holdMany()
    if (act < 0.8) return this.#try(random.pick(locks))
    if (act < 0.88) return this.#waitLong(random.pick(locks))
    return this.#session()
  }

  async #hold(name: string): Promise<void> {
    const { program, random } = this.#deps
    const waitMs = random.pick([0, 100, 500, 3000, 8000])
    this.waiting++
    const lock = await this.#request((owner) =>
      program.client.acquire(name, { waitMs, owner, signal: this.#signal() }),
    ).finally(() => this.waiting--)
    await this.#use(lock)
  }

  /** Acquires several locks concurrently, so that the requests share one write and the responses may, too. */
  async #holdMany(): Promise<void> {
    const { random, locks } = this.#deps
    const some = locks.filter(() => random.chance(0.5))
    const settled = await Promise.allSettled(some.map((name) => this.#hold(name)))
    for (const one of settled) if (one.status === 'rejected') this.#expect(one.reason)
  }

  /** Rethrows unexpected errors. */
  #expect(error: unknown): void {
    if (!isHoldfastError(error) || !expectedCodes.has(error.code)) throw error
  }

  async #revoke(name: string): Promise<void> {
    this.calls++
    await this.#deps.program.client.revoke(name)
  }

  async #try(name: string): Promise<void> {
    const { client } = this.#deps.program
    const lock = await this.#request((owner) => client.tryAcquire(name, { owner, signal: this.#signal() }))
    if (lock !== null) await this.#use(lock)
  }

  /** Waits without a time limit, for which the client opens a dedicated session. */
  async #waitLong(name: string): Promise<void> {
    const { program, random } = this.#deps
    const signal = this.#abortIn(random.exponential(1000))
    const lock = await this.#request((owner) => program.client.acquire(name, { waitMs: Infinity, owner, signal }))
    await this.#use(lock)
  }

  async #session(): Promise<void> {
    const { program, random, locks } = this.#deps
    this.calls++
    const session = await program.client.session({ name: program.nextOwner(), signal: this.#signal() })
    try {
      const name = random.pick(locks)
      const waitMs = random.pick([500, 3000])
      const lock = await this.#request((owner) => session.acquire(name, { waitMs, owner, signal: this.#signal() }))
      await this.#use(lock)
    } finally {
      await session.close()
    }
  }

  /** Runs a request with a unique owner, which identifies it in the lock table. */
  async #request<Result>(ask: (owner: string) => Promise<Result>): Promise<Result> {
    const owner = this.#deps.program.nextOwner()
    this.calls++
    try {
      const result = await ask(owner)
      if (result === null) this.#recordRejection(owner)
      return result
    } catch (error) {
      if (isHoldfastError(error) && noEffectCodes.has(error.code)) this.#recordRejection(owner)
      throw error
    }
  }

  /**
   * Records a rejection only after the faults have ended. During faults an earlier attempt of the request may still be
   * in flight; it gets the lock if that is free by then, and the client withdraws it.
   */
  #recordRejection(owner: string): void {
    const { program, beliefs } = this.#deps
    if (program.createdAfterHealing(owner)) beliefs.refused(owner)
  }

  async #use(lock: Lock): Promise<void> {
    const { program, random, beliefs, holdsMs } = this.#deps
    beliefs.begins({ lock, program })
    await this.#sleep(Math.min(8000, random.exponential(random.pick(holdsMs))))
    beliefs.ends(lock)
    this.calls++
    await lock.release()
  }

  /** Sometimes returns a signal that aborts the call after a random delay. */
  #signal(): AbortSignal | undefined {
    const { random } = this.#deps
    return random.chance(0.7) ? undefined : this.#abortIn(random.exponential(random.pick([3, 30, 1000])))
  }

  #abortIn(ms: number): AbortSignal {
    const controller = new AbortController()
    this.#deps.program.process.main.setTimer(ms, () => controller.abort())
    return controller.signal
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#deps.program.process.main.setTimer(ms, resolve))
  }
}
