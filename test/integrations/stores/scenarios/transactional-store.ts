// Builds the store of the scenarios from the operations of a database with transactions.
import { createHash } from 'node:crypto'
import type { Fence } from '../../../../src/guard/index.ts'
import type { Store, Transactions } from './scenarios.ts'

export interface Database<Transaction> extends Pick<Transactions, 'isBlocked' | 'shortenTimeout'> {
  /** Runs the work without a guard, and commits or rolls back. */
  transact<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result>
  guard(transaction: Transaction, fence: Fence): Promise<unknown>
  /** The printed recipe. Without one, `transact` and `guard` take its place. */
  withGuard?<Result>(fence: Fence, work: (transaction: Transaction) => Promise<Result>): Promise<Result>
  get(transaction: Transaction, id: string): Promise<number | null>
  put(transaction: Transaction, counter: Counter): Promise<unknown>
  /** Whether the error asks the caller to run the transaction again. */
  isTransient(error: unknown): boolean
}

export interface Counter {
  readonly id: string
  /** Null deletes the counter. */
  readonly value: number | null
  readonly token: number
}

/** Returns an id that no store confuses with that of a similar resource. */
export function counterId({ resource }: Fence): string {
  return createHash('sha1').update(resource).digest('hex')
}

export function transactionalStore<Transaction>(database: Database<Transaction>): Store {
  const put = (transaction: Transaction, fence: Fence, value: number | null): Promise<unknown> =>
    database.put(transaction, { value, id: counterId(fence), token: fence.token })

  async function retry<Result>(attempt: () => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        if (!database.isTransient(error)) throw error
      }
    }
  }

  function guarded<Result>(fence: Fence, work: (transaction: Transaction) => Promise<Result>): Promise<Result> {
    const guardAndWork = async (transaction: Transaction): Promise<Result> => {
      await database.guard(transaction, fence)
      return work(transaction)
    }
    return retry(() => database.withGuard?.(fence, work) ?? database.transact(guardAndWork))
  }

  return {
    read: (fence) => guarded(fence, (transaction) => database.get(transaction, counterId(fence))),
    write: (fence, value, pause) =>
      guarded(fence, async (transaction) => {
        await pause?.()
        await put(transaction, fence, value)
      }),
    transactions: {
      isBlocked: () => database.isBlocked(),
      shortenTimeout: () => database.shortenTimeout(),
      writeDespiteRejection: (fence, value) =>
        database.transact(async (transaction) => {
          await Promise.allSettled([database.guard(transaction, fence)])
          await put(transaction, fence, value)
        }),
      incrementAfterEarlyRead: (fence, meanwhile) => {
        let interruption: Promise<void> | undefined
        return retry(() =>
          database.transact(async (transaction) => {
            await database.get(transaction, 'another counter')
            interruption ??= meanwhile()
            await interruption
            await database.guard(transaction, fence)
            await put(transaction, fence, Number(await database.get(transaction, counterId(fence))) + 1)
          }),
        )
      },
    },
  }
}
