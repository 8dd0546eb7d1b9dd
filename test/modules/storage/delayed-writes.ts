// Gives each write of a log store its own random duration, so that appends to the journal overtake a write to LevelDB by any
// distance. The durations are virtual: only the order of the writes changes, and no test waits longer.
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Level } from 'level'
import type { Test } from 'tap'
import { JournalFile } from '../../../src/storage/journal-file.ts'
import type { Database } from '../../../src/storage/level-directory.ts'
import type { Random } from '../../support/random.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

type BatchWrite = (options?: { sync?: boolean }) => Promise<void>

/** Routes the writes of all LevelDB batches through `around` until the test ends. */
export async function interceptLevel(
  t: Test,
  around: (write: () => Promise<void>, isSynced: boolean, database: Database) => Promise<void>,
) {
  const database = new Level(join(temporaryDirectory(t), 'other'))
  await database.open()
  let prototype: { readonly db: unknown; write: BatchWrite } = database.batch()
  while (!Object.hasOwn(prototype, 'write')) prototype = Object.getPrototypeOf(prototype)
  await database.close()
  const original = prototype.write
  t.capture(prototype, 'write', function (this: typeof prototype, options) {
    return around(() => original.call(this, options), options?.sync === true, this.db as Database)
  })
}

interface DelayedWrite {
  readonly dueAt: number
  readonly complete: () => Promise<unknown>
}

export class DelayedWrites {
  /** Whether the power can fail just before a write to LevelDB is durable. That is likelier the longer the write takes. */
  mayLosePower = false
  /** While this is false, no write reaches LevelDB. */
  hasPower = true
  /** Runs just before a delayed write reaches LevelDB, when the most depends on the journal. No append is in flight then. */
  beforeLevelWrite: (database: Database) => Promise<void> = async () => {}
  readonly #random: Random
  readonly #delayed = new Set<DelayedWrite>()
  #now = 0
  #isDelaying = true

  private constructor(random: Random) {
    this.#random = random
  }

  /** Delays the writes of all stores until the test ends. */
  static async install(t: Test, random: Random): Promise<DelayedWrites> {
    const writes = new DelayedWrites(random)
    await interceptLevel(t, (write, isSynced, database) => (isSynced ? writes.#writeToLevel(write, database) : write()))
    const { write } = JournalFile.prototype
    t.capture(JournalFile.prototype, 'write', async function (this: JournalFile, bytes) {
      writes.#now += random.between(0.1, 2)
      await writes.#completeUntil(writes.#now)
      return write.call(this, bytes)
    })
    return writes
  }

  /** Runs a call of the store. Unless it appends to the journal, it may be waiting for the delayed writes, so they complete. */
  async during<Result>(call: () => Promise<Result>): Promise<Result> {
    const calledAt = this.#now
    const result = call()
    const unblocked = nextTurn().then(async () => {
      if (this.#now > calledAt) return
      this.#isDelaying = false
      await this.#completeUntil(Infinity)
    })
    await Promise.allSettled([result, unblocked])
    this.#isDelaying = true
    return result
  }

  #writeToLevel(write: () => Promise<void>, database: Database): Promise<void> {
    const random = this.#random
    const startedAt = this.#now
    const writeIfPowered = (): Promise<void> => {
      if (this.mayLosePower && random.chance(0.02 + ((this.#now - startedAt) / 50) ** 2)) this.hasPower = false
      return this.hasPower ? write() : Promise.reject(new Error('IO error: the power has failed'))
    }
    if (!this.#isDelaying) return writeIfPowered()
    const dueAt = this.#now + random.between(0, random.pick([2, 40, 40, 40, 120]))
    return new Promise((resolve, reject) => {
      this.#delayed.add({
        dueAt,
        complete: () => this.beforeLevelWrite(database).then(writeIfPowered).then(resolve, reject),
      })
    })
  }

  async #completeUntil(time: number): Promise<void> {
    const due = [...this.#delayed].filter(({ dueAt }) => dueAt <= time).toSorted((a, b) => a.dueAt - b.dueAt)
    for (const write of due) {
      this.#delayed.delete(write)
      await write.complete()
    }
  }
}
