// Runs every statement of the MySQL page as it is printed, in the order of the page, on MySQL and on MariaDB.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { build } from '../../support/toolchains/go.ts'
import { compile, quickStart, run, startProgram } from '../../support/toolchains/java.ts'
import { root } from '../../support/checkout.ts'
import { importCode, replaceIn } from './copied-code.ts'
import { goDriversModule, javaDriversClassPath, pythonWithDrivers } from './drivers.ts'
import { alembic, drizzleKit, testExclusion } from './migration-generators.ts'
import type { MigratedDatabase } from './migration-generators.ts'
import { assertGuards } from './mysql-checks.ts'
import { importMysql2Recipe, mysqlRecipeCode } from './mysql-recipe.ts'
import type { Mysql2Recipe } from './mysql-recipe.ts'
import { jdbcUrl, selectValue, startMysql } from './mysql-server.ts'
import type { MysqlServer } from './mysql-server.ts'
import { shortTimeoutSeconds } from './scenarios/scenarios.ts'
import { StorePage } from './store-page.ts'

t.setTimeout(900_000)

function source(file: string, recipe: string): string {
  return replaceIn(
    readFileSync(join(root, 'test/integrations/stores/mysql-programs', file), 'utf8'),
    '// THE RECIPE',
    recipe,
  )
}

async function followInstallation(t: Test, server: MysqlServer, page: StorePage, reference: StorePage): Promise<void> {
  const admin = server.pool(t, { multipleStatements: true, connectionLimit: 1 })
  const client = `'${server.client}' --no-defaults --host=127.0.0.1 --port=${server.port} --user=root`
  const installation = `mysql() { ${client} "$@"; }; ${page.next('mysql.sql')}`
  const database: MigratedDatabase = {
    dialect: 'mysql',
    url: `mysql://root@127.0.0.1:${server.port}/shop`,
    reset: async () => {
      await admin.query('DROP DATABASE shop; CREATE DATABASE shop CHARACTER SET utf8mb4; USE shop')
      await database.install()
    },
    install: () => run(['sh', '-ec', installation]),
    guard: (token) =>
      admin.query("BEGIN; CALL holdfast_guard('orders', ?); COMMIT", [token]).finally(() => admin.query('ROLLBACK')),
    query: (sql) => admin.query(sql),
  }
  await database.reset()
  const grants = page.next('GRANT')

  await t.test('the privileges suffice', async (t) => {
    await admin.query(`CREATE USER app; ${grants}`)
    await assertGuards(t, server, { user: 'app' })
  })

  const oracleMode = reference.next('sql_mode')
  if (server.flavor === 'mariadb') {
    await t.test('a session in Oracle mode can call the guard', async (t) => {
      const session = server.pool(t, { multipleStatements: true, connectionLimit: 1 })
      await session.query(`SET ${oracleMode}`)
      await t.rejects(session.query("START TRANSACTION; CALL holdfast_guard('installed', 33)"), /LK412/)
      await session.query('ROLLBACK')
    })
  }

  // The settings for Prisma follow these two. npm has no schema engine of Prisma for MySQL, so they cannot be tested.
  const exclusions = new StorePage('docs/guides/fencing.md', 'Alembic, Drizzle and Prisma')
  await t.test('the exclusion keeps Alembic from dropping the tokens', (t) =>
    testExclusion(t, database, { generator: alembic, setting: exclusions.next('include_name'), isStopped: false }),
  )
  await t.test('the exclusion keeps Drizzle Kit from dropping the tokens', (t) =>
    testExclusion(t, database, { generator: drizzleKit, setting: exclusions.next('tablesFilter'), isStopped: false }),
  )

  await database.reset()
  await admin.query(`${grants} CREATE TABLE orders AS SELECT 17 AS id, 'pending' AS state; GRANT ALL ON orders TO app`)
}

async function followRecipes(t: Test, server: MysqlServer, page: StorePage): Promise<void> {
  const { flavor, port } = server
  const admin = server.pool(t)
  let token = 34
  async function assertShips(t: Test, ship: (token: number) => Promise<unknown>): Promise<void> {
    await admin.query("UPDATE orders SET state = 'pending'")
    await ship(++token)
    t.equal(await selectValue(admin, 'SELECT state FROM orders'), 'shipped')
    await t.rejects(ship(token - 1), /LK412/)
  }

  await t.test('mysql2 ships an order', async (t) => {
    const { ship } = (await importCode(page.next('mysql2'))) as Mysql2Recipe
    const pool = server.pool(t, { user: 'app' })
    await assertShips(t, (token) => ship(pool, { lock: { name: 'orders' }, token }, 17))
  })

  await t.test('SQLAlchemy ships an order, but not in a nested call', async (t) => {
    const program = `${page.next('sqlalchemy')}
import sqlalchemy, sys, types, unittest
engine = sqlalchemy.create_engine("mysql+pymysql://app@127.0.0.1:${port}/shop")
lock = types.SimpleNamespace(name="orders", token=int(sys.argv[1]))
with guarded_session(engine, lock.name, lock.token), unittest.TestCase().assertRaisesRegex(RuntimeError, "nested"):
    ship(engine, lock, 17)
ship(engine, lock, 17)`
    await assertShips(t, (token) => run([pythonWithDrivers, '-c', program, String(token)]))
  })

  await t.test('Go ships an order', async (t) => {
    const files = { [join(goDriversModule, 'main.go')]: source('ship.go', page.next('func withGuard')) }
    const program = await build(t, goDriversModule, files)
    await assertShips(t, (token) => run([program, `app@tcp(127.0.0.1:${port})/shop`, String(token)]))
  })

  const property = page.next('netTimeoutForStreamingResults')
  const plainUrl = jdbcUrl({ flavor, port, database: 'shop' })
  const url = flavor === 'mysql' ? `${plainUrl}&${property}` : plainUrl
  const sources = {
    Ship: source('Ship.java', page.next('DataSource')),
    StreamingHolder: source('StreamingHolder.java', mysqlRecipeCode('java', shortTimeoutSeconds)),
  }
  const java = ['java', ...quickStart, '-cp', await compile(t, sources, [javaDriversClassPath])]

  await t.test('JDBC ships an order', (t) => assertShips(t, (token) => run([...java, 'Ship', url, String(token)])))

  await t.test('the server ends a JDBC holder that stalls while it streams a result', async (t) => {
    const { withGuard } = await importMysql2Recipe()
    const successor = server.pool(t, { connectionLimit: 1 })
    async function overtake(url: string, resource: string): Promise<void> {
      // Each driver has its own fetch size for streaming.
      const fetchSize = flavor === 'mysql' ? -(2 ** 31) : 1
      const holder = startProgram(t, [...java, 'StreamingHolder', url, resource, String(fetchSize)], {})
      t.equal(await holder.nextLine(), 'stalled')
      await withGuard(successor, { resource, token: 34 }, async () => {})
    }
    await t.resolves(overtake(url, 'streamed'))
    if (flavor !== 'mysql') return
    await successor.query('SET innodb_lock_wait_timeout = ?', [3 * shortTimeoutSeconds])
    await t.rejects(overtake(plainUrl, 'control'), /Lock wait timeout/, 'without the property, the successor gives up')
  })
}

for (const flavor of ['mysql', 'mariadb'] as const) {
  await t.test(flavor, async (t) => {
    const server = await startMysql(t, flavor)
    const page = new StorePage('docs/guides/fencing/mysql.md')
    const reference = new StorePage('docs/reference/guards.md', 'MySQL and MariaDB')
    await followInstallation(t, server, page, reference)
    await followRecipes(t, server, page)

    await t.test('the removal leaves only the tables of the application', async (t) => {
      const admin = server.pool(t, { multipleStatements: true })
      await admin.query(reference.next('DROP TABLE holdfast_tokens'))
      t.same((await admin.query('SHOW TABLES'))[0], [{ Tables_in_shop: 'orders' }])
      t.same((await admin.query("SHOW PROCEDURE STATUS WHERE Db = 'shop'"))[0], [])
    })
    t.same([...page.remaining, ...reference.remaining], [], 'no statement is left')
  })
}
