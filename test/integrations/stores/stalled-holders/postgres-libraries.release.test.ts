// Stalls the holders that reach the PostgreSQL guard through a Node.js database library.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely'
import pgPromise from 'pg-promise'
import t from 'tap'
import type { Test } from 'tap'
import { DataSource, EntitySchema } from 'typeorm'
import { guardOpenTransaction, guardedTransaction } from '../../../../src/guard/index.ts'
import { compileRecipes, libraries } from '../recipe-application.ts'
import type { Adapter, Increment } from './adapter.ts'
import { holderBehind, openPool, startPostgresCounters } from './postgres.ts'
import { findViolation, judgeGuards } from './suite.ts'

t.setTimeout(1_800_000)

const idleMs = 4000
const { admin, store, openRelay } = await startPostgresCounters(t)

type Work = (increment: Increment) => Promise<unknown>

function adapter(name: string, connect: (t: Test, url: string) => Promise<Work>): Adapter {
  async function openHolder(t: Test) {
    const { relay, url } = await openRelay(t)
    return holderBehind(relay, await connect(t, url))
  }
  return { name, blocksForMs: idleMs, ...store, openHolder }
}

interface Counter {
  name: string
  value: number
}

const typeOrm = adapter('TypeORM', async (t, url) => {
  const columns = { name: { type: String, primary: true }, value: { type: Number } }
  const counters = new EntitySchema<Counter>({ name: 'counters', columns })
  const source = await new DataSource({ type: 'postgres', url, entities: [counters] }).initialize()
  t.teardown(() => source.destroy())
  return ({ resource, token, amount }) =>
    guardedTransaction(source, { resource, token, idleMs }, async (manager) => {
      const counter = await manager.findOneByOrFail(counters, { name: resource })
      counter.value += amount
      await manager.save(counters, counter)
    })
})

const promised = adapter('pg-promise', async (t, url) => {
  const database = pgPromise({ noWarnings: true })(url)
  t.teardown(() => database.$pool.end())
  return ({ resource, token, amount }) =>
    guardedTransaction(database, { resource, token, idleMs }, async (transaction) => {
      const { value } = await transaction.one('SELECT value FROM counters WHERE name = $1', [resource])
      await transaction.none('UPDATE counters SET value = $2 WHERE name = $1', [resource, value + amount])
    })
})

const kysely = adapter('Kysely', async (t, url) => {
  const database = new Kysely<{ counters: Counter }>({ dialect: new PostgresDialect({ pool: openPool(t, url) }) })
  return ({ resource, token, amount }) =>
    database.transaction().execute(async (tx) => {
      const query = (sql: string, values?: unknown[]) => tx.executeQuery(CompiledQuery.raw(sql, values))
      await guardOpenTransaction(query, { resource, token, idleMs })
      const { value } = await tx
        .selectFrom('counters')
        .select('value')
        .where('name', '=', resource)
        .executeTakeFirstOrThrow()
      await tx
        .updateTable('counters')
        .set({ value: value + amount })
        .where('name', '=', resource)
        .execute()
    })
})

// The printed recipes only ship an order. So a trigger stores the value of a shipped order in its counter. A holder ships an
// order without a value to pass the guard, reads the counter, and then ships an order with the sum.
await admin.query(`
  CREATE TABLE orders (id serial PRIMARY KEY, state text, counter text, value integer);
  CREATE FUNCTION store_order() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    UPDATE counters SET value = NEW.value WHERE name = NEW.counter AND NEW.value IS NOT NULL;
    RETURN NULL;
  END $$;
  CREATE TRIGGER store_order AFTER UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION store_order()`)

async function createOrder(counter: string, value: number | null): Promise<number> {
  const insert = "INSERT INTO orders (state, counter, value) VALUES ('pending', $1, $2) RETURNING id"
  return (await admin.query(insert, [counter, value])).rows[0].id
}

await t.test('TypeORM, pg-promise and Kysely lose no update and block no successor', (t) =>
  judgeGuards(t, [typeOrm, promised, kysely]),
)

await t.test('the recipes for Prisma, Drizzle and postgres.js lose no update, and block only as stated', async (t) => {
  const application = compileRecipes(t)
  const recipes = readFileSync(join(application, 'ship.js'), 'utf8').replaceAll('idleMs: 30_000', `idleMs: ${idleMs}`)
  writeFileSync(join(application, 'ship.js'), recipes)
  let copies = 0
  const adapters = libraries.map(({ name, recipe, driver }) =>
    adapter(name, async (t, url) => {
      // The clients are variables of a module, so each holder needs its own copy.
      const directory = `${application}-${++copies}`
      cpSync(application, directory, { recursive: true })
      const load = (file: string) => import(pathToFileURL(join(directory, file)).href)
      t.teardown((await load('databases.js')).connect(url, driver))
      const ship = (await load('ship.js'))[recipe]
      return async ({ resource, token, amount, step }) => {
        await ship(await createOrder(resource, null), { resource, token })
        await step()
        const value = await store.readCounter(resource)
        await ship(await createOrder(resource, value + amount), { resource, token })
      }
    }),
  )
  const isLimited = ({ name }: Adapter): boolean => name === 'Drizzle on postgres.js'
  await judgeGuards(
    t,
    adapters.filter((adapter) => !isLimited(adapter)),
  )
  // The manual states this limit. The suite reports the first violation, and checks the totals before the blocking.
  const violation = await findViolation(t, adapters.find(isLimited) as Adapter)
  t.match(violation, /^a holder was still blocked/, 'a pause between the two steps of a statement blocks the successor')
})
