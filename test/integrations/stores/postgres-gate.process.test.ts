// No statement of guarded work runs after its transaction has ended, and all other uses of the connection keep working.
import t from 'tap'
import type { Test } from 'tap'
import pg from 'pg'
import pgPromise from 'pg-promise'
import { DataSource, EntitySchema, Repository } from 'typeorm'
import type { EntityManager, EntitySubscriberInterface, QueryRunner } from 'typeorm'
import { guardedTransaction, installPostgresGuard } from '../../../src/guard/index.ts'
import type { PostgresQueries } from '../../../src/guard/index.ts'
import { knownConnections } from './known-connections.ts'
import type { WithConnection } from './known-connections.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'

const server = await startPostgres(t)
const admin = await server.connect()
await installPostgresGuard(admin)
await admin.query('CREATE TABLE orders (id int PRIMARY KEY, "parentId" int)')

const insert = (id: number): string => `INSERT INTO orders VALUES (${id})`

class Order {
  declare id: number
  declare parent: Promise<Order | null>
}
const order = new EntitySchema<Order>({
  name: 'Order',
  target: Order,
  tableName: 'orders',
  columns: { id: { type: 'int', primary: true } },
  relations: { parent: { type: 'many-to-one', target: 'Order', lazy: true } },
})
const source = await new DataSource({ type: 'postgres', url: server.url, entities: [order] }).initialize()
t.teardown(() => source.destroy())

interface Extension {
  addOrder(id: number): Promise<unknown>
}
const promised = pgPromise<Extension>({
  extend: (task) => {
    task.addOrder = (id) => task.none(insert(id))
  },
})(server.url)
t.teardown(() => promised.$pool.end())
const pool = server.pool()

const fence = { resource: 'orders', token: 34 }
const ended = {
  code: 'transaction_ended',
  message: /was not sent: await .* instead of keeping the wrapper or its connection/,
  details: fence,
}
const failure = new Error('another branch failed')

/** Returns the ids of the stored orders and empties the table. */
async function stored(): Promise<number[]> {
  const { rows } = await admin.query<{ id: number }>('DELETE FROM orders RETURNING id')
  return rows.map(({ id }) => id).toSorted((one, other) => one - other)
}

/** Writes one order after another, for long enough to cross the end of a transaction that does not wait for it. */
async function keepWriting(write: (id: number) => Promise<unknown>): Promise<void> {
  for (let id = 1; id <= 10; id++) await write(id)
}

/** Fails the work while `branch` is running, and checks that the branch is rejected and leaves no order. */
async function checkLateBranch<Client extends PostgresQueries>(
  t: Test,
  given: Client,
  branch: (client: Client) => Promise<unknown>,
): Promise<void> {
  let outcome: Promise<unknown> = Promise.resolve()
  const failing = guardedTransaction(given, fence, async (client: Client) => {
    outcome = branch(client).catch((error: unknown) => error)
    await client.query('SELECT')
    throw failure
  })
  await t.rejects(failing, failure)
  t.match(await outcome, ended)
  t.same(await stored(), [])
}

const databases: Readonly<Record<string, WithConnection>> = {
  ...knownConnections({ url: server.url, source, promised }),
  'a pool of pg': (use) => use(pool),
  'a database of pg-promise': (use) => use(promised),
  'a data source of TypeORM': (use) => use(source),
  'a repository of TypeORM': (use) => use(source.getRepository(order)),
  'the repository of a query runner': async (use) => {
    await using runner = source.createQueryRunner()
    await use(runner.manager.getRepository(order))
  },
  'a frozen wrapper': async (use) => {
    const client = await server.connect()
    await use(Object.freeze({ query: (text: string, values?: unknown[]) => client.query(text, values) }))
  },
}
for (const [name, connected] of Object.entries(databases)) {
  t.test(`on ${name}, a branch that outlives failed work writes nothing`, (t) =>
    connected((given) => checkLateBranch(t, given, (client) => keepWriting((id) => client.query(insert(id))))),
  )

  t.test(`on ${name}, a branch that outlives successful work writes only before the commit`, (t) =>
    connected(async (given) => {
      const { outcome } = await guardedTransaction(given, fence, async (client) => ({
        outcome: keepWriting((id) => client.query(insert(id))).catch((error: unknown) => error),
      }))
      t.match(await outcome, ended)
      const { rows } = await admin.query('SELECT DISTINCT o.xmin = h.xmin AS guarded FROM orders o, holdfast_tokens h')
      t.same(rows, [{ guarded: true }])
      await stored()
    }),
  )

  t.test(`${name} stays usable, but not through the object of earlier work`, (t) =>
    connected(async (given) => {
      const earlier = await guardedTransaction(given, fence, async (client) => client)
      await t.rejects(earlier.query(insert(1)))
      await given.query(insert(2))
      await guardedTransaction(given, fence, async (client) => {
        await t.rejects(earlier.query(insert(3)))
        await client.query(insert(4))
      })
      t.same(await stored(), [2, 4])
    }),
  )
}

t.test('callbacks and query objects of pg work in the transaction, and get the error after it', async (t) => {
  const withCallback = (client: pg.PoolClient, id: number) =>
    new Promise((resolve) => client.query(insert(id), resolve))
  const earlier = await guardedTransaction(pool, fence, async (client: pg.PoolClient) => {
    t.ok(client instanceof pg.Client)
    t.equal(await withCallback(client, 1), null)
    await new Promise((resolve) => client.query(new pg.Query(insert(2))).on('end', resolve))
    return client
  })
  t.match(await withCallback(earlier, 3), ended)
  t.throws(() => earlier.query(new pg.Query(insert(4))), ended)
  t.same(await stored(), [1, 2])
})

t.test("the work can use the private fields of the caller's wrapper, and wrap its query method", async (t) => {
  class Orders {
    readonly #client = admin
    query(text: string, values?: unknown[]): Promise<unknown> {
      return this.#client.query(text, values)
    }
    add(id: number): Promise<unknown> {
      return this.#client.query(insert(id))
    }
  }
  const given = new Orders()
  await guardedTransaction(given, fence, async (orders) => {
    await orders.add(1)
    const query = t.captureFn(orders.query.bind(orders))
    orders.query = query
    await orders.query(insert(2))
    t.equal(query.calls.length, 1)
  })
  await given.query(insert(3))
  t.same(await stored(), [1, 2, 3])
})

t.test('a wrapper that is frozen or has a read-only query method keeps its class', async (t) => {
  class Wrapper {
    query = (text: string, values?: unknown[]): Promise<unknown> => admin.query(text, values)
  }
  const readOnly = Object.defineProperty(new Wrapper(), 'query', { writable: false, configurable: false })
  for (const given of [Object.freeze(new Wrapper()), readOnly]) {
    await guardedTransaction(given, fence, async (wrapper) => {
      t.ok(wrapper instanceof Wrapper)
      await wrapper.query(insert(1))
    })
    t.same(await stored(), [1])
  }
})

type Task = pgPromise.IBaseProtocol<Extension> & Extension
const addOrders = (task: Task): Promise<void> => keepWriting((id) => task.addOrder(id))
const promisedBranches: Readonly<Record<string, (task: Task) => Promise<unknown>>> = {
  'an extension': addOrders,
  'a nested task': (task) => task.task('tag', addOrders),
  'a reused task': (task) => task.taskIf(addOrders),
  'a transaction in a task': (task) => task.txIf((inner) => inner.tx(addOrders)),
  'a series of nested transactions': (task) => keepWriting((id) => task.tx((inner) => inner.addOrder(id))),
}
for (const [name, branch] of Object.entries(promisedBranches))
  t.test(`${name} of pg-promise cannot outlive the transaction`, (t) => checkLateBranch<Task>(t, promised, branch))

t.test('a read-only transaction, as in pg-promise 10, is rejected, because it cannot be gated', async (t) => {
  const locked = pgPromise({ noWarnings: true, extend: (task) => void ('ctx' in task && Object.freeze(task)) })(
    server.url,
  )
  t.teardown(() => locked.$pool.end())
  const guarded = guardedTransaction(locked, fence, (task) => task.none(insert(1)))
  await t.rejects(guarded, { code: 'invalid_option', message: /set noLocking/ })
  await guardedTransaction(admin, fence, (client) => client.query(insert(2)))
  t.same(await stored(), [2])
})

t.test("on the caller's query runner, a repository is rejected only if TypeORM cannot copy it", async (t) => {
  class OrdersOfManager extends Repository<Order> {
    constructor(manager: EntityManager) {
      super(order, manager)
    }
  }
  class OrdersOfRunner extends Repository<Order> {
    constructor(runner: QueryRunner) {
      super(runner.manager.getRepository(order).target, runner.manager)
    }
  }
  await using runner = source.createQueryRunner()
  const save = (orders: Repository<Order>) => orders.save({ id: 1 })
  for (const given of [new OrdersOfManager(runner.manager), new OrdersOfRunner(runner)]) {
    await t.rejects(guardedTransaction(given, fence, save), { code: 'invalid_option', message: /cannot copy/ })
    t.same([runner.isTransactionActive, await stored()], [false, []])
  }
  await guardedTransaction(runner.manager.getRepository(order), fence, save)
  t.same(await stored(), [1])
})

function subscribe(t: Test, subscriber: EntitySubscriberInterface): void {
  source.subscribers.push(subscriber)
  t.teardown(() => void source.subscribers.pop())
}

const managers: Readonly<Record<string, (t: Test) => EntityManager>> = {
  "TypeORM's pool": () => source.manager,
  "the caller's query runner": (t) => {
    const runner = source.createQueryRunner()
    t.teardown(() => runner.release())
    return runner.manager
  },
}
for (const [name, managerOf] of Object.entries(managers)) {
  t.test(`with ${name}, neither save nor a nested transaction outlives the transaction`, async (t) => {
    const given = managerOf(t)
    const save = (manager: EntityManager) => keepWriting((id) => manager.save(order, { id }))
    await checkLateBranch(t, given, save)
    await checkLateBranch(t, given, (manager) => manager.transaction(save))
    await guardedTransaction(given, fence, (manager: EntityManager) => manager.save(order, { id: 1 }))
    t.same(await stored(), [1])
  })

  t.test(`with ${name}, a subscriber to a late write is rejected too`, async (t) => {
    subscribe(t, { afterInsert: ({ manager }) => keepWriting((id) => manager.query(insert(id))) })
    await checkLateBranch(t, managerOf(t), (manager) => manager.insert(order, { id: 0 }))
  })

  t.test(`with ${name}, the rollback does not overtake a statement that a subscriber delays`, async (t) => {
    subscribe(t, {
      beforeQuery: ({ query }) => (query === insert(1) ? admin.query('SELECT pg_sleep(0.1)') : undefined),
    })
    await checkLateBranch(t, managerOf(t), (manager) => keepWriting((id) => manager.query(insert(id))))
  })

  t.test(`with ${name}, subscribers to the end can write, and see the runner of the work's events`, async (t) => {
    const runners = new Set<QueryRunner>()
    const write =
      (id: number) =>
      async ({ queryRunner }: { queryRunner: QueryRunner }) => {
        runners.add(queryRunner)
        await queryRunner.query('SELECT')
        await queryRunner.query(insert(id))
      }
    subscribe(t, {
      afterInsert: (event) => write(event.queryRunner.data['id'])(event),
      beforeTransactionCommit: write(3),
      afterTransactionCommit: write(4),
      afterTransactionRollback: write(5),
    })
    const given = managerOf(t)
    const save = (manager: EntityManager) => manager.save(order, { id: 1 }, { data: { id: 2 } })
    await guardedTransaction(given, fence, save)
    t.same(await stored(), [1, 2, 3, 4])
    t.equal(runners.size, 1)
    const failing = (manager: EntityManager) => save(manager).then(() => Promise.reject(failure))
    await t.rejects(guardedTransaction(given, fence, failing), failure)
    t.same(await stored(), [5])
  })

  t.test(`with ${name}, an entity that the work returns can load its lazy relations`, async (t) => {
    await admin.query('INSERT INTO orders VALUES (1, NULL), (2, 1)')
    t.teardown(stored)
    const find = (manager: EntityManager) => manager.findOneByOrFail(order, { id: 2 })
    const found = await guardedTransaction(managerOf(t), fence, find)
    t.match(await found.parent, { id: 1 })
  })
}
