// Runs every statement that the manual prints for the PostgreSQL guard, in the order of each page.
import { dirname, delimiter } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { guardedTransaction } from '../../../src/guard/index.ts'
import { run } from '../../support/toolchains/java.ts'
import { root } from '../../support/checkout.ts'
import { replaceIn } from './copied-code.ts'
import { alembic, drizzleKit, prisma6, prisma8, testExclusion } from './migration-generators.ts'
import type { MigratedDatabase } from './migration-generators.ts'
import { startPostgres, untilOneWaits } from '../../support/stores/postgres-server.ts'
import { postgresProgram } from '../../support/stores/programs.ts'
import { StorePage } from './store-page.ts'

t.setTimeout(600_000)

const page = new StorePage('docs/guides/fencing/postgresql.md')
const exclusions = new StorePage('docs/guides/fencing.md', 'Alembic, Drizzle and Prisma')
const reference = new StorePage('docs/reference/guards.md', 'PostgreSQL')
const server = await startPostgres(t)
const admin = await server.connect()
const stale = { code: 'LK412' }
const unguarded = { code: 'LK428' }
const write = "UPDATE orders SET state = 'shipped' WHERE id = 17"

/** Runs a command for which `psql` connects to the test's server. */
function shell(command: string): Promise<string> {
  const connection = { PGHOST: '127.0.0.1', PGPORT: new URL(server.url).port, PGUSER: 'holdfast' }
  const PATH = `${dirname(postgresProgram('psql'))}${delimiter}${process.env['PATH']}`
  return run(['sh', '-ec', command], root, { ...connection, PGDATABASE: 'postgres', PATH })
}

/** Runs statements in one transaction, which a query with several statements is. */
const transaction = (...statements: string[]): Promise<unknown> => admin.query(statements.join(';'))
const guardOf = (resource: string, token: number): string => `SELECT holdfast_guard('${resource}', ${token})`

const installation = page.next('psql')
const database: MigratedDatabase = {
  dialect: 'postgresql',
  url: replaceIn(server.url, 'postgres:', 'postgresql:'),
  reset: async () => {
    await admin.query('DROP SCHEMA IF EXISTS public, prisma CASCADE; CREATE SCHEMA public')
    await shell(installation)
  },
  install: () => shell(installation),
  guard: (token) => admin.query(guardOf('orders', token)),
  query: (sql) => admin.query(sql),
}

async function followInstallation(t: Test): Promise<void> {
  await t.test('the exclusion keeps Alembic from dropping the tokens', (t) =>
    testExclusion(t, database, { generator: alembic, setting: exclusions.next('include_name'), isStopped: true }),
  )
  await t.test('the exclusion keeps Drizzle Kit from dropping the tokens', (t) =>
    testExclusion(t, database, { generator: drizzleKit, setting: exclusions.next('tablesFilter'), isStopped: false }),
  )
  await t.test('the exclusion keeps Prisma 6 from dropping the tokens', (t) =>
    testExclusion(t, database, { generator: prisma6, setting: exclusions.next('externalTables'), isStopped: true }),
  )
  await t.test('the exclusion keeps Prisma 8 from dropping the tokens', (t) =>
    testExclusion(t, database, { generator: prisma8, setting: exclusions.next('@@control'), isStopped: true }),
  )

  await admin.query('ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC')
  await database.reset()
  await admin.query("CREATE TABLE orders AS SELECT 17 AS id, 'pending' AS state")
}

async function followTransactions(t: Test, guard: string): Promise<void> {
  const requirement = page.next('holdfast_require_guard')

  await t.test('the guard rejects a former holder', async (t) => {
    await transaction(guard, write)
    await t.rejects(database.guard(33), stale)
  })

  await t.test("the table requires the guard, and accepts the page's own lock", async (t) => {
    await admin.query(requirement)
    await t.rejects(transaction(write), unguarded)
    await t.resolves(transaction(guard, write))
    await admin.query(page.next('holdfast_unrequire_guard'))
    await t.resolves(transaction(write))
    await admin.query(requirement)
  })

  await t.test('a reader cannot write', async (t) => {
    const readOnly = reference.next('READ ONLY')
    await t.resolves(transaction(guard, readOnly, 'TABLE orders'))
    await t.rejects(transaction(guard, readOnly, write), { message: /in a read-only transaction/ })
  })

  await t.test('after the table of tokens was dropped, the stated steps restore the guard', async (t) => {
    await admin.query('DROP TABLE holdfast_tokens CASCADE')
    await t.rejects(database.install(), /was dropped/)
    await admin.query(reference.next('DROP FUNCTION'))
    await database.install()
    await t.rejects(transaction(guard, write), unguarded)
    await admin.query(requirement)
    await t.resolves(transaction(guard, write))
    await t.rejects(database.guard(33), stale)
  })

  await t.test('a migration and a tool can write without the guard', async (t) => {
    await t.resolves(transaction(page.next('allow_unguarded'), write))
    await t.rejects(shell(`psql -c "${write}"`), /requires the guard/)
    await t.resolves(shell(`${page.next('PGOPTIONS')} psql -c "${write}"`))
  })
}

async function followAdministration(t: Test, guard: string): Promise<void> {
  await t.test('an operator finds and ends a blocking holder', async (t) => {
    const holder = await server.connect()
    const successor = await server.connect()
    await holder.query(`BEGIN; ${guardOf('blocked', 33)}`)
    const waiting = successor.query(guardOf('blocked', 34))
    await untilOneWaits(admin)
    const { rows } = await admin.query(reference.next('pg_blocking_pids'))
    await admin.query(replaceIn(reference.next('pg_terminate_backend'), 'PID', String(rows[0].pid)))
    await t.resolves(waiting)
  })

  await t.test('a token in each row rejects a former holder', async (t) => {
    await admin.query('CREATE TABLE accounts (id int PRIMARY KEY, balance int, is_deleted boolean)')
    await admin.query('INSERT INTO accounts VALUES (1, 100, false)')
    await admin.query(reference.next('holdfast_guard_table'))
    const read = reference.next('RETURNING')
    t.same((await admin.query(read, [34, 1])).rows, [{ id: 1, balance: 100, is_deleted: false, fencing_token: '34' }])
    await t.rejects(admin.query(read, [33, 1]), stale)

    await admin.query('INSERT INTO accounts VALUES (2, 0, false, 34), (3, 0, false, 34)')
    await t.resolves(admin.query(`${reference.next('SET LOCAL')}; DELETE FROM accounts WHERE id = 2`))
    const stateToken = reference.next('set_config')
    await admin.query('BEGIN')
    await admin.query(stateToken, [33])
    await t.rejects(admin.query('DELETE FROM accounts WHERE id = 3'), stale)
    await admin.query('ROLLBACK')
    await admin.query('BEGIN')
    await admin.query(stateToken, [34])
    await t.resolves(admin.query('DELETE FROM accounts WHERE id = 3; COMMIT'))

    const markDeleted = reference.next('is_deleted')
    await t.rejects(admin.query(markDeleted, [33, 1]), stale)
    await admin.query(markDeleted, [34, 1])
    await t.rejects(admin.query('INSERT INTO accounts VALUES (1, 0, false, 33)'), { code: '23505' })
  })

  await t.test(
    'a dump restores the tokens and their protection, into a new database and over the old one',
    async (t) => {
      await admin.query('CREATE DATABASE restored')
      for (const flags of ['', '--clean --if-exists'])
        await shell(`pg_dump ${flags} | psql --single-transaction -v ON_ERROR_STOP=1 restored`)
      const inRestored = (command: string): Promise<string> => shell(`PGDATABASE=restored; ${command}`)
      await t.rejects(inRestored('psql -c "DROP TABLE holdfast_tokens"'), /other objects depend on it/)
      await t.rejects(inRestored('psql -c "UPDATE accounts SET balance = 0"'), /must set fencing_token/)
      await inRestored(installation)
      await t.rejects(inRestored(`psql -c "${guardOf('orders', 33)}"`), /is stale/)
    },
  )

  await t.test('the privileges suffice, and each is needed where PUBLIC has none', async (t) => {
    const application = await server.connect()
    await application.query('CREATE ROLE app; GRANT SELECT, UPDATE ON public.orders TO app; SET ROLE app')
    const grants = page.next('GRANT').trim().split('\n')
    for (const omitted of grants) {
      await admin.query(`REVOKE ALL ON SCHEMA public FROM app; REVOKE ALL ON holdfast_tokens FROM app;
      REVOKE ALL ON ALL FUNCTIONS IN SCHEMA public FROM app`)
      await admin.query(grants.filter((grant) => grant !== omitted).join(''))
      await t.rejects(application.query(guard), /permission denied|does not exist/, omitted)
    }
    await admin.query(grants.join(''))
    await t.resolves(application.query(guard + write))
    await t.resolves(
      guardedTransaction(application, { resource: 'orders', token: 34 }, (client) => client.query(write)),
    )
  })

  await t.test(
    'the removal leaves nothing of the guard, and the tables keep their rows and accept writes',
    async (t) => {
      await admin.query(reference.next('DROP TABLE holdfast_tokens'))
      const { rows } = await admin.query(`SELECT proname FROM pg_proc WHERE proname LIKE '%holdfast%'
    UNION SELECT relname FROM pg_class WHERE relname LIKE '%holdfast%' UNION SELECT tgname FROM pg_trigger`)
      t.same(rows, [])
      t.equal((await admin.query(write)).rowCount, 1)
      t.equal((await admin.query('UPDATE accounts SET fencing_token = NULL')).rowCount, 1)
    },
  )
}

await t.test('the statements run in the order of the page', async (t) => {
  await followInstallation(t)
  const guard = page.next('holdfast_guard_transaction')
  await followTransactions(t, guard)
  await followAdministration(t, guard)
  t.same([...page.remaining, ...exclusions.remaining, ...reference.remaining], [], 'no statement is left')
})
