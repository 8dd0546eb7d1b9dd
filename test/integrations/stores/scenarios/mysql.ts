// The stores of the scenarios for MySQL and MariaDB: guards/mysql.sql with the printed recipe, and plausible wrong guards.
import type { Test } from 'tap'
import type { Fence } from '../../../../src/guard/index.ts'
import { importMysql2Recipe } from '../mysql-recipe.ts'
import { hasLockWaiter, selectValue } from '../mysql-server.ts'
import type { MysqlPool, MysqlServer, Queryable } from '../mysql-server.ts'
import { shortTimeoutSeconds } from './scenarios.ts'
import type { OpenStore, WrongGuard } from './scenarios.ts'
import { transactionalStore } from './transactional-store.ts'
import type { Counter, Database } from './transactional-store.ts'

/** With this option, mysql2 counts changed rows, as PyMySQL and Go's driver do. By default, it counts matched rows. */
export const countingChangedRows = { flags: ['-FOUND_ROWS'] }

export function shippedGuard(server: MysqlServer, poolOptions?: object): OpenStore {
  return async (t) => {
    const pool = server.pool(t, poolOptions)
    let recipe = await importMysql2Recipe()
    return transactionalStore<Queryable>({
      ...(await operations(pool)),
      guard: (connection, { resource, token }) => connection.query('CALL holdfast_guard(?, ?)', [resource, token]),
      withGuard: (fence, work) => recipe.withGuard(pool, fence, work),
      shortenTimeout: async () => {
        recipe = await importMysql2Recipe(shortTimeoutSeconds)
      },
    })
  }
}

export function wrongGuards(server: MysqlServer): WrongGuard[] {
  const port =
    (parts: Partial<Database<Queryable>>, poolOptions?: object): OpenStore =>
    async (t: Test) => {
      const pool = server.pool(t, poolOptions)
      await pool.query('CREATE TABLE IF NOT EXISTS ported_tokens (resource VARCHAR(512) PRIMARY KEY, token BIGINT)')
      return transactionalStore({ ...(await operations(pool)), ...parts })
    }
  const selecting = port({ guard: compareSelectedToken })
  const impatient = port({
    guard: async (connection, fence) => {
      await connection.query('SET innodb_lock_wait_timeout = 1')
      await compareSelectedToken(connection, fence)
    },
  })
  return [
    {
      flaw: 'checks only writes',
      open: port({ put: putConditionally }),
      caughtBy: ['a pause after the check loses no update', /the counter is 1, not 2/],
    },
    {
      flaw: 'counts matched rows',
      open: port({ guard: countAffectedRows }),
      caughtBy: ['a lower token is rejected', /a former holder was accepted/],
    },
    {
      flaw: 'counts changed rows',
      open: port({ guard: countAffectedRows }, countingChangedRows),
      caughtBy: ['an equal token is accepted', /the holder was rejected/],
    },
    {
      flaw: 'ignores the snapshot',
      open: selecting,
      caughtBy: ['an old snapshot loses no update', /the counter is 1, not 2/],
    },
    {
      flaw: 'uses the default collation',
      open: selecting,
      caughtBy: ['similar names are different resources', /the holder was rejected/],
    },
    {
      flaw: 'only raises an error',
      open: selecting,
      caughtBy: ['a caller that ignores its rejection stores nothing', /the counter is 1, not 2/],
    },
    {
      flaw: 'does not validate tokens',
      open: selecting,
      caughtBy: ['invalid tokens are rejected', /an invalid token was accepted/],
    },
    {
      flaw: 'sets no idle timeout',
      open: impatient,
      caughtBy: ['an endless pause does not block the next holder', /blocked: .*Lock wait timeout/],
    },
  ]
}

/** Returns the operations of a database without a guard. */
async function operations(pool: MysqlPool): Promise<Database<Queryable>> {
  await pool.query('CREATE TABLE IF NOT EXISTS scenario_counters (id CHAR(40) PRIMARY KEY, value INT, token BIGINT)')
  return {
    transact: async (work) => {
      const connection = await pool.getConnection()
      try {
        await connection.query('BEGIN')
        const result = await work(connection)
        await connection.query('COMMIT')
        return result
      } finally {
        await connection.query('ROLLBACK')
        connection.release()
      }
    },
    guard: async () => {},
    get: async (connection, id) =>
      (await selectValue(connection, 'SELECT value FROM scenario_counters WHERE id = ?', [id])) as number | null,
    put: (connection, { id, value }) =>
      value === null
        ? connection.query('DELETE FROM scenario_counters WHERE id = ?', [id])
        : connection.query('INSERT INTO scenario_counters VALUES (?, ?, 0) ON DUPLICATE KEY UPDATE value = ?', [
            id,
            value,
            value,
          ]),
    isTransient: (error) => (error as { sqlState?: string }).sqlState === '40001',
    isBlocked: () => hasLockWaiter(pool),
    shortenTimeout: async () => {},
  }
}

const raiseToken =
  'INSERT INTO ported_tokens VALUES (?, ?) ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token))'

async function countAffectedRows(connection: Queryable, { resource, token }: Fence): Promise<void> {
  const [{ affectedRows }] = await connection.query(raiseToken, [resource, token])
  if (affectedRows === 0) throw new Error('LK412')
}

async function compareSelectedToken(connection: Queryable, { resource, token }: Fence): Promise<void> {
  await connection.query(raiseToken, [resource, token])
  const highest = await selectValue(connection, 'SELECT token FROM ported_tokens WHERE resource = ? FOR UPDATE', [
    resource,
  ])
  if (token < Number(highest)) throw new Error('LK412')
}

async function putConditionally(connection: Queryable, { id, value, token }: Counter): Promise<void> {
  await connection.query('INSERT IGNORE INTO scenario_counters VALUES (?, NULL, 0)', [id])
  const update = 'UPDATE scenario_counters SET value = ?, token = ? WHERE id = ? AND token <= ?'
  const [{ affectedRows }] = await connection.query(update, [value, token, id, token])
  if (affectedRows === 0) throw new Error('LK412')
}
