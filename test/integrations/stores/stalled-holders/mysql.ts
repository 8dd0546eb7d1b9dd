// Counters in MySQL or MariaDB, and the adapter of the mysql2 recipe.
import type { Test } from 'tap'
import { importMysql2Recipe } from '../mysql-recipe.ts'
import { hasLockWaiter, selectValue } from '../mysql-server.ts'
import type { MysqlServer, Queryable } from '../mysql-server.ts'
import { shortTimeoutSeconds } from '../scenarios/scenarios.ts'
import type { Adapter } from './adapter.ts'
import { startRelay } from './relay.ts'
import { storeHolder } from './store-holder.ts'

/** The members of an adapter that are the same for every recipe. */
export type MysqlCounters = Required<Omit<Adapter, 'name' | 'openHolder'>>

/** Creates the table `counters`, and the account `holder`, which has no password. */
export async function createMysqlCounters(t: Test, server: MysqlServer): Promise<MysqlCounters> {
  const admin = server.pool(t)
  await admin.query('CREATE TABLE counters (name VARCHAR(64) PRIMARY KEY, value INT NOT NULL)')
  await admin.query('CREATE USER holder@localhost')
  await admin.query('GRANT ALL ON shop.* TO holder@localhost')
  return {
    blocksForMs: shortTimeoutSeconds * 1000,
    createCounter: async (name) => void (await admin.query('INSERT INTO counters VALUES (?, 0)', [name])),
    readCounter: (name) => select(admin, name),
    isHolderWaiting: () => hasLockWaiter(admin),
  }
}

export function mysql2Adapter(server: MysqlServer, counters: MysqlCounters, transactions: 1 | 2): Adapter {
  return {
    name: `mysql2 with ${transactions === 1 ? 'one transaction' : 'two transactions'}`,
    ...counters,
    async openHolder(t) {
      const { withGuard } = await importMysql2Recipe(shortTimeoutSeconds)
      const relay = await startRelay(t, server.port)
      const pool = server.pool(t, { port: relay.port, user: 'holder', connectionLimit: 1 })
      return storeHolder(relay, async (increment) => {
        const { resource, amount } = increment
        const read = (connection: Queryable): Promise<number> => select(connection, resource)
        const earlierValue = transactions === 2 ? await withGuard(pool, increment, read) : null
        await withGuard(pool, increment, async (connection) => {
          const value = earlierValue ?? (await read(connection))
          if (amount === 0) return
          await connection.query('UPDATE counters SET value = ? WHERE name = ?', [value + amount, resource])
          if (amount < 0) throw new Error('the work failed')
        })
      })
    },
  }
}

async function select(connection: Queryable, name: string): Promise<number> {
  return Number(await selectValue(connection, 'SELECT value FROM counters WHERE name = ?', [name]))
}
