// Begins and ends the transaction of `guardedTransaction`. TypeORM and pg-promise track whether a transaction is open. If
// the guard sent BEGIN without their knowledge, then `save` or a nested transaction would commit in the middle of the work.
// So the guard uses their own transaction methods, and they use savepoints inside.
import { isMarkedOpen, queryRow } from './postgres-connection.ts'
import type { PostgresQueries } from './postgres-connection.ts'
import { isPgPromiseConnection, queryRunnerOf } from './postgres-libraries.ts'
import type { PgPromiseConnection, QueryRunner } from './postgres-libraries.ts'

/** Controls one transaction. If it turns out to be the caller's, neither `commit` nor `rollBack` is called. */
export interface TransactionControl {
  /** Resolves to the library's object for the transaction, or to null if the one with this mark is known to be open. */
  begin(mark: string): Promise<PostgresQueries | null>
  commit(): Promise<unknown>
  rollBack(): Promise<unknown>
}

export function transactionControlOf(client: PostgresQueries): TransactionControl {
  const runner = queryRunnerOf(client)
  if (runner !== undefined) return typeOrmControl(client, runner)
  if (isPgPromiseConnection(client)) return pgPromiseControl(client)
  return {
    begin: async () => {
      await client.query('BEGIN')
      return client
    },
    commit: () => client.query('COMMIT'),
    rollBack: () => client.query('ROLLBACK'),
  }
}

/** The runner ends one level at a time, and the work may have left a nested transaction open. */
function typeOrmControl(client: PostgresQueries, runner: QueryRunner): TransactionControl {
  const rollBack = async (): Promise<void> => {
    try {
      do await runner.rollbackTransaction()
      while (runner.isTransactionActive)
    } catch {
      // A subscriber has thrown, or the work has ended the runner's transaction.
      await client.query('ROLLBACK')
    }
  }
  // After a failed start or commit, the runner still counts the transaction as open.
  const abort = async (error: unknown): Promise<never> => {
    await rollBack().catch(() => {})
    throw error
  }
  return {
    begin: async (mark) => {
      // Check first, because the runner could not forget our transaction without ending the caller's.
      const open = await queryRow(client, `SELECT 1 WHERE ${isMarkedOpen}`, [mark])
      if (open !== null || runner.isTransactionActive) return null
      await runner.startTransaction().catch(abort)
      return client
    },
    commit: async () => {
      do await runner.commitTransaction().catch(abort)
      while (runner.isTransactionActive)
    },
    rollBack,
  }
}

/** pg-promise ends a transaction when its callback settles. */
function pgPromiseControl(connection: PgPromiseConnection): TransactionControl {
  let settle: (outcome: Promise<void>) => void
  let ended: Promise<unknown>
  const end = (outcome: Promise<void>): Promise<unknown> => {
    settle(outcome)
    return ended
  }
  return {
    begin: () =>
      new Promise((resolve, reject) => {
        ended = connection.tx((transaction) => {
          resolve(transaction)
          return new Promise((resolveCallback) => (settle = resolveCallback))
        })
        ended.catch(reject)
      }),
    commit: () => end(Promise.resolve()),
    rollBack: () => end(Promise.reject(new Error('the guarded transaction is rolled back'))),
  }
}
