// Tests guarded transactions that begin inside another, and those that guard a multi-lock.
import { EventEmitter, once } from 'node:events'
import pg from 'pg'
import pgPromise from 'pg-promise'
import t from 'tap'
import type { Test } from 'tap'
import { DataSource } from 'typeorm'
import { guardOpenTransaction, guardedTransaction, installPostgresGuard } from '../../../src/guard/index.ts'
import type { Fence, PostgresQueries } from '../../../src/guard/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { startPostgres, untilOneWaits } from '../../support/stores/postgres-server.ts'

t.setTimeout(300_000)

const server = await startPostgres(t)
const admin = await server.connect()
await installPostgresGuard(admin)
await admin.query('CREATE TABLE orders (id int)')
const pool = server.pool()

const nested = { code: 'nested_transaction', message: /use the outer transaction/ }
const insert = (id: number) => (client: PostgresQueries) => client.query(`INSERT INTO orders VALUES (${id})`)
/** Without an idle timeout, a call that waits for its outer transaction hangs the test. */
const fenceOf = (resource: string, token = 34) => ({ resource, token, idleMs: 0 })

/** Returns the ids of the stored orders and empties the table. */
async function stored(): Promise<number[]> {
  const { rows } = await admin.query<{ id: number }>('DELETE FROM orders RETURNING id')
  return rows.map(({ id }) => id).toSorted((a, b) => a - b)
}

function openPool(t: Test, options: pg.PoolConfig): pg.Pool {
  const opened = new pg.Pool({ connectionString: server.url, ...options })
  t.teardown(() => opened.end())
  return opened
}

type Transaction = (fence: Fence, work: (client: PostgresQueries) => Promise<unknown>) => Promise<unknown>

const source = await new DataSource({ type: 'postgres', url: server.url }).initialize()
t.teardown(() => source.destroy())
const promised = pgPromise()(server.url)
t.teardown(() => promised.$pool.end())

const transactions: Readonly<Record<string, Transaction>> = {
  'a pool of pg': (fence, work) => guardedTransaction(pool, fence, work),
  'a data source of TypeORM': (fence, work) => guardedTransaction(source, fence, work),
  'a transaction that pg-promise opens': (fence, work) =>
    promised.tx(async (transaction) => {
      await guardOpenTransaction(transaction, fence)
      await work(transaction)
    }),
  'a transaction that TypeORM opens': (fence, work) =>
    source.transaction(async (manager) => {
      await guardOpenTransaction(manager, fence)
      await work(manager)
    }),
}

for (const [name, transaction] of Object.entries(transactions)) {
  const fence = fenceOf(name)

  t.test(`with ${name}, a nested transaction is rejected, and neither commits`, async (t) => {
    const outer = transaction(fence, async (client) => {
      await insert(1)(client)
      await transaction(fence, insert(2))
    })
    await t.rejects(outer, { ...nested, details: { resource: name, token: 34 } })
    t.same(await stored(), [])
  })

  t.test(`with ${name}, parallel transactions wait for each other, for as long as it takes`, async (t) => {
    await transaction(fence, insert(1))
    const slow = (client: PostgresQueries) => client.query('SELECT pg_sleep(0.7)').then(() => insert(2)(client))
    await Promise.all([transaction(fence, slow), transaction(fence, slow), transaction(fence, insert(3))])
    t.same(await stored(), [1, 2, 2, 3])
  })

  t.test(`with ${name}, a branch that outlives a transaction can begin its own`, async (t) => {
    const ends = new EventEmitter()
    let branch: Promise<unknown> = Promise.resolve()
    await transaction(fence, async (_client) => {
      branch = once(ends, 'end').then(() => transaction(fence, insert(1)))
    })
    ends.emit('end')
    await branch
    t.same(await stored(), [1])
  })

  t.test(`with ${name}, a nested transaction can guard another resource, or guard the outer one again`, async (t) => {
    await transaction(fence, async (client) => {
      await guardOpenTransaction(client, fence)
      await transaction(fenceOf('another'), insert(1))
      await t.rejects(transaction(fence, insert(2)), nested)
    })
    t.same(await stored(), [1])
  })
}

t.test('a nested transaction is rejected on any connection, at any depth, and with any token', async (t) => {
  const other = await server.connect()
  await guardedTransaction(pool, fenceOf('depth'), (_outer) =>
    guardedTransaction(pool, fenceOf('middle'), async (_middle) => {
      for (const token of [33, 34, 35])
        await t.rejects(guardedTransaction(other, fenceOf('depth', token), insert(1)), nested)
    }),
  )
  await guardedTransaction(other, fenceOf('depth'), insert(2))
  t.same(await stored(), [2])
})

t.test('a nested transaction can guard the same resource in another database or schema', async (t) => {
  await admin.query('CREATE DATABASE other')
  await admin.query('CREATE SCHEMA other')
  const others = [
    openPool(t, { connectionString: server.url.replace(/postgres$/, 'other') }),
    openPool(t, { options: '-c search_path=other' }),
  ]
  for (const other of others) {
    await installPostgresGuard(other)
    const inner = () => guardedTransaction(other, fenceOf('twice'), (client) => client.query('SELECT'))
    await t.resolves(guardedTransaction(pool, fenceOf('twice'), (_client) => inner()))
  }
})

t.test('a transaction that the work starts without awaiting it follows the commit or the rollback', async (t) => {
  for (const given of [pool, openPool(t, { max: 1 })]) {
    for (const end of [() => Promise.resolve(), () => Promise.reject(new Error('the work failed'))]) {
      let follower: Promise<unknown> = Promise.resolve()
      await guardedTransaction(given, fenceOf('follower'), (_client) => {
        follower = guardedTransaction(given, fenceOf('follower'), insert(1))
        return end()
      }).catch(() => {})
      await follower
      t.same(await stored(), [1])
    }
  }
})

t.test('a transaction that the work starts without awaiting it waits while the outer one is busy', async (t) => {
  let follower: Promise<unknown> = Promise.resolve()
  await guardedTransaction(pool, fenceOf('busy'), async (client) => {
    follower = guardedTransaction(pool, fenceOf('busy'), insert(1))
    await client.query('SELECT pg_sleep(1.5)')
  })
  await follower
  t.same(await stored(), [1])
})

t.test('work whose statement has failed can record that in another transaction', async (t) => {
  const outer = guardedTransaction(pool, fenceOf('failed'), (client) =>
    client.query('SELECT 1 / 0').catch(() => guardedTransaction(pool, fenceOf('failed'), insert(1))),
  )
  await t.rejects(outer, { code: 'not_committed' })
  t.same(await stored(), [1])
})

t.test("a later holder waits for a library's transaction that was left open", async (t) => {
  const abandoned = await server.connect()
  await abandoned.query('BEGIN')
  await guardOpenTransaction(abandoned, fenceOf('abandoned'))
  const successor = guardedTransaction(pool, fenceOf('abandoned', 35), insert(1))
  await untilOneWaits(admin)
  await abandoned.query('ROLLBACK')
  await successor
  t.same(await stored(), [1])
})

t.test('a nested transaction does not wait for the only connection of its pool', async (t) => {
  const small = openPool(t, { max: 1 })
  const outer = guardedTransaction(small, fenceOf('outer'), (_client) =>
    guardedTransaction(small, fenceOf('inner'), insert(1)),
  )
  await t.rejects(outer, { code: 'nested_transaction', message: /no free connection/ })
  t.same(await stored(), [])
})

t.test('a nested transaction does not wait for a connection that waits for the outer one', async (t) => {
  const small = openPool(t, { max: 2 })
  const nest = () =>
    guardedTransaction(small, fenceOf('queue'), (_client) => guardedTransaction(small, fenceOf('queue'), insert(1)))
  t.match(await Promise.allSettled([nest(), nest()]), [{ reason: nested }, { reason: nested }])
  t.same(await stored(), [])
})

t.test(
  'a nested transaction does not commit on the connection that the idle timeout of the outer has freed',
  async (t) => {
    const small = openPool(t, { max: 2 })
    const taken = await small.connect()
    t.capture(process, 'emitWarning')
    const outer = guardedTransaction(small, { ...fenceOf('outer'), idleMs: 200 }, (_client) =>
      guardedTransaction(small, fenceOf('inner'), insert(1)),
    )
    await t.rejects(outer, nested)
    taken.release()
    t.same(await stored(), [])
  },
)

t.test('a multi-lock', async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1 })
  const client = cluster.client()
  const options = { ttlMs: 300_000 }

  await t.test('has each of its locks checked with its own token, in the order of their UTF-8 bytes', async (t) => {
    // A locale would put "a" before "Z", and UTF-16 would put the emoji before the fullwidth tilde.
    const names = ['10', '9', 'Z', 'a', '\uff5e', '\u{1f600}']
    await using group = await client.acquireAll(names.toReversed(), options)
    const written = `SELECT resource, fencing_token::float8 AS token FROM holdfast_tokens
      WHERE xmin = pg_current_xact_id()::xid ORDER BY cmin::text::int`
    const { rows } = await guardedTransaction(pool, group, (transaction) => transaction.query(written))
    t.same(rows, group.locks.map(({ name, token }) => ({ resource: name, token })).toReversed())
  })

  for (const taken of ['x', 'y', 'z']) {
    await t.test(`is stale once its lock ${taken} has a new holder`, async (t) => {
      const former = await client.withLocks(['y', 'z', 'x'], options, async (held) => {
        await guardedTransaction(pool, { ...held, idleMs: 0 }, insert(1))
        return held
      })
      await client.withLocks([taken], options, (held) => guardedTransaction(pool, held, insert(2)))
      const stale = { code: 'token_stale', details: { resource: taken } }
      await t.rejects(guardedTransaction(pool, former, insert(3)), stale)
      await t.rejects(
        promised.tx((transaction) => guardOpenTransaction(transaction, former)),
        stale,
      )
      t.same(await stored(), [1, 2])
    })
  }

  await t.test('encloses a transaction for any of its locks', async (t) => {
    const outer = client.withLocks(['x', 'y'], options, (held) =>
      guardedTransaction(pool, { ...held, idleMs: 0 }, (_client) =>
        guardedTransaction(pool, fenceOf('y', held.tokens[1]), insert(1)),
      ),
    )
    await t.rejects(outer, nested)
  })

  await t.test('must have only exclusive locks, and no other resource', async (t) => {
    await using shared = await client.acquire('shared', { ...options, mode: 'shared' })
    const lock = { name: 'x', token: 1 }
    for (const given of [{ locks: [lock, shared] }, { locks: [] }, { locks: [lock], ...fenceOf('x') }, [lock] as never])
      await t.rejects(guardedTransaction(pool, given, insert(1)), { code: 'invalid_option' })
  })
})
