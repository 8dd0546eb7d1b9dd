// Compiles the manual's recipes for Prisma, Drizzle and postgres.js with the real packages of packages.json.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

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
export function compileRecipes(t: Test): string {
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

export const libraries = [
  { name: 'Prisma 8', client: 'prisma8', begin: 'transaction', recipe: 'shipWithPrisma8' },
  { name: 'Prisma 7', client: 'prisma7', begin: '$transaction', recipe: 'shipWithPrisma7' },
  { name: 'Drizzle on pg', client: 'db', begin: 'transaction', recipe: 'shipWithDrizzle', driver: 'pg' },
  { name: 'Drizzle on postgres.js', client: 'db', begin: 'transaction', recipe: 'shipWithDrizzle' },
  { name: 'postgres.js', client: 'sql', begin: 'begin', recipe: 'shipWithPostgresJs' },
]
