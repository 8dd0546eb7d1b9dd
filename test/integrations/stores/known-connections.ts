// The single connections of the documented libraries, which the guard must recognize without a probe.
import pg from 'pg'
import type pgPromise from 'pg-promise'
import type { DataSource } from 'typeorm'
import { guardedTransaction } from '../../../src/guard/index.ts'
import type { PostgresQueries } from '../../../src/guard/index.ts'

/** Calls `use` with a connection, and releases it afterwards. */
export type WithConnection = (use: (client: PostgresQueries) => Promise<unknown>) => Promise<unknown>

interface Databases {
  readonly url: string
  readonly source: DataSource
  readonly promised: pgPromise.IDatabase<unknown>
}

export function knownConnections({ url, source, promised }: Databases): Readonly<Record<string, WithConnection>> {
  return {
    'a client of pg that is still connecting': async (use) => {
      const client = new pg.Client(url)
      await using _ = { [Symbol.asyncDispose]: () => client.end() }
      await Promise.all([client.connect(), use(client)])
    },
    'a query runner of TypeORM': async (use) => {
      await using runner = source.createQueryRunner()
      await use(runner)
    },
    'the entity manager of a query runner': async (use) => {
      await using runner = source.createQueryRunner()
      await use(runner.manager)
    },
    'a task of pg-promise': (use) => promised.task(use),
    'a connection of pg-promise': async (use) => {
      const connection = await promised.connect()
      await using _ = { [Symbol.asyncDispose]: async () => connection.done() }
      await use(connection)
    },
  }
}

/** Runs a guarded transaction. A probe marks the connection twice. */
export async function countMarks(client: PostgresQueries): Promise<number> {
  const statements: string[] = []
  const query = client.query.bind(client)
  client.query = (text, values) => {
    statements.push(text)
    return query(text, values)
  }
  await guardedTransaction(client, { resource: 'counted', token: 1 }, async () => {})
  return statements.filter((text) => text.includes('pg_backend_pid')).length
}
