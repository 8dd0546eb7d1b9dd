// Tests the guard with libraries built on `pg`. The guard must detect whether it got a pool, a connection or a
// transaction.
import { AsyncResource } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import pgPromise from 'pg-promise'
import { DataSource, EntitySchema } from 'typeorm'
import type { EntityManager } from 'typeorm'
import {
  guardErrorOf,
  guardOpenTransaction,
  guardedTransaction,
  installPostgresGuard,
  postgresTokens,
} from '../../../src/guard/index.ts'
import { keepsHighestTokens } from '../../modules/guard/tokens-conformance.ts'
import type { PostgresDatabase, PostgresQueries } from '../../../src/guard/index.ts'
import { countMarks, knownConnections } from './known-connections.ts'
import type { WithConnection } from './known-connections.ts'
import { startPostgres, untilOneWaits } from '../../support/stores/postgres-server.ts'

const server = await startPostgres(t)
const admin = await server.connect()
await installPostgresGuard(admin)
await admin.query('CREATE TABLE orders (id int PRIMARY KEY)')
await admin.query('CREATE TABLE deferred (id int UNIQUE INITIALLY DEFERRED)')

const order = new EntitySchema({ name: 'orders', columns: { id: { type: 'int', primary: true } } })
const source = await new DataSource({ type: 'postgres', url: server.url, entities: [order] }).initialize()
t.teardown(() => source.destroy())
const smallSource = await new DataSource({
  type: 'postgres',
  url: server.url,
  entities: [order],
  poolSize: 1,
}).initialize()
t.teardown(() => smallSource.destroy())
const promised = pgPromise()(server.url)
t.teardown(() => promised.$pool.end())
const kysely = new Kysely<{ orders: { id: number } }>({ dialect: new PostgresDialect({ pool: server.pool() }) })

/** Returns the ids of the stored orders and empties the table. */
async function stored(): Promise<number[]> {
  const { rows } = await admin.query<{ id: number }>('SELECT id FROM orders ORDER BY id')
  await admin.query('TRUNCATE orders')
  return rows.map(({ id }) => id)
}

const insert = (id: number): string => `INSERT INTO orders VALUES (${id})`

/** Simulates a connection through PgBouncer: outside a transaction, each query may go to a different backend. */
function throughPooler(backends: readonly pg.Client[]): PostgresQueries {
  let isOpen = false
  let served = 0
  let last = Promise.resolve<unknown>(null)
  return {
    query: (text, values) => {
      const answer = last.then(() => {
        if (!isOpen) served++
        if (/^(BEGIN|COMMIT|ROLLBACK)/.test(text)) isOpen = text === 'BEGIN'
        return backends[served % backends.length]?.query(text, values)
      })
      last = answer.catch(() => {})
      return answer
    },
  }
}

const pool = server.pool()
let sleeps = 0
const isLate = (text: string) => text.includes('pg_sleep') && sleeps++ === 0
const pools: Readonly<Record<string, PostgresQueries>> = {
  'a copy of a database of pg-promise': { ...promised },
  'a pool in a wrapper': { query: (text, values) => pool.query(text, values) },
  'a wrapped pool on a busy server, where one of two queries starts late': {
    query: async (text, values) => {
      if (isLate(text)) await sleep(500)
      return pool.query(text, values)
    },
  },
}
for (const [name, given] of Object.entries(pools)) {
  t.test(`${name} is rejected as a pool, and nothing is written or left open`, async (t) => {
    const work = async (): Promise<boolean> => t.fail('the work must not begin')
    await t.rejects(guardedTransaction(given, { resource: name, token: 1 }, work), {
      code: 'invalid_option',
      message: /several connections/,
    })
    const { rows } = await admin.query("SELECT FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'")
    t.same(rows, [])
    t.same(await stored(), [])
  })
}

// No probe can tell these pools from a connection, because each has only one.
const smallPromised = pgPromise()({ connectionString: server.url, max: 1 })
t.teardown(() => smallPromised.$pool.end())
const smallPools: Readonly<Record<string, PostgresQueries>> = {
  'a data source of TypeORM': smallSource,
  'its entity manager': smallSource.manager,
  'its repository': smallSource.getRepository(order),
  'a database of pg-promise': smallPromised,
}
for (const [name, given] of Object.entries(smallPools)) {
  t.test(`${name} with one connection gets guarded transactions`, async (t) => {
    const by = (token: number, id: number): Promise<unknown> =>
      guardedTransaction(given, { resource: name, token }, (client) => client.query(insert(id)))
    await by(34, 1)
    await t.rejects(by(33, 2), { code: 'token_stale' })
    await by(34, 3)
    t.same(await stored(), [1, 3])
  })

  t.test(`a rollback on ${name} spares an unrelated write, and closes the connection`, async (t) => {
    const backend = () => given.query('SELECT pg_backend_pid()')
    const before = await backend()
    let unrelated: Promise<unknown> = Promise.resolve()
    const failing = guardedTransaction(given, { resource: name, token: 34 }, async (client) => {
      unrelated = given.query(insert(1))
      await client.query(insert(2))
      await client.query(insert(3))
      throw new Error('the work failed')
    })
    await t.rejects(failing, /the work failed/)
    await unrelated
    t.same(await stored(), [1])
    t.notSame(await backend(), before)
  })

  t.test(`${name} is usable after the server has ended an idle transaction`, async (t) => {
    const paused = guardedTransaction(given, { resource: name, token: 34, idleMs: 50 }, async (client) => {
      await postgresTokens(admin).admit({ resource: name, token: 35 })
      await client.query(insert(1))
    })
    await t.rejects(paused, { message: /^(?!.*no free connection)/ })
    await given.query(insert(2))
    t.same(await stored(), [2])
  })

  t.test(`work that returns after its idle timeout gets the server's reason from ${name}`, async (t) => {
    const paused = guardedTransaction(given, { resource: name, token: 36, idleMs: 50 }, async (_client) => {
      await postgresTokens(admin).admit({ resource: name, token: 37 })
    })
    await t.rejects(paused, { code: '25P03' })
  })

  t.test(`work without a parameter cannot share ${name} with other callers`, async (t) => {
    const sharing = guardedTransaction(given, { resource: name, token: 37 }, () => given.query(insert(1)))
    await t.rejects(sharing, { code: 'invalid_option', message: /must take the connection/ })
    t.same(await stored(), [])
  })
}

const largePools: Readonly<Record<string, PostgresQueries>> = {
  'a data source of TypeORM': source,
  'a database of pg-promise': promised,
}
for (const [name, given] of Object.entries(largePools)) {
  t.test(`work that ignores the connection from ${name} with several connections is rejected`, async (t) => {
    const ignoring = guardedTransaction(given, { resource: name, token: 34 }, () => given.query(insert(1)))
    await t.rejects(ignoring, { code: 'invalid_option', message: /must take the connection/ })
    t.same(await stored(), [])
  })
}

t.test('the work gets the methods of the library whose pool it was given', async (t) => {
  const fence = { resource: 'methods', token: 34 }
  await guardedTransaction(source, fence, (manager) => manager.insert(order, { id: 1 }))
  await guardedTransaction(source.getRepository(order), fence, (orders) => orders.insert({ id: 2 }))
  await guardedTransaction(promised, fence, (connection) => connection.none(insert(3)))
  t.same(await stored(), [1, 2, 3])
})

/** Runs `guard` twice, starting with the orders 1 and 2. Its work calls `end` last, which throws the first time. */
async function checkStaysInside(t: Test, guard: (end: () => void) => Promise<unknown>, expected: number[]) {
  await admin.query('INSERT INTO orders VALUES (1), (2)')
  await t.rejects(
    guard(() => {
      throw new Error('the work failed')
    }),
    /the work failed/,
  )
  t.same(await stored(), [1, 2], 'the rollback undoes the write')
  await admin.query('INSERT INTO orders VALUES (1), (2)')
  await guard(() => {})
  t.same(await stored(), expected)
}

const failNested = async (inner: PostgresQueries) => {
  await inner.query(insert(4))
  await inner.query(insert(1))
}
const inside = { resource: 'inside', token: 34 }

const typeOrmWrites: Readonly<Record<string, [(manager: EntityManager) => Promise<unknown>, number[]]>> = {
  save: [(manager) => manager.save(order, [{ id: 3 }, { id: 4 }]), [1, 2, 3, 4]],
  remove: [(manager) => manager.remove(order, { id: 1 }), [2]],
  'save of a repository': [(manager) => manager.getRepository(order).save({ id: 3 }), [1, 2, 3]],
  upsert: [(manager) => manager.upsert(order, [{ id: 2 }, { id: 3 }], ['id']), [1, 2, 3]],
  update: [(manager) => manager.update(order, 1, { id: 3 }), [2, 3]],
  delete: [(manager) => manager.delete(order, 1), [2]],
  'query builder with useTransaction': [
    (manager) => manager.createQueryBuilder().useTransaction(true).delete().from(order).where('id = 1').execute(),
    [2],
  ],
  'nested transaction': [
    async (manager) => {
      await manager.transaction((inner) => inner.save(order, { id: 3 }))
      await manager.transaction(failNested).catch(() => {})
    },
    [1, 2, 3],
  ],
  'nested transaction that is left open': [
    async (manager) => {
      await manager.queryRunner?.startTransaction()
      await manager.save(order, { id: 3 })
    },
    [1, 2, 3],
  ],
}
for (const [name, [write, expected]] of Object.entries(typeOrmWrites)) {
  t.test(`TypeORM's ${name} stays inside the guarded transaction`, async (t) => {
    const guard = (given: EntityManager) => (end: () => void) =>
      guardedTransaction(given, inside, (manager: EntityManager) => write(manager).then(end))
    await checkStaysInside(t, guard(source.manager), expected)
    await using runner = source.createQueryRunner()
    await checkStaysInside(t, guard(runner.manager), expected)
    t.notOk(runner.isTransactionActive)
  })
}

t.test("TypeORM's save stays inside with a data source, a repository and guardOpenTransaction", async (t) => {
  const save = (manager: EntityManager) => manager.save(order, { id: 3 })
  const guards: ((end: () => void) => Promise<unknown>)[] = [
    (end) => guardedTransaction(source, inside, (manager) => save(manager).then(end)),
    (end) => guardedTransaction(smallSource, inside, (given: DataSource) => save(given.manager).then(end)),
    (end) => guardedTransaction(source.getRepository(order), inside, (orders) => orders.save({ id: 3 }).then(end)),
    (end) => source.transaction((manager) => guardOpenTransaction(manager, inside).then(() => save(manager).then(end))),
  ]
  for (const guard of guards) await checkStaysInside(t, guard, [1, 2, 3])
})

t.test('the nested transactions of pg-promise stay inside the guarded transaction', async (t) => {
  const write = async (connection: pgPromise.IBaseProtocol<unknown>) => {
    await connection.tx((inner) => inner.none(insert(3)))
    await connection.tx(failNested).catch(() => {})
    await connection.txIf((inner) => inner.none(insert(5)))
    await connection.task((task) => task.tx((inner) => inner.none(insert(6))))
  }
  const guard = (given: pgPromise.IBaseProtocol<unknown>) => (end: () => void) =>
    guardedTransaction(given, inside, (connection) => write(connection).then(end))
  await checkStaysInside(t, guard(promised), [1, 2, 3, 5, 6])
  await promised.task((task) => checkStaysInside(t, guard(task), [1, 2, 3, 5, 6]))
  const connection = await promised.connect()
  await guardedTransaction(connection, inside, async ({ client }) => t.equal(client, connection.client))
  await connection.done()
})

t.test("Kysely's write methods and savepoints stay inside the guarded transaction", async (t) => {
  const guard = async (end: () => void): Promise<void> => {
    const tx = await kysely.startTransaction().execute()
    try {
      await guardOpenTransaction((text, values) => tx.executeQuery(CompiledQuery.raw(text, values)), inside)
      await tx.insertInto('orders').values({ id: 3 }).execute()
      const nested = await tx.savepoint('nested').execute()
      await nested.updateTable('orders').set({ id: 4 }).where('id', '=', 2).execute()
      await nested.rollbackToSavepoint('nested').execute()
      await tx.deleteFrom('orders').where('id', '=', 1).execute()
      end()
      await tx.commit().execute()
    } finally {
      if (!tx.isCommitted) await tx.rollback().execute()
    }
  }
  await checkStaysInside(t, guard, [2, 3])
})

for (const isolationLevel of ['REPEATABLE READ', 'SERIALIZABLE'] as const) {
  t.test(`a holder's parallel transactions all succeed under ${isolationLevel}`, async (t) => {
    const isolated = await new DataSource({ type: 'postgres', url: server.url, isolationLevel }).initialize()
    t.teardown(() => isolated.destroy())
    const options = `-c default_transaction_isolation=${isolationLevel.replace(' ', '\\ ')}`
    const isolatedPromised = pgPromise()(`${server.url}?options=${encodeURIComponent(options)}`)
    t.teardown(() => isolatedPromised.$pool.end())
    const databases: readonly PostgresQueries[] = [isolated, isolatedPromised]
    const ids = [1, 2, 3, 4]
    for (const given of databases) {
      const write = (id: number) =>
        guardedTransaction(given, inside, async (client) => {
          t.same(await client.query('SHOW transaction_isolation'), [
            { transaction_isolation: isolationLevel.toLowerCase() },
          ])
          await client.query(insert(id))
        })
      // The binding keeps these transactions parallel to the next one, instead of nested in it.
      const startWrites = AsyncResource.bind(() => ids.map(write))
      const writes = await guardedTransaction(pool, inside, async (_client) => {
        const waiting = startWrites()
        await untilOneWaits(admin)
        return waiting
      })
      await Promise.all(writes)
      t.same(await stored(), ids)
    }
  })
}

const ownTransactions: Readonly<Record<string, WithConnection>> = {
  TypeORM: (use) => source.transaction(use),
  'pg-promise': (use) => promised.tx(use),
}
for (const [name, open] of Object.entries(ownTransactions)) {
  t.test(`a transaction that ${name} has opened is rejected, and still commits`, async (t) => {
    await open(async (client) => {
      await client.query(insert(1))
      const guarded = guardedTransaction(client, inside, () => client.query(insert(2)))
      await t.rejects(guarded, { code: 'invalid_option', message: /is in a transaction/ })
      await client.query(insert(3))
    })
    t.same(await stored(), [1, 3])
  })
}

const smallPool = new pg.Pool({ connectionString: server.url, max: 1 })
t.teardown(() => smallPool.end())
for (const [name, given] of Object.entries<PostgresQueries>({ ...smallPools, 'a pool of pg': smallPool })) {
  t.test(`work that waits for ${name}, whose only connection it has, gets an error`, async (t) => {
    const starve = (after: () => void) =>
      guardedTransaction(given, { ...inside, idleMs: 100 }, async (client) => {
        await client.query(insert(1))
        await given.query('SELECT 1')
        after()
      })
    const advice = /the pool had no free connection.* may have committed/
    await t.rejects(
      starve(() => {}),
      { code: '25P03', message: advice },
    )
    const warnings = t.capture(process, 'emitWarning')
    const own = new Error('the payment timed out')
    const failure = await starve(() => {
      throw own
    }).catch((error: unknown) => error)
    t.equal(failure, own, "the work's own error is kept")
    t.match(warnings.args(), [[advice, 'HoldfastWarning']])
    t.same(await stored(), [])
  })

  t.test(`work succeeds while other queries wait for ${name}`, async (t) => {
    const write = (id: number) => guardedTransaction(given, inside, (client) => client.query(insert(id)))
    await Promise.all([write(1), given.query(insert(2)), write(3)])
    t.same(await stored(), [1, 2, 3])
  })
}

for (const [name, given] of Object.entries({ TypeORM: source, 'pg-promise': promised })) {
  t.test(`${name} can install the guard and remember highest tokens, for which a pool is fine`, async (t) => {
    await installPostgresGuard(given)
    await admin.query('TRUNCATE holdfast_tokens')
    await keepsHighestTokens(t, postgresTokens(given), 10)
  })
}

const known = knownConnections({ url: server.url, source, promised })
for (const [name, connected] of Object.entries(known)) {
  t.test(`${name} is not probed`, (t) => connected(async (client) => t.equal(await countMarks(client), 1)))
}

const connections: Readonly<Record<string, WithConnection>> = {
  ...known,
  'a wrapper that also has the entity manager of a pool': async (use) => {
    const client = await server.connect()
    const wrapper = { manager: source.manager, query: (text: string, values?: unknown[]) => client.query(text, values) }
    return use(wrapper)
  },
  'a connection in a wrapper': async (use) => {
    const client = await server.connect()
    return use({ query: async (text, values) => (await client.query(text, values)).rows })
  },
  'a connection through a pooler': async (use) => use(throughPooler([await server.connect(), await server.connect()])),
}
for (const [name, connected] of Object.entries(connections)) {
  t.test(`${name} is one connection, and gets a guarded transaction`, (t) =>
    connected(async (client) => {
      const by = (token: number, work: () => Promise<unknown>): Promise<unknown> =>
        guardedTransaction(client, { resource: name, token }, work)
      await by(34, () => Promise.all([client.query(insert(1)), client.query(insert(2))]))
      await t.rejects(
        by(33, async () => t.fail('the work must not begin')),
        { code: 'token_stale', details: { highest: 34 } },
      )
      t.same(await stored(), [1, 2])

      const failing = by(34, async () => {
        await client.query(insert(3))
        throw new Error('the user’s own')
      })
      await t.rejects(failing, /the user’s own/)
      const swallowing = by(34, async () => {
        await client.query(insert(4))
        await client.query(insert(4)).catch(() => {})
      })
      await t.rejects(swallowing, { code: 'not_committed' })
      t.same(await stored(), [])
    }),
  )

  t.test(`${name} can be used again after a failed commit, and by one of two concurrent calls`, (t) =>
    connected(async (client) => {
      const by = (text: string) => guardedTransaction(client, inside, (given) => given.query(text))
      await t.rejects(by('INSERT INTO deferred VALUES (1), (1)'), { code: '23505' })
      const ends = await Promise.allSettled([by(insert(1)), by(insert(2))])
      t.same(ends.map(({ status }) => status).toSorted(), ['fulfilled', 'rejected'])
      t.same(await stored(), [ends[0].status === 'fulfilled' ? 1 : 2])
    }),
  )

  t.test(`${name} is rejected inside a transaction of the caller, which stays intact`, (t) =>
    connected(async (client) => {
      const fence = { resource: `${name} in use`, token: 34 }
      const refused = { code: 'invalid_option', message: /is in a transaction/ }
      await client.query('BEGIN')
      await client.query(insert(5))
      await t.rejects(
        guardedTransaction(client, fence, () => client.query(insert(6))),
        refused,
      )
      await client.query(insert(7))
      await client.query('COMMIT')
      t.same(await stored(), [5, 7])
      await client.query('BEGIN')
      await client.query(insert(8))
      await t.rejects(
        guardedTransaction(client, fence, () => client.query(insert(9))),
        refused,
      )
      await client.query('ROLLBACK')
      t.same(await stored(), [])
      await client.query('BEGIN')
      await t.rejects(client.query('SELECT 1 / 0'))
      await t.rejects(
        guardedTransaction(client, fence, () => client.query(insert(9))),
        refused,
      )
      await client.query('ROLLBACK')
    }),
  )
}

t.test(
  'of two concurrent guarded transactions on one connection, one is rejected, even through two wrapper objects',
  async (t) => {
    const client = await server.connect()
    const wrapped: PostgresQueries = { query: (text, values) => client.query(text, values) }
    const by = (given: PostgresQueries, id: number): Promise<unknown> =>
      guardedTransaction(given, { resource: 'both', token: 34 }, () => given.query(insert(id)))
    const ends = await Promise.allSettled([by(client, 1), by(wrapped, 2)])
    t.same(ends.map(({ status }) => status).toSorted(), ['fulfilled', 'rejected'])
    t.same(await stored(), [ends[0].status === 'fulfilled' ? 1 : 2])
    t.equal((await client.query('SELECT now() = statement_timestamp() AS free')).rows[0].free, true)
  },
)

for (const [how, answers] of [
  ['a connection that tells the command tag', (result: pg.QueryResult): unknown => result],
  ['a connection that answers with rows alone', (result: pg.QueryResult): unknown => result.rows],
] as const) {
  t.test(`a statement that fails just before COMMIT is noticed with ${how}`, async (t) => {
    const client = await server.connect()
    const query = async (text: string, values?: unknown[]): Promise<unknown> => {
      // Simulate a query that the work did not await, and that fails after the work has returned.
      if (text === 'COMMIT') await client.query('SELECT 1 / 0').catch(() => {})
      return answers(await client.query(text, values))
    }
    const work = (): Promise<unknown> => client.query(insert(1))
    await t.rejects(guardedTransaction({ query }, { resource: how, token: 34 }, work), { code: 'not_committed' })
    t.same(await stored(), [])
  })
}

t.test('if the work commits through TypeORM what it did not begin, the guard says so', async (t) => {
  await using runner = source.createQueryRunner()
  const work = async (): Promise<void> => {
    await runner.query(insert(1))
    await runner.commitTransaction()
    await runner.query(insert(2))
  }
  await t.rejects(guardedTransaction(runner, { resource: 'ended', token: 34 }, work), { code: 'transaction_ended' })
  t.same(await stored(), [1, 2])
})

type Open = (work: (queries: PostgresQueries['query']) => Promise<unknown>) => Promise<unknown>
const transactions: Readonly<Record<string, Open>> = {
  TypeORM: (work) => source.transaction((manager) => work((text, values) => manager.query(text, values))),
  'pg-promise': (work) => promised.tx((transaction) => work((text, values) => transaction.query(text, values))),
  kysely: (work) =>
    kysely
      .transaction()
      .execute((transaction) => work((text, values = []) => transaction.executeQuery(CompiledQuery.raw(text, values)))),
}
for (const [name, open] of Object.entries(transactions)) {
  t.test(`a transaction that ${name} opens and commits can be guarded`, async (t) => {
    const by = (token: number, id: number, idleMs?: number): Promise<unknown> =>
      open(async (query) => {
        await guardOpenTransaction(query, { resource: name, token, idleMs })
        await query(insert(id))
      })
    await by(33, 1)
    await by(34, 2, 600_000)
    await t.rejects(by(33, 3), { code: 'token_stale', details: { highest: 34 } })
    t.same(await stored(), [1, 2])
  })
}

// These stand-ins have the limits of the real packages, which postgres-recipes.release.test.ts uses.
const voidType = 2278
const standIns: Readonly<Record<string, (client: pg.Client) => PostgresDatabase>> = {
  'Prisma 7, which rejects void and hides the SQLSTATE,': (client) => ({
    $queryRawUnsafe: async (text: string, ...values: unknown[]) => {
      const { rows, fields } = await client.query(text, values).catch(({ code, message, detail }) => {
        const driverAdapterError = new Error(message, { cause: { code, message, detail } })
        throw Object.assign(new Error('Raw query failed'), { code: 'P2010', meta: { driverAdapterError } })
      })
      if (fields.some(({ dataTypeID }) => dataTypeID === voidType)) throw new Error('a column has the type void')
      return rows
    },
  }),
  'Prisma 6, which has the SQLSTATE in `meta`,': (client) => ({
    $queryRawUnsafe: (text: string, ...values: unknown[]) =>
      client.query(text, values).catch(({ code, message, detail }) => {
        const meta = { code, message: `ERROR: ${message}\nDETAIL: ${detail}` }
        throw Object.assign(new Error('Raw query failed'), { code: 'P2010', meta })
      }),
  }),
  'Drizzle, which takes no parameters,': (client) => ({
    selectDistinctOn: () => {},
    execute: (text) => client.query(text),
  }),
  'postgres.js, whose transaction is a function,': (client) =>
    Object.assign(() => {}, { unsafe: (text: string, values?: unknown[]) => client.query(text, values) }),
}
for (const [name, wrap] of Object.entries(standIns)) {
  t.test(`a client like that of ${name} shares its tokens with other clients`, async (t) => {
    const client = await server.connect()
    const database = wrap(client)
    const resource = `${name} it's é \\ $1 $&`
    await installPostgresGuard(database)
    t.same(await postgresTokens(database).admit({ resource, token: 33 }), { kind: 'admitted' })
    await client.query('BEGIN')
    await guardOpenTransaction(database, { resource, token: 34, idleMs: 600_000 })
    await client.query('COMMIT')
    for (const given of [database, admin])
      t.same(await postgresTokens(given).admit({ resource, token: 33 }), { kind: 'stale', highest: 34 })
    await t.rejects(
      guardedTransaction(database as never, { resource, token: 34 }, async () => {}),
      { code: 'invalid_option', message: /call guardOpenTransaction/ },
    )
  })
}

t.test('guardErrorOf finds the error of the guard in one that wraps it', async (t) => {
  const fence = { resource: 'wrapped', token: 33 }
  await postgresTokens(admin).admit({ ...fence, token: 34 })
  const cause = await admin.query("SELECT holdfast_guard('wrapped', 33)").catch((error: unknown) => error)
  const wrapped = Object.assign(new Error('a query failed', { cause }), { code: 'OTHER' })
  t.match(guardErrorOf(wrapped, fence), { code: 'token_stale', details: { highest: 34 } })
  const other = new Error('something else')
  t.equal(guardErrorOf(other, fence), other)
})

t.test(
  'if the guard is not installed, the database error says so, and the transaction of the caller stays open',
  async (t) => {
    const client = await server.connect()
    await client.query('CREATE SCHEMA bare; SET search_path TO bare')
    const fence = { resource: 'bare', token: 34 }
    const guarded = (): Promise<unknown> => guardedTransaction(client, fence, async () => {})
    await t.rejects(guarded(), { code: '42883' })
    await client.query('BEGIN')
    await t.rejects(guarded(), { code: '42883' })
    await t.rejects(client.query('SELECT 1'), { code: '25P02' }, 'the user’s transaction has failed, but goes on')
    await client.query('ROLLBACK')
  },
)

t.test(
  'guardOpenTransaction accepts an object with a `query` method, and rejects one that is not in a transaction',
  async (t) => {
    const fence = { resource: 'open', token: 34 }
    const refused = { code: 'invalid_option', message: /no transaction is open/ }
    await source.transaction((manager) => guardOpenTransaction(manager, fence))
    await promised.tx((transaction) => guardOpenTransaction(transaction, fence))
    await t.rejects(guardOpenTransaction(source, fence), refused)
    await t.rejects(guardOpenTransaction(promised, fence), refused)
    await t.rejects(guardOpenTransaction(await server.connect(), fence), refused)
    const query: PostgresQueries['query'] = (text, values = []) => kysely.executeQuery(CompiledQuery.raw(text, values))
    await t.rejects(guardOpenTransaction(query, fence), refused)
  },
)
