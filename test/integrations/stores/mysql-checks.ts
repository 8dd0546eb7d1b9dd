// The tests of guards/mysql.sql and its mysql2 recipe, which MariaDB runs in CI, and MySQL in the release tier.
import { AsyncResource } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { importMysql2Recipe } from './mysql-recipe.ts'
import { selectValue } from './mysql-server.ts'
import type { MysqlConnection, MysqlServer, Queryable } from './mysql-server.ts'
import { guardFile, recipeCode, replaceIn } from './copied-code.ts'
import { shippedGuard, wrongGuards } from './scenarios/mysql.ts'
import { failsScenarios, passesScenarios, shortTimeoutSeconds } from './scenarios/scenarios.ts'

const stale = { sqlState: 'LK412', message: /^LK412: / }

export function checkMysqlGuard(t: Test, server: MysqlServer): void {
  t.test('the guard passes the scenarios', async (t) => passesScenarios(t, shippedGuard(server)))
  t.test('wrong guards fail them', async (t) => failsScenarios(t, wrongGuards(server)))
  t.test('the procedure', async (t) => checkProcedure(t, server))
  t.test('the installation', async (t) => checkInstallation(t, server))
  t.test('the mysql2 recipe', async (t) => checkRecipe(t, server))
}

/** Asserts that a database has a working guard. */
export async function assertGuards(t: Test, server: MysqlServer, poolOptions: object): Promise<void> {
  const { withGuard } = await importMysql2Recipe()
  const pool = server.pool(t, poolOptions)
  const pass = (token: number): Promise<void> => withGuard(pool, { resource: 'installed', token }, async () => {})
  await pass(34)
  await t.rejects(pass(33), stale)
}

async function connect(t: Test, server: MysqlServer, options?: object): Promise<MysqlConnection> {
  const connection = await server.pool(t, options).getConnection()
  t.teardown(() => connection.destroy())
  return connection
}

const guard = (connection: Queryable, resource: unknown, token: number): Promise<unknown> =>
  connection.query('CALL holdfast_guard(?, ?)', [resource, token])

async function commitToken(connection: Queryable, resource: string | null, token: number): Promise<void> {
  await connection.query('BEGIN')
  try {
    await guard(connection, resource, token)
    await connection.query('COMMIT')
  } catch (error) {
    await connection.query('ROLLBACK')
    throw error
  }
}

function checkProcedure(t: Test, server: MysqlServer): void {
  t.test('a rejection names both tokens, undoes earlier writes and prevents later ones', async (t) => {
    const connection = await connect(t, server)
    await connection.query('CREATE TABLE rejected (id INT)')
    await commitToken(connection, 'rejected', Number.MAX_SAFE_INTEGER)
    await connection.query('BEGIN')
    await connection.query('INSERT INTO rejected VALUES (1)')
    await t.rejects(guard(connection, 'rejected', 1_798_950_000_000_033), {
      sqlState: 'LK412',
      message: 'LK412: the fencing token 1798950000000033 is stale, because 9007199254740991 was seen',
    })
    await t.rejects(connection.query('INSERT INTO rejected VALUES (2)'), { errno: 1792, message: /READ ONLY/ })
    await connection.query('COMMIT')
    t.equal(await selectValue(connection, 'SELECT COUNT(*) FROM rejected'), 0)
  })

  t.test('a call needs a transaction, which turning off autocommit also opens', async (t) => {
    const connection = await connect(t, server)
    await t.rejects(guard(connection, 'autocommit', 34), { sqlState: 'LK400', message: /in a transaction/ })
    await connection.query('SET autocommit = 0')
    await t.resolves(guard(connection, 'autocommit', 33))
  })

  t.test('a rejection arrives even if the session disconnects after each transaction', async (t) => {
    const connection = await connect(t, server)
    await commitToken(connection, 'completion', 34)
    await connection.query("SET completion_type = 'RELEASE'")
    await connection.query('BEGIN')
    await t.rejects(guard(connection, 'completion', 33), stale)
  })

  t.test('a rollback forgets the token', async (t) => {
    const connection = await connect(t, server)
    await connection.query('BEGIN')
    await guard(connection, 'rollback', 34)
    await connection.query('ROLLBACK')
    await t.resolves(commitToken(connection, 'rollback', 33))
  })

  t.test('one transaction can guard several resources, and one resource twice', async (t) => {
    const connection = await connect(t, server)
    await connection.query('BEGIN')
    for (const resource of ['first', 'second', 'first']) await guard(connection, resource, 34)
    await connection.query('COMMIT')
    for (const resource of ['first', 'second']) {
      await t.rejects(commitToken(connection, resource, 33), stale)
    }
  })

  t.test('an open transaction does not block other resources', async (t) => {
    const open = await connect(t, server)
    await open.query('BEGIN')
    await guard(open, 'neighbor/2', 34)
    const other = await connect(t, server)
    for (const resource of ['neighbor/1', 'neighbor/3']) await t.resolves(commitToken(other, resource, 33))
  })

  t.test('a resource must have 1 to 1,024 bytes', async (t) => {
    const connection = await connect(t, server)
    for (const resource of [null, '', 'x'.repeat(1025)]) {
      await t.rejects(commitToken(connection, resource, 34), { sqlState: 'LK400', message: /1 to 1024 bytes/ })
    }
    await t.resolves(commitToken(connection, 'x'.repeat(1024), 34))
  })

  t.test('a resource must be UTF-8, whichever character set the client declares', async (t) => {
    await commitToken(await connect(t, server), 'café', 34)
    const latin1 = await connect(t, server, { charset: 'latin1' })
    await t.rejects(commitToken(latin1, 'café', 33), { sqlState: 'LK400', message: /must be UTF-8/ })
    const mislabeled = Buffer.from('café').toString('latin1')
    await t.rejects(commitToken(latin1, mislabeled, 33), stale)
  })
}

function checkInstallation(t: Test, server: MysqlServer): void {
  const installation = (language: string): string => recipeCode('mysql', { language, heading: 'Install the guard' })

  t.test('a driver can install again, which keeps the tokens and waits for no transaction', async (t) => {
    const holder = await connect(t, server)
    await commitToken(holder, 'reinstalled', 34)
    await holder.query('BEGIN')
    await guard(holder, 'reinstalled', 34)
    await server.pool(t, { multipleStatements: true }).query(guardFile('mysql.sql'))
    await t.rejects(guard(holder, 'reinstalled', 33), stale)
  })

  t.test('the printed command installs the guard, and can be repeated', async (t) => {
    await server.pool(t).query('CREATE DATABASE by_client')
    const client = `'${server.client}' --no-defaults --host=127.0.0.1 --port=${server.port} --user=root`
    const command = replaceIn(replaceIn(installation('sh'), 'mysql ', `${client} `), 'shop', 'by_client')
    await promisify(execFile)('sh', ['-ec', command + command], { cwd: root })
    await assertGuards(t, server, { database: 'by_client' })
  })

  t.test('the file replaces a dropped table only after the step that its error names', async (t) => {
    const admin = server.pool(t, { multipleStatements: true, connectionLimit: 1 })
    const install = (): Promise<unknown> => admin.query(guardFile('mysql.sql'))
    await admin.query('CREATE DATABASE dropped; USE dropped')
    await install()
    await admin.query('DROP TABLE holdfast_tokens')
    await t.rejects(install(), {
      message: /holdfast_tokens was dropped.* DROP PROCEDURE holdfast_guard and install again/,
    })
    t.equal(await selectValue(admin, 'SHOW TABLES'), null)
    await admin.query('DROP PROCEDURE holdfast_guard')
    await install()
    await assertGuards(t, server, { database: 'dropped' })
  })

  t.test('the printed privileges suffice', async (t) => {
    // The account has a host, so that an anonymous local account cannot take precedence.
    const grants = replaceIn(installation('sql'), 'TO app', 'TO app@localhost')
    await server.pool(t, { multipleStatements: true }).query(`CREATE USER app@localhost; ${grants}`)
    await assertGuards(t, server, { user: 'app' })
  })
}

function checkRecipe(t: Test, server: MysqlServer): void {
  t.test('it commits, and leaves the connection as it was', async (t) => {
    const { ship } = await importMysql2Recipe()
    const pool = server.pool(t, { connectionLimit: 1 })
    const session = `SELECT CONNECTION_ID(), @@wait_timeout, @@net_read_timeout, @@net_write_timeout
      /*M!, @@idle_write_transaction_timeout */`
    const [before] = await pool.query(session)
    await pool.query("CREATE TABLE orders AS SELECT 17 AS id, 'pending' AS state")
    await ship(pool, { lock: { name: 'orders' }, token: 34 }, 17)
    t.equal(await selectValue(server.pool(t), 'SELECT state FROM orders'), 'shipped')
    t.same((await pool.query(session))[0], before)
    await t.rejects(ship(pool, { lock: { name: 'orders' }, token: 33 }, 17), stale)
    await t.resolves(pool.query('DELETE FROM orders'), 'the pool can write after a rejection')
  })

  t.test('after an error, neither earlier statements nor those of other branches are stored', async (t) => {
    const { withGuard } = await importMysql2Recipe()
    const pool = server.pool(t, { connectionLimit: 1 })
    await pool.query('CREATE TABLE branches (id INT)')
    const fence = { resource: 'branches', token: 34 }
    let branch: Promise<unknown> = Promise.resolve()
    const failing = withGuard(pool, fence, async (connection) => {
      const insert = (): Promise<unknown> => connection.query('INSERT INTO branches VALUES (1)')
      await insert()
      branch = Promise.allSettled([1, 2, 3].map(() => insert().then(insert)))
      throw new Error('the work failed')
    })
    await t.rejects(failing, /the work failed/)
    t.match(await branch, Array(3).fill({ status: 'rejected' }))
    t.equal(await withGuard(pool, fence, (connection) => selectValue(connection, 'SELECT COUNT(*) FROM branches')), 0)
  })

  t.test('it rejects a nested call, but neither a parallel nor a later one', async (t) => {
    const { withGuard } = await importMysql2Recipe()
    const pool = server.pool(t)
    const pass = (work = async () => {}): Promise<void> => withGuard(pool, { resource: 'nested', token: 34 }, work)
    await t.rejects(
      pass(() => pass()),
      /nested transaction/,
    )
    let later = pass
    await pass(async () => {
      later = AsyncResource.bind(() => pass())
    })
    await t.resolves(Promise.all([later(), pass()]))
  })

  t.test('the server ends a holder that stops reading a large result', async (t) => {
    const { withGuard } = await importMysql2Recipe(shortTimeoutSeconds)
    const pool = server.pool(t)
    const fence = { resource: 'unread', token: 33 }
    const rows = Array.from({ length: 64 }, () => "SELECT REPEAT('x', 1000000)").join(' UNION ALL ')
    const paused = withGuard(pool, fence, async (connection) => {
      const { stream } = (connection as unknown as { connection: { stream: NodeJS.ReadableStream } }).connection
      stream.pause()
      const reading = connection.query(rows)
      await withGuard(server.pool(t), { ...fence, token: 34 }, async () => {})
      stream.resume()
      await reading
    })
    await t.rejects(paused, { code: /PROTOCOL_CONNECTION_LOST|ECONNRESET/ })
    await t.rejects(
      withGuard(pool, fence, async () => {}),
      stale,
    )
  })
}
