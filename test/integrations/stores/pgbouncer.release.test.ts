// Tests guardedTransaction behind a real PgBouncer in transaction mode, where consecutive statements of one connection
// reach different backends.
import t from 'tap'
import pg from 'pg'
import pgPromise from 'pg-promise'
import { DataSource } from 'typeorm'
import { guardedTransaction, installPostgresGuard } from '../../../src/guard/index.ts'
import type { PostgresQueries } from '../../../src/guard/index.ts'
import { countMarks, knownConnections } from './known-connections.ts'
import type { WithConnection } from './known-connections.ts'
import { startPgBouncer, startPostgres } from '../../support/stores/postgres-server.ts'

const server = await startPostgres(t)
const admin = await server.connect()
await admin.query('CREATE TABLE journal (writer text, token int)')
const url = await startPgBouncer(t, server)

const source = await new DataSource({ type: 'postgres', url }).initialize()
t.teardown(() => source.destroy())
const promised = pgPromise()(url)
t.teardown(() => promised.$pool.end())
const pool = new pg.Pool({ connectionString: url })
// A pool's `end` resolves before its connections have closed, so they may still see PgBouncer stop.
pool.on('error', () => {})
t.teardown(() => pool.end())
await installPostgresGuard(pool)
// Nested transactions on two connections make PgBouncer open two backends.
await promised.tx(() => promised.tx(() => {}))

t.test('consecutive statements of one connection reach different backends', (t) =>
  promised.task(async (task) => {
    const backend = () => task.one('SELECT pg_backend_pid()')
    t.notSame(await backend(), await backend())
  }),
)

const known = knownConnections({ url, source, promised })
for (const [name, connected] of Object.entries(known)) {
  t.test(`${name} is not probed`, (t) => connected(async (client) => t.equal(await countMarks(client), 1)))
}

const connections: Readonly<Record<string, WithConnection>> = {
  ...known,
  'a connection in a wrapper': (use) =>
    promised.task((task) => use({ query: (text, values) => task.query(text, values) })),
}
const pools: Readonly<Record<string, WithConnection>> = {
  'a pool of pg': (use) => use(pool),
  'a data source of TypeORM': (use) => use(source),
  'a database of pg-promise': (use) => use(promised),
}
for (const [name, connected] of Object.entries({ ...connections, ...pools })) {
  t.test(`${name} commits with a current token, and is rejected with a stale one`, (t) =>
    connected(async (database) => {
      const write = (token: number): Promise<unknown> =>
        guardedTransaction(database, { resource: name, token }, (client) =>
          client.query('INSERT INTO journal VALUES ($1, $2)', [name, token]),
        )
      await write(34)
      await t.rejects(write(33), { code: 'token_stale' })
      t.same((await admin.query('SELECT token FROM journal WHERE writer = $1', [name])).rows, [{ token: 34 }])
    }),
  )
}

t.test('a pool in a wrapper is rejected', async (t) => {
  const wrapper: PostgresQueries = { query: (text, values) => pool.query(text, values) }
  const guarded = guardedTransaction(wrapper, { resource: 'wrapper', token: 1 }, async () => {})
  await t.rejects(guarded, { code: 'invalid_option', message: /several connections/ })
})
