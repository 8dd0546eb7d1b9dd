// Runs the manual's recipes for Prisma, Drizzle and postgres.js against PostgreSQL, directly and behind PgBouncer.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import {
  guardErrorOf,
  guardOpenTransaction,
  guardedTransaction,
  installPostgresGuard,
  postgresTokens,
} from '../../../src/guard/index.ts'
import type { Fence, PostgresDatabase } from '../../../src/guard/index.ts'
import { queriesOf } from '../../../src/guard/postgres-libraries.ts'
import { startPgBouncer, startPostgres } from '../../support/stores/postgres-server.ts'
import { compileRecipes, libraries } from './recipe-application.ts'

t.setTimeout(300_000)

const directory = compileRecipes(t)
const load = (file: string) => import(pathToFileURL(join(directory, file)).href)
const clients = await load('databases.js')
const recipes = await load('ship.js')

const server = await startPostgres(t)
const admin = await server.connect()
const urls = { directly: server.url, 'behind PgBouncer': await startPgBouncer(t, server) }
const resource = "it's 100% é \\ $1 $& ? :name"
const highest = Number.MAX_SAFE_INTEGER

async function resetDatabase(): Promise<void> {
  await admin.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public')
  await admin.query("CREATE TABLE orders AS SELECT id, 'pending' AS state FROM generate_series(1, 3) AS id")
  await admin.query('ALTER TABLE orders ADD PRIMARY KEY (id)')
}

async function shipped(): Promise<number[]> {
  const { rows } = await admin.query<{ id: number }>("SELECT id FROM orders WHERE state = 'shipped' ORDER BY id")
  return rows.map(({ id }) => id)
}

for (const [route, url] of Object.entries(urls)) {
  for (const { name, client, begin, recipe, driver } of libraries) {
    await t.test(`${name}, ${route}`, async (t) => {
      await resetDatabase()
      t.teardown(clients.connect(url, driver))
      const database: PostgresDatabase = clients[client]
      const ship: (id: number, fence: Fence) => Promise<void> = recipes[recipe]
      await installPostgresGuard(database)

      await t.test('the recipe writes with a current token, and not with a stale one', async (t) => {
        await ship(1, { resource, token: 33 })
        await ship(2, { resource, token: highest })
        await t.rejects(ship(3, { resource, token: highest - 1 }), { code: 'token_stale', details: { highest } })
        t.same(await shipped(), [1, 2])
        t.same((await admin.query('TABLE holdfast_tokens')).rows, [{ resource, fencing_token: String(highest) }])
      })

      await t.test('the usual write methods and nested transactions stay inside the transaction', async (t) => {
        await admin.query("UPDATE orders SET state = 'pending' WHERE id = 2")
        const write = (end: () => void) => clients.writes[client]({ resource, token: highest }, end)
        const fail = () => {
          throw new Error('the work failed')
        }
        await t.rejects(write(fail), /the work failed/)
        t.same(await shipped(), [1])
        await write(() => {})
        t.same(await shipped(), [2, 4])
      })

      await t.test('parallel branches stay inside the transaction if all settle before it ends', async (t) => {
        const failing = clients[client][begin](async (transaction: PostgresDatabase) => {
          await guardOpenTransaction(transaction, { resource, token: highest })
          const queries = queriesOf('transaction', transaction)
          const branches = [1, 2, 3].map(async (id) => {
            await queries.query('SELECT 1')
            if (id === 1) throw new Error('a branch failed')
            await queries.query(`UPDATE orders SET state = 'shipped' WHERE id = ${id}`)
          })
          await Promise.allSettled(branches)
          await Promise.all(branches)
        })
        await t.rejects(failing, /a branch failed/)
        t.same(await shipped(), [2, 4])
      })

      await t.test('the client serves as a token store, but not as a transaction', async (t) => {
        const fence = { resource: 'store', token: 34 }
        t.same(await postgresTokens(database).admit(fence), { kind: 'admitted' })
        t.same(await postgresTokens(database).admit({ ...fence, token: 33 }), { kind: 'stale', highest: 34 })
        await t.rejects(guardOpenTransaction(database, fence), { message: /no transaction is open/ })
        const guarded = guardedTransaction(database as never, fence, async () => {})
        await t.rejects(guarded, { code: 'invalid_option', message: /call guardOpenTransaction/ })
      })

      await t.test('guardErrorOf finds the error of a guarded table', async (t) => {
        await admin.query("SELECT holdfast_guard_table('orders')")
        const fence = { resource: 'table', token: 34 }
        const error = await ship(2, fence).catch((thrown: unknown) => thrown)
        t.match(guardErrorOf(error, fence), { code: 'invalid_token', message: /a write to orders/ })
      })

      // This test comes last, because a library may give the ended connection to its next transaction.
      await t.test('idleMs ends the transaction of a paused holder, whose process survives', async (t) => {
        let next: Promise<unknown> = Promise.resolve()
        const paused = clients[client][begin](async (transaction: PostgresDatabase) => {
          await guardOpenTransaction(transaction, { resource: 'paused', token: 33, idleMs: 50 })
          next = postgresTokens(admin).admit({ resource: 'paused', token: 34 })
          await next
        })
        await t.rejects(paused)
        t.same(await next, { kind: 'admitted' })
      })
    })
  }
}
