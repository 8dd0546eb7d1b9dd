// The database of one application. It has the manual's tables, which require the guard, and the evidence that verdict.ts
// compares with them.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import type { Test } from 'tap'
import { postgresGuardSql } from '../../../src/guard/index.ts'
import type { PostgresServer } from '../../support/stores/postgres-server.ts'
import { root } from '../../support/checkout.ts'
import type { Ledger } from './ledger.ts'
import { transaction } from './recipes.ts'

export interface Period {
  /** During a `harmless` event, the guarantees let no work notice anything but a delay. */
  readonly kind: 'harmless' | 'frozen'
  /** Default: all replicas. */
  readonly replica?: string
  readonly from: number
}

export class Database {
  readonly url: string
  readonly #connection: pg.Client
  readonly #ledger: Ledger
  #linesCopied = 0

  private constructor(url: string, ledger: Ledger) {
    this.url = url
    this.#ledger = ledger
    // If the server stops, the next query fails.
    this.#connection = new pg.Client(url).on('error', () => {})
  }

  static async create(t: Test, server: PostgresServer, { name, ledger }: { name: string; ledger: Ledger }) {
    const administrator = await server.connect()
    await administrator.query(`CREATE DATABASE "${name}"`)
    await administrator.end()
    const database = new Database(new URL(name, server.url).href, ledger)
    await database.#connection.connect()
    t.teardown(() => database.#connection.end())
    const evidence = readFileSync(join(root, 'test/search/drill/schema.sql'), 'utf8')
    await database.#connection.query([postgresGuardSql(), transaction('Tables', 'sql'), evidence].join('\n'))
    // The names of the application's locks begin with its own.
    for (const table of ['invoices', 'charges'])
      await database.#connection.query('SELECT holdfast_require_guard($1, $2)', [table, `${name}*`])
    return database
  }

  /** The variables with which a replica connects under its own name. */
  variablesFor(replica: string): Record<string, string> {
    const { host, pathname, username } = new URL(this.url)
    return {
      DATABASE_URL: this.url,
      PGAPPNAME: replica,
      // The server has no TLS. By default, pgx tries TLS first, and adds that error to the one of a canceled connection attempt.
      PGSSLMODE: 'disable',
      SPRING_DATASOURCE_URL: `jdbc:postgresql://${host}${pathname}?user=${username}&ApplicationName=${replica}`,
    }
  }

  /** Brings the copy of the ledger up to date, and runs a query. */
  async query<Row extends object>(sql: string, values: readonly unknown[] = []): Promise<readonly Row[]> {
    const lines = this.#ledger.lines().slice(this.#linesCopied)
    this.#linesCopied += lines.length
    const copy = `INSERT INTO ledger (replica, event, invoice, lock, token, time)
      SELECT field[1], field[2], field[3], field[4], field[5]::bigint, field[6]::bigint
      FROM unnest($1::text[]) AS line, string_to_array(line, ' ') AS field`
    if (lines.length > 0) await this.#connection.query(copy, [lines])
    return (await this.#connection.query(sql, [...values])).rows
  }

  /** Records a period that ends now. */
  async addPeriod({ kind, replica, from }: Period): Promise<void> {
    await this.query("INSERT INTO periods VALUES ($1, $2, int8range($3, $4, '[]'))", [kind, replica, from, Date.now()])
  }
}
