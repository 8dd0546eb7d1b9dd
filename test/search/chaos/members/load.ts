// The clients of the membership scenario. Some contend for a few locks, over plain HTTP and with the library. Others
// acquire their own locks at a steady rate to measure latency. One holds a lock with a short TTL throughout.
import { setTimeout as pause } from 'node:timers/promises'
import { LockClient } from '../../../../src/client/lock-client.ts'
import { createRandom } from '../../../support/random.ts'
import { BareClient } from '../clients/bare-client.ts'
import { instant } from '../clients/instant.ts'
import { LibraryClient } from '../clients/library-client.ts'
import type { ChaosClientOptions, TimedRecord } from '../clients/records.ts'

const pacedCallers = 8
const paceMs = 20

export interface Pace {
  readonly grants: number
  /** The longest time in which none of the paced callers got a lock. */
  readonly gapMs: number
  readonly p99Ms: number
}

export class Load {
  readonly records: TimedRecord[] = []
  readonly #endpoints: readonly string[]
  readonly #grants: { readonly at: number; readonly tookMs: number }[] = []
  readonly #work: Promise<unknown>
  #isOver = false

  constructor(endpoints: readonly string[]) {
    this.#endpoints = endpoints
    const { tell } = this.#setupOf('load')
    this.#work = Promise.all([this.#contend(), this.#keepPace()]).catch((error: unknown) =>
      tell({ kind: 'strange', what: String(error) }),
    )
  }

  /** Returns the grant statistics from the given time until now. */
  paceSince(from: number): Pace {
    const grants = this.#grants.filter(({ at }) => at >= from)
    const times = [from, ...grants.map(({ at }) => at), instant()]
    const took = grants.map(({ tookMs }) => tookMs).sort((a, b) => a - b)
    const gapMs = Math.max(...times.map((at, place) => at - (times[place - 1] ?? at)))
    return { grants: grants.length, gapMs, p99Ms: took[Math.floor(0.99 * took.length)] ?? Infinity }
  }

  async finish(): Promise<void> {
    this.#isOver = true
    await this.#work
  }

  async #contend(): Promise<void> {
    const isOver = (): boolean => this.#isOver
    await using library = new LibraryClient(this.#setupOf('library'))
    await using withSessions = new LibraryClient(this.#setupOf('library-sessions'))
    const bare = [1, 2, 3].map((number) => new BareClient(this.#setupOf(`bare-${number}`)).work(isOver))
    await Promise.all([...bare, library.work(isOver), withSessions.workInSessions(isOver)])
  }

  /** Runs the paced callers. Any failed call is a violation, and so is losing the lock that is held throughout. */
  async #keepPace(): Promise<void> {
    await using client = new LockClient({
      endpoints: this.#endpoints,
      ttlMs: 10_000,
      timeoutMs: 30_000,
      onTrouble: () => {},
    })
    const throughout = await client.acquire('throughout')
    const caller = async (_: unknown, number: number): Promise<void> => {
      while (!this.#isOver) {
        const began = instant()
        const lock = await client.acquire(`paced-${number}`)
        this.#grants.push({ at: instant(), tookMs: instant() - began })
        await lock.release()
        await pause(paceMs)
      }
    }
    await Promise.all(Array.from({ length: pacedCallers }, caller))
    throughout.signal.throwIfAborted()
    await throughout.release()
  }

  #setupOf(name: string): ChaosClientOptions {
    return {
      name,
      endpoints: this.#endpoints,
      locks: ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'],
      random: createRandom(name),
      tell: (record) => void this.records.push({ client: name, at: instant(), ...record }),
    }
  }
}
