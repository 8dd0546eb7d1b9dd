// Starts Debian's MariaDB or conda-forge's MySQL for one test, and connects to it with mysql2.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { freePort } from '../../support/processes/process-cluster.ts'
import { ServerProcess } from '../../support/processes/server-process.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { loadDriver, serverProgram } from './drivers.ts'
import { guardFile } from './copied-code.ts'

export type MysqlFlavor = 'mariadb' | 'mysql'

type Result = Record<string, unknown>[] & { readonly affectedRows: number }

export interface Queryable {
  query(sql: string, values?: readonly unknown[]): Promise<[Result]>
}

export interface MysqlConnection extends Queryable {
  release(): void
  destroy(): void
}

export interface MysqlPool extends Queryable {
  getConnection(): Promise<MysqlConnection>
  end(): Promise<void>
}

export interface MysqlServer {
  readonly flavor: MysqlFlavor
  readonly port: number
  /** The path of the command-line client. */
  readonly client: string
  /** Opens a pool, by default as root and on the database `shop`. It is closed when the given test ends. */
  pool(t: Test, options?: object): MysqlPool
}

const mysql2 = loadDriver('mysql2', 'mysql2/promise') as { createPool(options: object): MysqlPool }

const programs = {
  mariadb: {
    initialize: [
      'mariadb-install-db',
      '--skip-name-resolve',
      '--skip-test-db',
      '--auth-root-authentication-method=normal',
    ],
    serve: ['mariadbd'],
    client: 'mariadb',
  },
  mysql: {
    initialize: [serverProgram('mysql', 'mysqld'), '--initialize-insecure'],
    serve: [serverProgram('mysql', 'mysqld'), '--mysqlx=OFF', '--sync-binlog=0'],
    client: serverProgram('mysql', 'mysql'),
  },
} as const

/** Starts a server whose database `shop` has the guard. It does not sync, since no test simulates a power failure. */
export async function startMysql(t: Test, flavor: MysqlFlavor): Promise<MysqlServer> {
  const folder = temporaryDirectory(t)
  const port = await freePort()
  const [initializer, ...initializerArgs] = programs[flavor].initialize
  const [program, ...serverArgs] = programs[flavor].serve
  const common = ['--no-defaults', `--datadir=${join(folder, 'data')}`, '--innodb-flush-log-at-trx-commit=0']
  await promisify(execFile)(initializer, [...common, ...initializerArgs])

  const address = { host: '127.0.0.1', port, user: 'root' }
  const listening = [`--bind-address=${address.host}`, `--port=${port}`, `--socket=${join(folder, 'socket')}`]
  // The server runs as root only if it is told to.
  const user = process.getuid?.() === 0 ? ['--user=root'] : []
  const server = new ServerProcess(t, {
    name: flavor,
    program,
    args: [...common, ...serverArgs, ...listening, ...user],
    folder,
    stopSignal: 'SIGTERM',
    isReady: () =>
      runScript(address, 'SELECT 1').then(
        () => true,
        () => false,
      ),
  })
  await server.start()
  await runScript(address, `CREATE DATABASE shop CHARACTER SET utf8mb4; USE shop; ${guardFile('mysql.sql')}`)
  return {
    flavor,
    port,
    client: programs[flavor].client,
    pool: (owner, options) => {
      const pool = mysql2.createPool({ ...address, database: 'shop', ...options })
      owner.teardown(() => pool.end())
      return pool
    },
  }
}

async function runScript(address: object, sql: string): Promise<void> {
  const pool = mysql2.createPool({ ...address, multipleStatements: true })
  try {
    await pool.query(sql)
  } finally {
    await pool.end()
  }
}

/** Returns the first column of the first row, or null if there is no row. */
export async function selectValue(database: Queryable, sql: string, values?: readonly unknown[]): Promise<unknown> {
  const [[row]] = await database.query(sql, values)
  return row === undefined ? null : Object.values(row)[0]
}

/** Whether any session waits for a row lock. */
export async function hasLockWaiter(observer: Queryable): Promise<boolean> {
  const [[status]] = await observer.query("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'")
  return Number(status?.['Value']) > 0
}

/** Returns the URL for the JDBC driver of the server's own vendor. */
export function jdbcUrl({ flavor, port, database }: { flavor: MysqlFlavor; port: number; database: string }): string {
  return `jdbc:${flavor}://127.0.0.1:${port}/${database}?useSSL=false`
}
