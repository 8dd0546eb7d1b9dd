// The workload of a client program: it acquires locks singly and concurrently, tries locks, opens sessions, revokes
// locks, and aborts calls.
import { isHoldfastError } from '../../../src/client/shared/errors.ts'
import type { Lock } from '../../../src/client/shared/types.ts'
import type { Random } from '../engine/random.ts'
import type { Beliefs } from './beliefs.ts'
import type { Program } from './program.ts'

/** Error codes that a call may end with during faults. Any other error is a bug. */
const expected: ReadonlySet<string> = new Set([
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
const nothingDone: ReadonlySet<string> = new Set(['wait_timeout', 'lock_held', 'unreachable', 'no_leader'])

export interface WorkParts {
  readonly program: Program
  readonly random: Random
  readonly beliefs: Beliefs
  readonly locks: readonly string[]
  readonly isOver: () => boolean
}

export class Work {
  readonly #parts: WorkParts
  /** Requests that wait for a lock. */
  waiting = 0
  calls = 0

  constructor(parts: WorkParts) {
    this.#parts = parts
  }

  /** Runs until the simulation ends the workload. Rejects if a call fails with an unexpected error. */
  async run(): Promise<void> {
    const { random, isOver } = this.#parts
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
    const { random, locks } = this.#parts
    const act = random.next()
    if (act < 0.04 && this.#parts.program.mayRevoke) return this.#revoke(random.pick(locks))
    if (act < 0.5) return this.#hold(random.pick(locks))
    if (act < 0.7) return this.#holdMany()
    if (act < 0.8) return this.#try(random.pick(locks))
    if (act < 0.88) return this.#waitLong(random.pick(locks))
    return this.#session()
  }

  async #hold(name: string): Promise<void> {
    const { program, random } = this.#parts
    const waitMs = random.pick([0, 100, 500, 3000, 8000])
    this.waiting++
    const lock = await this.#asked((owner) =>
      program.client.acquire(name, { waitMs, owner, signal: this.#signal() }),
    ).finally(() => this.waiting--)
    await this.#use(lock)
  }

  /** Acquires several locks concurrently, so that the requests share one write and the responses may, too. */
  async #holdMany(): Promise<void> {
    const { random, locks } = this.#parts
    const some = locks.filter(() => random.chance(0.5))
    const settled = await Promise.allSettled(some.map((name) => this.#hold(name)))
    for (const one of settled) if (one.status === 'rejected') this.#expect(one.reason)
  }

  /** Rethrows unexpected errors. */
  #expect(error: unknown): void {
    if (!isHoldfastError(error) || !expected.has(error.code)) throw error
  }

  async #revoke(name: string): Promise<void> {
    this.calls++
    await this.#parts.program.client.revoke(name)
  }

  async #try(name: string): Promise<void> {
    const { client } = this.#parts.program
    const lock = await this.#asked((owner) => client.tryAcquire(name, { owner, signal: this.#signal() }))
    if (lock !== null) await this.#use(lock)
  }

  /** Waits without a time limit, for which the client opens a dedicated session. */
  async #waitLong(name: string): Promise<void> {
    const { program, random } = this.#parts
    const signal = this.#abortIn(random.exponential(1000))
    const lock = await this.#asked((owner) => program.client.acquire(name, { waitMs: Infinity, owner, signal }))
    await this.#use(lock)
  }

  async #session(): Promise<void> {
    const { program, random, locks } = this.#parts
    this.calls++
    const session = await program.client.session({ name: program.nextOwner(), signal: this.#signal() })
    try {
      const name = random.pick(locks)
      const waitMs = random.pick([500, 3000])
      const lock = await this.#asked((owner) => session.acquire(name, { waitMs, owner, signal: this.#signal() }))
      await this.#use(lock)
    } finally {
      await session.close()
    }
  }

  /** Runs a request with a unique owner, which identifies it in the lock table. */
  async #asked<Result>(ask: (owner: string) => Promise<Result>): Promise<Result> {
    const owner = this.#parts.program.nextOwner()
    this.calls++
    try {
      const result = await ask(owner)
      if (result === null) this.#refused(owner)
      return result
    } catch (error) {
      if (isHoldfastError(error) && nothingDone.has(error.code)) this.#refused(owner)
      throw error
    }
  }

  /**
   * Records a rejection only after the faults have ended. During faults an earlier attempt of the request may still be
   * in flight; it gets the lock if that is free by then, and the client withdraws it.
   */
  #refused(owner: string): void {
    const { program, beliefs } = this.#parts
    if (program.hasCalm(owner)) beliefs.refused(owner)
  }

  async #use(lock: Lock): Promise<void> {
    const { program, random, beliefs } = this.#parts
    beliefs.begins({ lock, party: program.party })
    await this.#sleep(random.exponential(random.pick([1, 10, 50, 1500])))
    beliefs.ends(lock)
    this.calls++
    await lock.release()
  }

  /** Sometimes returns a signal that aborts the call after a random delay. */
  #signal(): AbortSignal | undefined {
    const { random } = this.#parts
    return random.chance(0.7) ? undefined : this.#abortIn(random.exponential(random.pick([3, 30, 1000])))
  }

  #abortIn(ms: number): AbortSignal {
    const controller = new AbortController()
    this.#parts.program.party.setTimer(ms, () => controller.abort())
    return controller.signal
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#parts.program.party.setTimer(ms, resolve))
  }
}
