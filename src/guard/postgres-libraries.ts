// Recognizes the objects of the PostgreSQL libraries that the guard documents, without importing any of them: how each
// runs a statement, and whether it is a pool or a single connection.
import { checkMethods, hasMethod } from './arguments.ts'
import type { PostgresQueries } from './postgres-connection.ts'

/**
 * A client or transaction with the `query` method of `pg`, or one of Prisma 6 or 7, Prisma 8, Drizzle or postgres.js, in that
 * order.
 */
export type PostgresDatabase =
  | PostgresQueries
  | { $queryRawUnsafe(text: string): unknown }
  | { readonly raw: { readonly sql: unknown }; query(plan: never): unknown }
  | { readonly selectDistinctOn: unknown; execute(text: string): unknown }
  | { unsafe(text: string): unknown }

/** Returns an object that runs the guard's statements on `database`. Throws `invalid_option`. */
export function queriesOf(name: string, database: unknown): PostgresQueries {
  const query = adaptQuery(database)
  if (query !== null) return { query }
  checkMethods(name, database, ['query'])
  return database as PostgresQueries
}

/** Returns a `query` function for an object of Prisma, Drizzle or postgres.js, and null for any other value. */
export function adaptQuery(database: unknown): PostgresQueries['query'] | null {
  const library = Object(database)
  if (hasMethod(library, 'query')) {
    // The `query` method of Prisma 8 takes a plan instead of text. This plan returns rows without their columns.
    if (!hasMethod(library.raw, 'sql')) return null
    return async (text, values) => {
      const strings = [inlineValues(text, values)]
      const statement = library.raw.sql(Object.assign(strings, { raw: strings }))
      return library.query(statement.returnsRow({}).build())
    }
  }
  // Prisma 7 and earlier
  if (hasMethod(library, '$queryRawUnsafe'))
    return async (text, values = []) => library.$queryRawUnsafe(text, ...values)
  // Drizzle
  if (hasMethod(library, 'selectDistinctOn')) return async (text, values) => library.execute(inlineValues(text, values))
  // postgres.js
  if (hasMethod(library, 'unsafe')) return async (text, values = []) => library.unsafe(text, values)
  return null
}

/**
 * Replaces the parameters of one of the guard's statements, for libraries that take no `$1`. A string is written in
 * hexadecimal, which needs no quoting under any setting of the server.
 */
function inlineValues(text: string, values: readonly unknown[] = []): string {
  return text.replaceAll(/\$(\d+)/g, (_, position: string) => {
    const value = values[Number(position) - 1]
    if (typeof value === 'number') return String(value)
    return `convert_from(decode('${Buffer.from(String(value)).toString('hex')}', 'hex'), 'UTF8')`
  })
}

/** Whether this is a single connection of `pg`, pg-promise or TypeORM. */
export function isKnownConnection(client: PostgresQueries): boolean {
  const library = Object(client)
  // The server sends the process id when a connection is established. A client of pg-native does not expose it.
  if (typeof library.processID === 'number') return true
  if ('connectionParameters' in library && hasMethod(library, 'getTypeParser')) return true
  return isPgPromiseConnection(client) || queryRunnerOf(client) !== undefined
}

/** A task of pg-promise, or the result of its `connect`. */
export interface PgPromiseConnection extends PostgresQueries {
  tx(work: (transaction: PostgresQueries) => Promise<void>): Promise<unknown>
}

export function isPgPromiseConnection(client: PostgresQueries): client is PgPromiseConnection {
  return hasMethod(client, 'txIf') && ('ctx' in client || hasMethod(client, 'done'))
}

/** Returns the query runner to which this object of TypeORM is bound, if any. */
export function queryRunnerOf(client: PostgresQueries): QueryRunner | undefined {
  return entityManagerOf(client)?.queryRunner
}

/** A connection that was taken from a pool. */
export interface PooledConnection {
  readonly client: PostgresQueries
  /** The client of `pg` that `client` uses. */
  readonly driverClient: unknown
  /** Returns the connection to its pool, or closes it if `destroy` is true. */
  release(destroy: boolean): unknown
}

/** For a pool of `pg`, pg-promise or TypeORM, returns a function that takes a connection from it. Otherwise null. */
export function checkoutOf(database: unknown): (() => Promise<PooledConnection>) | null {
  const library = Object(database)
  if (hasMethod(library, 'connect') && 'totalCount' in library && 'idleCount' in library) {
    return async () => {
      const client = await library.connect()
      return { client, driverClient: client, release: (destroy) => client.release(destroy) }
    }
  }
  if (hasMethod(library, 'txIf') && '$pool' in library) {
    return async () => {
      const client = await library.connect()
      return { client, driverClient: client.client, release: (destroy) => client.done(destroy) }
    }
  }
  const manager = entityManagerOf(database)
  return manager === null || manager.queryRunner !== undefined ? null : () => checkOutRunner(manager, database)
}

/** The subset of a `pg.Pool` that shows how busy it is. */
export interface DriverPool {
  readonly options?: { readonly max?: number }
  readonly totalCount: number
  readonly idleCount: number
  readonly waitingCount: number
}

/** Returns the `pg.Pool` behind a pool of `pg`, pg-promise or TypeORM. */
export function driverPoolOf(pool: unknown): DriverPool {
  const manager = entityManagerOf(pool)
  const inner = manager === null ? Object(pool).$pool : Object(dataSourceOf(manager)).driver?.master
  return inner ?? pool
}

/** A data source of TypeORM. `guardedTransaction` passes its work the entity manager of a new query runner. */
export interface TypeOrmDataSource<Manager> {
  createQueryRunner(): { readonly manager: Manager }
}

/** The subset of TypeORM's entity manager that the guard uses. Without a query runner, it sends queries to the pool. */
interface EntityManager extends PostgresQueries {
  readonly queryRunner?: QueryRunner
  readonly dataSource?: DataSource
  /** The name of `dataSource` before TypeORM 1.0. */
  readonly connection: DataSource
  withRepository(repository: unknown): PostgresQueries
}

interface DataSource {
  createQueryRunner(): QueryRunner
  createEntityManager(runner: QueryRunner): EntityManager
}

export interface QueryRunner extends PostgresQueries {
  readonly manager: EntityManager
  readonly isReleased: boolean
  readonly isTransactionActive: boolean
  startTransaction(): Promise<void>
  commitTransaction(): Promise<void>
  rollbackTransaction(): Promise<void>
  connect(): Promise<{ end(): Promise<void> }>
  release(): Promise<void>
}

/** Returns the entity manager of TypeORM's data source, entity manager, repository or query runner, or null. */
function entityManagerOf(database: unknown): EntityManager | null {
  const manager = Object(database).manager ?? database
  if (Object(manager)['@instanceof'] !== Symbol.for('EntityManager')) return null
  // An application's own wrapper may also have a `manager`, and send its queries elsewhere.
  return hasMethod(database, 'createQueryBuilder') || manager.queryRunner === database ? manager : null
}

export function dataSourceOf(manager: EntityManager): DataSource {
  return manager.dataSource ?? manager.connection
}

/** Whether this object of TypeORM is a repository. */
export function isRepository(database: unknown): boolean {
  return 'target' in Object(database)
}

async function checkOutRunner(manager: EntityManager, database: unknown): Promise<PooledConnection> {
  const runner = dataSourceOf(manager).createQueryRunner()
  const client = isRepository(database) ? runner.manager.withRepository(database) : runner.manager
  // Work that expects the data source itself reaches the same connection through `source.manager`.
  Object.defineProperty(runner.manager, 'manager', { value: runner.manager })
  const connection = await runner.connect()
  const release = async (destroy: boolean): Promise<void> => {
    // TypeORM cannot destroy a connection, but its pool discards one that is closing.
    if (destroy) void connection.end()
    await runner.release()
  }
  return { client, driverClient: connection, release }
}
