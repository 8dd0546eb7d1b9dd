// The behavior of tables that require the guard. It is tested on each supported PostgreSQL.
import type pg from 'pg'
import type { Test } from 'tap'
import { guardErrorOf, guardedTransaction, installPostgresGuard } from '../../../src/guard/index.ts'
import { untilOneWaits } from '../../support/stores/postgres-server.ts'
import type { PostgresServer } from '../../support/stores/postgres-server.ts'

const rejected = { code: 'LK428' }

/** Runs statements in a transaction that first passes the guard for `resource`. */
function guarded(client: pg.Client, resource: string, statements: string): Promise<unknown> {
  return guardedTransaction(client, { resource, token: 34 }, (transaction) => transaction.query(statements))
}

export async function testRequiredGuard(t: Test, server: PostgresServer): Promise<void> {
  const client = await server.connect()
  await installPostgresGuard(client)
  await client.query(`CREATE TABLE orders (id int UNIQUE); INSERT INTO orders VALUES (1)`)
  await client.query("SELECT holdfast_require_guard('orders', 'orders')")
  await testWrites(t, client)
  await testScopes(t, client)
  await testDescendants(t, client)
  await testAdministration(t, server)
}

async function testWrites(t: Test, client: pg.Client): Promise<void> {
  const write = 'UPDATE orders SET id = id'

  await t.test('every kind of write needs the guard, and a read does not', async (t) => {
    const writes = [
      write,
      'INSERT INTO orders VALUES (1) ON CONFLICT (id) DO UPDATE SET id = 1',
      "COPY orders FROM PROGRAM 'echo 2'",
      'DELETE FROM orders',
      'TRUNCATE orders',
      'INSERT INTO orders VALUES (1)',
    ]
    for (const statement of writes) {
      await t.rejects(
        client.query(statement),
        { ...rejected, table: 'orders', hint: /holdfast_guard_transaction.*allow_unguarded/ },
        statement,
      )
      await guarded(client, 'orders', statement)
    }
    t.same((await client.query('TABLE orders')).rows, [{ id: 1 }])
  })

  await t.test('the guard of another lock does not count, and the error names the table and its lock', async (t) => {
    const named = { code: 'guard_required', message: /^table orders requires the guard: .* for 'orders'/ }
    await t.rejects(guarded(client, 'emails', write), named)
    const error: unknown = await client.query(write).catch((caught: unknown) => caught)
    t.match(guardErrorOf(error, { resource: 'orders', token: 34 }), named)
  })

  await t.test('a rejected token, or a guard that a savepoint has undone, does not count', async (t) => {
    for (const token of [33, 34]) {
      await client.query('BEGIN; SAVEPOINT before')
      await client.query(`SELECT holdfast_guard('orders', ${token})`).catch(() => {})
      await t.rejects(client.query(`ROLLBACK TO before; ${write}`), rejected)
      await client.query('ROLLBACK')
    }
  })

  await t.test('allow_unguarded admits the writes of its transaction, in each spelling of true', async (t) => {
    for (const value of ['on', 'true', "'ON'", '1']) {
      await t.resolves(client.query(`SET LOCAL holdfast.allow_unguarded = ${value}; ${write}`))
      await t.rejects(client.query(write), rejected)
    }
    await t.rejects(client.query(`SET LOCAL holdfast.allow_unguarded = off; ${write}`), rejected)
    await t.rejects(client.query(`SET LOCAL holdfast.allow_unguarded = maybe; ${write}`), { message: /"maybe"/ })
  })
}

async function testScopes(t: Test, client: pg.Client): Promise<void> {
  await client.query(`CREATE SCHEMA "Odd one"; CREATE TABLE "Odd one"."100% 'mine'" (id int)`)
  const table = `"Odd one"."100% 'mine'"`
  const write = `INSERT INTO ${table} VALUES (1)`
  const odd = "it's 100% é \\ $guard$ _"
  const scopes = [
    { scope: 'orders/', inside: ['orders/1', 'orders/a/b'], outside: ['orders', 'Orders/1'] },
    { scope: 'ord*', inside: ['ord', 'orders'], outside: ['or', 'words'] },
    { scope: odd, inside: [odd], outside: [`${odd}1`, odd.replace('_', 'x')] },
    { scope: '*', inside: ['anything'], outside: [] },
  ]

  await t.test('a scope is a name or a prefix, and replaces the one before it', async (t) => {
    for (const { scope, inside, outside } of scopes) {
      await client.query('SELECT holdfast_require_guard($1, $2)', [table, scope])
      for (const resource of inside) await t.resolves(guarded(client, resource, write), `${resource} is in ${scope}`)
      for (const resource of outside) await t.rejects(guarded(client, resource, write), { code: 'guard_required' })
      await t.rejects(client.query(write), rejected)
    }
  })

  await t.test('the guard of another schema does not count', async (t) => {
    await client.query('SET search_path TO "Odd one"')
    await installPostgresGuard(client)
    await client.query("CREATE TABLE other (id int); SELECT holdfast_require_guard('other', '*')")
    await t.rejects(guarded(client, 'anything', write), { code: 'guard_required' })
    await client.query('SELECT public.holdfast_require_guard($1, $2)', [table, 'mine'])
    await client.query('RESET search_path')
    await t.resolves(guarded(client, 'mine', write))
  })

  await t.test('the functions work from outside their schema', async (t) => {
    await client.query('SET search_path TO pg_catalog')
    await t.resolves(client.query(`SELECT public.holdfast_guard_transaction('mine', 34, '30s'); ${write}`))
    await client.query('SELECT public.holdfast_unrequire_guard($1)', [table])
    await t.resolves(client.query(write))
    await client.query('RESET search_path')
  })

  await t.test('holdfast_unrequire_guard frees one table, and may be repeated', async (t) => {
    await client.query('SELECT holdfast_require_guard($1, $2)', [table, 'orders'])
    await client.query('SELECT holdfast_unrequire_guard($1), holdfast_unrequire_guard($1)', [table])
    await t.resolves(client.query(`${write}; TRUNCATE ${table}`))
    await t.resolves(guarded(client, 'orders', 'UPDATE orders SET id = id'))
  })

  await t.test('a missing argument, or the table of tokens, is rejected', async (t) => {
    for (const given of ["NULL, 'a'", "'orders', NULL", "'orders', ''", "'holdfast_tokens', '*'"])
      await t.rejects(client.query(`SELECT holdfast_require_guard(${given})`), { code: 'LK400' }, given)
    await t.rejects(client.query('SELECT holdfast_unrequire_guard(NULL)'), { code: 'LK400' })
  })
}

async function testDescendants(t: Test, client: pg.Client): Promise<void> {
  await client.query(`
    CREATE TABLE parts (part int) PARTITION BY LIST (part);
    CREATE TABLE parts_1 PARTITION OF parts FOR VALUES IN (1);
    CREATE TABLE parent (part int);
    CREATE TABLE child () INHERITS (parent);
    SELECT holdfast_require_guard('parts_1', 'earlier');
    SELECT holdfast_require_guard('parts', 'parts'), holdfast_require_guard('parent', 'parts');
    CREATE TABLE parts_2 PARTITION OF parts FOR VALUES IN (2)`)
  const writes = ['parts_1', 'child'].flatMap((table) => [`INSERT INTO ${table} VALUES (1)`, `TRUNCATE ${table}`])

  await t.test('partitions and inheritance children require the guard too', async (t) => {
    await t.rejects(client.query('INSERT INTO parts_2 VALUES (2)'), rejected)
    await client.query("SELECT holdfast_require_guard('parts', 'parts')")
    for (const statement of [...writes, 'TRUNCATE parts_2']) {
      await t.rejects(client.query(statement), rejected, statement)
      await guarded(client, 'parts', statement)
    }
    await client.query("SELECT holdfast_unrequire_guard('parts'), holdfast_unrequire_guard('parent')")
    await t.resolves(client.query(writes.join(';')))
  })

  await t.test('a detached partition requires the guard only for TRUNCATE, until that is removed too', async (t) => {
    await client.query("SELECT holdfast_require_guard('parts', 'parts'); ALTER TABLE parts DETACH PARTITION parts_2")
    await t.resolves(client.query('INSERT INTO parts_2 VALUES (2)'))
    await t.rejects(client.query('TRUNCATE parts_2'), rejected)
    await client.query("SELECT holdfast_unrequire_guard('parts_2')")
    await t.resolves(client.query('TRUNCATE parts_2'))
  })
}

/** Leaves the functions of release 1.0.0 in the current schema. */
async function dropNewFunctions(client: pg.Client): Promise<void> {
  const { rows } = await client.query(`SELECT string_agg(oid::regprocedure::text, ', ') AS list FROM pg_proc
    WHERE pronamespace = current_schema::regnamespace AND proname !~ '^holdfast_(guard|guard_table|refuse_stale_row)$'`)
  await client.query(`DROP FUNCTION ${rows[0].list}`)
}

async function testAdministration(t: Test, server: PostgresServer): Promise<void> {
  const admin = await server.connect()
  const writer = await server.connect()

  await t.test('neither the installer nor a repeated call waits for a guarded transaction', async (t) => {
    await guardedTransaction(writer, { resource: 'orders', token: 34, idleMs: 0 }, async (transaction) => {
      await transaction.query('UPDATE orders SET id = id')
      await admin.query("SET lock_timeout = '1ms'")
      await t.resolves(installPostgresGuard(admin))
      await t.resolves(admin.query("SELECT holdfast_require_guard('orders', 'orders')"))
      await admin.query('RESET lock_timeout')
    })
  })

  await t.test('a repeated call restores a disabled trigger', async (t) => {
    await admin.query("ALTER TABLE orders DISABLE TRIGGER USER; SELECT holdfast_require_guard('orders', 'orders')")
    await t.rejects(writer.query('UPDATE orders SET id = id'), rejected)
  })

  await t.test('a repeated call lets guarded writes pass again after the markers were disabled', async (t) => {
    await admin.query('BEGIN; ALTER TABLE holdfast_tokens DISABLE TRIGGER USER')
    await admin.query('ALTER TABLE holdfast_tokens ENABLE TRIGGER zz_holdfast_guard; COMMIT')
    const write = (): Promise<unknown> => guarded(writer, 'orders', 'UPDATE orders SET id = id')
    await t.rejects(write(), { cause: { hint: /repeat holdfast_require_guard/ } })
    await admin.query("SELECT holdfast_require_guard('orders', 'orders')")
    await t.resolves(write())
  })

  await t.test('two replicas may make the first call at once, and get a trigger that adds no WAL', async (t) => {
    const call = "SELECT holdfast_require_guard('raced', 'raced')"
    await admin.query('CREATE TABLE raced (id int)')
    await admin.query(`BEGIN; ${call}`)
    const second = t.resolves(writer.query(call))
    await untilOneWaits(await server.connect())
    await admin.query('COMMIT')
    await second
    const triggers = "SELECT pg_get_triggerdef(oid) AS text FROM pg_trigger WHERE tgrelid = 'raced'::regclass"
    t.match((await admin.query(`${triggers} ORDER BY tgname`)).rows, [{ text: / AFTER .* ROW / }, { text: /TRUNCATE/ }])
  })

  await t.test('an application can still install the guard after an administrator has upgraded it', async (t) => {
    const client = await server.connect()
    await client.query('CREATE ROLE starter; CREATE SCHEMA own AUTHORIZATION starter; SET search_path TO own')
    await client.query('SET ROLE starter')
    await installPostgresGuard(client)
    await dropNewFunctions(client)
    await client.query('RESET ROLE')
    await installPostgresGuard(client)
    await client.query('SET ROLE starter')
    await t.resolves(installPostgresGuard(client))
  })

  await t.test('an upgrade that cannot give the new functions to their owner says what to do', async (t) => {
    const client = await server.connect()
    await client.query(`CREATE ROLE app; CREATE ROLE upgrader IN ROLE app; CREATE SCHEMA shared AUTHORIZATION upgrader;
      GRANT ALL ON SCHEMA shared TO app; SET search_path TO shared; SET ROLE app`)
    await installPostgresGuard(client)
    await dropNewFunctions(client)
    const warnings: unknown[] = []
    client.on('notice', ({ code, message, hint }) => code === '01000' && warnings.push({ message, hint }))
    await client.query('SET ROLE upgrader; REVOKE CREATE ON SCHEMA shared FROM app')
    await installPostgresGuard(client)
    await client.query('GRANT CREATE ON SCHEMA shared TO app')
    await installPostgresGuard(client)
    t.match(warnings, [{ message: /^the role app can no longer install the guard/, hint: /^Grant that role CREATE/ }])
    await client.query('SET ROLE app')
    await t.resolves(installPostgresGuard(client))
  })

  await t.test('the owner of a table needs only TRIGGER on the table of tokens', async (t) => {
    await admin.query(`CREATE ROLE migrator; CREATE TABLE owned (id int); ALTER TABLE owned OWNER TO migrator;
      GRANT TRIGGER ON holdfast_tokens TO migrator`)
    await admin.query("SET LOCAL ROLE migrator; SELECT holdfast_require_guard('owned', 'owned')")
    await t.rejects(writer.query('INSERT INTO owned VALUES (1)'), rejected)
  })
}
