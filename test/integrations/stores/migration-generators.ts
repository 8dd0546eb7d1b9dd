// Lets Alembic, Drizzle Kit and Prisma add the column `price` to the table `products`, from models that have no other
// table. Each takes a setting from the manual, or an empty string for its defaults.
import { execFile } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { migrationPackages, postgresPackages, pythonWithAlembic } from './drivers.ts'

export interface MigratedDatabase {
  readonly dialect: 'postgresql' | 'mysql'
  /** A URL whose scheme is the dialect. */
  readonly url: string
  /** Leaves only a new guard in the database. */
  reset(): Promise<void>
  /** Commits a guarded transaction. */
  guard(token: number): Promise<unknown>
  /** Runs the guard's file. */
  install(): Promise<unknown>
  query(sql: string): Promise<unknown>
}

type Generator = (t: Test, database: MigratedDatabase, setting: string) => Promise<void>

interface Exclusion {
  readonly generator: Generator
  readonly setting: string
  /** Whether the database rejects the migration that lacks the setting. Otherwise that migration drops the table. */
  readonly isStopped: boolean
}

/** Tests that the setting keeps the tokens, and that a former holder cannot pass without it either. */
export async function testExclusion(
  t: Test,
  database: MigratedDatabase,
  { generator, setting, isStopped }: Exclusion,
): Promise<void> {
  async function migrate(setting: string): Promise<void> {
    await database.reset()
    await database.query('CREATE TABLE products (id integer NOT NULL)')
    await database.guard(34)
    await generator(t, database, setting)
    await t.resolves(database.query('SELECT price FROM products'), 'the migration has run')
  }
  await migrate(setting)
  await t.rejects(database.guard(33), /is stale/)
  await t.resolves(database.guard(34))

  if (isStopped) {
    await t.rejects(migrate(''), /other objects depend on it/, 'without the setting, the migration fails')
    await database.install()
    await t.rejects(database.guard(33), /is stale/)
    return
  }
  await migrate('')
  await t.rejects(database.install(), /holdfast_tokens was dropped/, 'without the setting, the installation fails')
  await t.rejects(database.guard(33), /holdfast_tokens.* exist/, 'and so does every holder')
}

export const alembic: Generator = async (t, { dialect, url }, setting) => {
  const driver = { postgresql: 'psycopg', mysql: 'pymysql' }[dialect]
  const program = join(root, 'test/integrations/stores/migrations/autogenerate.py')
  const args = [program, url.replace(':', `+${driver}:`), setting]
  await promisify(execFile)(pythonWithAlembic, args, { cwd: temporaryDirectory(t) })
}

export const drizzleKit: Generator = async (t, { dialect, url }, setting) => {
  const files = {
    'drizzle.config.ts': `export default {
      dialect: '${dialect}', schema: 'schema.ts', dbCredentials: { url: '${url}' }, ${setting}
    }`,
    'schema.ts': {
      postgresql: `import { integer, pgTable } from 'drizzle-orm/pg-core'
        export const products = pgTable('products', { id: integer().notNull(), price: integer() })`,
      mysql: `import { int, mysqlTable } from 'drizzle-orm/mysql-core'
        export const products = mysqlTable('products', { id: int().notNull(), price: int() })`,
    }[dialect],
  }
  // The flag answers the question that Drizzle Kit asks before it drops a table with rows.
  await runInProject(t, { files, args: ['node_modules/drizzle-kit/bin.cjs', 'push', '--force'] })
}

/**
 * npm has Prisma's schema engine only as WebAssembly, which Prisma 6 can run. That build does not support MySQL, and
 * fails to read PostgreSQL's catalog, so a second schema describes the database before the migration.
 */
export const prisma6: Generator = async (t, database, setting) => {
  const datasource = `datasource db {
    provider = "postgresql"
    url = "${database.url}"
  }`
  const files = {
    'before.prisma': `${datasource}
      model products {
        id Int @id
      }
      model holdfast_tokens {
        resource String @id
        fencing_token BigInt
      }`,
    'after.prisma': `${datasource}
      model products {
        id Int @id
        price Int?
      }`,
    'prisma.config.ts': `import { PrismaPg } from '@prisma/adapter-pg'
      import { defineConfig } from 'prisma/config'
      const printed = { ${setting} }
      export default defineConfig({
        ...printed,
        experimental: { ...printed.experimental, adapter: true },
        engine: 'js',
        adapter: async () => new PrismaPg({ connectionString: '${database.url}' }),
      })`,
  }
  const schemas = ['--from-schema-datamodel', 'before.prisma', '--to-schema-datamodel', 'after.prisma']
  const args = ['node_modules/prisma/build/index.js', 'migrate', 'diff', '--script', ...schemas]
  await database.query(await runInProject(t, { files, args }))
}

/** This does what `prisma db update` does, through the control API, because the fixture's `prisma` command is Prisma 7's. */
export const prisma8: Generator = async (t, { url }, setting) => {
  const files = {
    'contract.prisma': `// use prisma-8
      capabilities {
        +postgres15
        +postgresDriver
      }
      model Product {
        id Int
        price Int?
        @@map("products")
      }
      ${setting}`,
    'update.mjs': `import { defineConfig } from '@prisma/orm-postgres/config'
      import { createPostgresControlClient } from '@prisma/orm-postgres/control'
      const client = createPostgresControlClient({ connection: '${url}' })
      const config = defineConfig({ contract: process.cwd() + '/contract.prisma' })
      const emitted = await client.emit({ contractConfig: config.contract })
      const updated = await client.dbUpdate({
        contract: JSON.parse(emitted.assertOk().contractJson),
        mode: 'apply',
        acceptDataLoss: true,
        migrationsDir: 'migrations',
        invocation: { cwd: process.cwd(), dbGiven: true },
        answerQuestions: async () => [],
      })
      if (!updated.ok) throw new Error(JSON.stringify(updated.failure))
      await client.close()`,
  }
  await runInProject(t, { files, args: ['update.mjs'], packages: postgresPackages })
}

interface Project {
  readonly files: Readonly<Record<string, string>>
  readonly args: readonly string[]
  /** The directory that serves as `node_modules`. */
  readonly packages?: string
}

/** Runs Node.js in a new project, and returns its output. */
async function runInProject(t: Test, { files, args, packages = migrationPackages }: Project): Promise<string> {
  const cwd = temporaryDirectory(t)
  symlinkSync(packages, join(cwd, 'node_modules'))
  for (const [file, text] of Object.entries(files)) writeFileSync(join(cwd, file), text)
  // Without these variables, Prisma reports its use and downloads native engines, which it does not need here.
  const engines = { PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false', PRISMA_QUERY_ENGINE_LIBRARY: '/bin/false' }
  const env = { HOME: cwd, CHECKPOINT_DISABLE: '1', DO_NOT_TRACK: '1', ...engines }
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, env })
  return stdout
}
