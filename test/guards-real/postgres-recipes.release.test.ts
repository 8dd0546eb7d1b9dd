// Compiles the manual's recipes for Prisma, Drizzle and postgres.js with the real packages of packages.json, and runs
// them against PostgreSQL, directly and behind PgBouncer.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import {
  guardErrorOf,
  guardOpenTransaction,
  guardedTransaction,
  installPostgresGuard,
  postgresTokens,
} from '../../src/guard/index.ts'
import type { Fence, PostgresDatabase } from '../../src/guard/index.ts'
import { queriesOf } from '../../src/guard/postgres-libraries.ts'
import { root } from '../support/compiled.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { startPgBouncer, startPostgres } from './postgres-server.ts'

t.setTimeout(300_000)

const schema = `
generator client {
  provider = "prisma-client"
  output = "generated"
  importFileExtension = "js"
}
datasource db {
  provider = "postgresql"
}
model Order {
  id Int @id
  state String
  @@map("orders")
}`

/** The module that the recipes import. `connect` replaces its clients. */
const databases = `
import { PrismaPg } from '@prisma/adapter-pg'
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder'
import prismaPostgres from '@prisma/orm-postgres/runtime'
import { eq } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import { drizzle as drizzleOnPostgresJs } from 'drizzle-orm/postgres-js'
import { guardOpenTransaction, installPostgresGuard, type Fence } from 'holdfast/guard'
import pg from 'pg'
import postgres from 'postgres'
import { PrismaClient } from './generated/client.js'

export const orders = pgTable('orders', { id: integer().primaryKey(), state: text() })
const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] }, ({ field, model, type }) => ({
  models: {
    Order: model('Order', {
      fields: { id: field.column(type.Int()).id(), state: field.column(type.String()) },
    }).sql({ table: 'orders' }),
  },
}))

function createClients(url: string, drizzleDriver: string) {
  const pool = new pg.Pool({ connectionString: url })
  pool.on('connect', (connection) => connection.on('error', () => {}))
  const sql = postgres(url, { prepare: false, onnotice: () => {} })
  return {
    pool,
    sql,
    db: drizzleDriver === 'pg' ? drizzle(pool) : drizzleOnPostgresJs(sql),
    prisma7: new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) }),
    prisma8: prismaPostgres({ contract, url }),
  }
}
type Clients = ReturnType<typeof createClients>
export let db: Clients['db'], prisma7: Clients['prisma7'], prisma8: Clients['prisma8'], sql: Clients['sql']

export function connect(url: string, drizzleDriver: string) {
  const clients = createClients(url, drizzleDriver)
  ;({ db, prisma7, prisma8, sql } = clients)
  return () => Promise.all([clients.pool.end(), sql.end(), prisma7.$disconnect(), prisma8.close()])
}

const rejected = (): never => {
  throw new Error('the nested transaction failed')
}

/** Each deletes order 1, ships the orders 2 and 4, undoes a nested write of order 5 if it can nest, and calls \`end\`. */
export const writes = {
  prisma8: (fence: Fence, end: () => void) =>
    prisma8.transaction(async (tx) => {
      await guardOpenTransaction(tx, fence)
      await tx.orm.public.Order.create({ id: 4, state: 'shipped' })
      await tx.orm.public.Order.upsert({ create: { id: 2, state: 'new' }, update: { state: 'shipped' } })
      await tx.orm.public.Order.where({ id: 1 }).deleteFirst()
      end()
    }),
  prisma7: (fence: Fence, end: () => void) =>
    prisma7.$transaction(async (tx) => {
      await guardOpenTransaction(tx, fence)
      await tx.$transaction((inner) => inner.order.createMany({ data: [{ id: 4, state: 'shipped' }] }))
      await tx.$transaction((inner) => inner.order.create({ data: { id: 5, state: 'shipped' } }).then(rejected)).catch(() => {})
      await tx.order.upsert({ where: { id: 2 }, create: { id: 2, state: 'new' }, update: { state: 'shipped' } })
      await tx.order.delete({ where: { id: 1 } })
      end()
    }),
  db: (fence: Fence, end: () => void) =>
    db.transaction(async (tx) => {
      await guardOpenTransaction(tx, fence)
      await tx.transaction(async (inner) => void (await inner.insert(orders).values({ id: 4, state: 'shipped' })))
      await tx.transaction((inner) => inner.insert(orders).values({ id: 5, state: 'shipped' }).then(rejected)).catch(() => {})
      await tx.insert(orders).values({ id: 2 }).onConflictDoUpdate({ target: orders.id, set: { state: 'shipped' } })
      await tx.delete(orders).where(eq(orders.id, 1))
      end()
    }),
  sql: (fence: Fence, end: () => void) =>
    sql.begin(async (tx) => {
      await guardOpenTransaction(tx, fence)
      await tx.savepoint((inner) => inner.unsafe("INSERT INTO orders VALUES (4, 'shipped')"))
      await tx.savepoint((inner) => inner.unsafe("INSERT INTO orders VALUES (5, 'shipped')").then(rejected)).catch(() => {})
      await tx.unsafe("UPDATE orders SET state = 'shipped' WHERE id = 2")
      await tx.unsafe('DELETE FROM orders WHERE id = 1')
      end()
    }),
}

/** This function only has to compile. */
export const install = () => [db, prisma7, prisma8, sql].map((client) => installPostgresGuard(client))
`

/** Generates Prisma 7's client, compiles the recipes with strict types, and returns the directory. */
function compileRecipes(): string {
  const outer = temporaryDirectory(t)
  const directory = join(outer, 'application')
  const packages = join(root, 'node_modules/.cache/holdfast-guards/node_modules')
  mkdirSync(join(directory, 'node_modules'), { recursive: true })
  symlinkSync(root, join(directory, 'node_modules/holdfast'))
  symlinkSync(packages, join(outer, 'node_modules'))
  const page = readFileSync(join(root, 'docs/guides/fencing/postgresql-node.md'), 'utf8')
  const files = {
    'package.json': '{ "type": "module" }',
    'schema.prisma': schema,
    'databases.ts': databases,
    'ship.ts': /^```ts\n\/\/ ship\.ts\n(.*?)^```$/ms.exec(page)?.[1] ?? '',
  }
  for (const [file, text] of Object.entries(files)) writeFileSync(join(directory, file), text)
  // Without these variables, Prisma checks for updates and downloads its schema engine, which `generate` does not use.
  const env = { HOME: outer, CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false' }
  const run = (...args: string[]) => execFileSync(process.execPath, args, { cwd: directory, env, encoding: 'utf8' })
  run(join(packages, 'prisma/build/index.js'), 'generate', '--no-hints')
  const flags = '--strict --skipLibCheck --module nodenext --target es2022 --types node'.split(' ')
  run(join(root, 'node_modules/typescript/bin/tsc'), ...flags, 'ship.ts')
  return directory
}

const directory = compileRecipes()
const load = (file: string) => import(pathToFileURL(join(directory, file)).href)
const [clients, recipes] = [await load('databases.js'), await load('ship.js')]

const libraries = [
  { name: 'Prisma 8', client: 'prisma8', begin: 'transaction', recipe: 'shipWithPrisma8' },
  { name: 'Prisma 7', client: 'prisma7', begin: '$transaction', recipe: 'shipWithPrisma7' },
  { name: 'Drizzle on pg', client: 'db', begin: 'transaction', recipe: 'shipWithDrizzle', driver: 'pg' },
  { name: 'Drizzle on postgres.js', client: 'db', begin: 'transaction', recipe: 'shipWithDrizzle' },
  { name: 'postgres.js', client: 'sql', begin: 'begin', recipe: 'shipWithPostgresJs' },
]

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
