// Tests tables whose rows are guarded by a trigger.
import t from 'tap'
import { guardErrorOf, installPostgresGuard } from '../../../src/guard/index.ts'
import { startPostgres, untilOneWaits } from '../../support/stores/postgres-server.ts'

const server = await startPostgres(t)
const client = await server.connect()
await installPostgresGuard(client)

t.test('in a guarded table, the token of a row never decreases', async (t) => {
  await client.query(
    'CREATE TABLE accounts (id int PRIMARY KEY, balance int); INSERT INTO accounts VALUES (1, 10), (2, 10)',
  )
  await client.query("SELECT holdfast_guard_table('accounts')")
  const update = 'UPDATE accounts SET balance = $1, fencing_token = $2 WHERE id = 1'
  await client.query(update, [20, 33])
  await client.query(update, [30, 34])
  await client.query(update, [40, 34])
  await t.rejects(client.query(update, [50, 33]), { code: 'LK412' })
  const error: unknown = await client.query(update, [50, 33]).catch((caught: unknown) => caught)
  t.match(guardErrorOf(error, { resource: 'accounts 1', token: 33 }), { code: 'token_stale', details: { highest: 34 } })
  t.same((await client.query('SELECT * FROM accounts ORDER BY id')).rows, [
    { id: 1, balance: 40, fencing_token: '34' },
    { id: 2, balance: 10, fencing_token: null },
  ])
})

t.test('a write without a token is rejected, even if the row never had one', async (t) => {
  await t.rejects(client.query('UPDATE accounts SET balance = 0 WHERE id = 2'), { code: 'LK400' })
  await t.rejects(client.query('INSERT INTO accounts (id) VALUES (3)'), { code: 'LK400' })
  await t.rejects(client.query('INSERT INTO accounts (id, fencing_token) VALUES (3, 0)'), { code: 'LK400' })
  await client.query('INSERT INTO accounts (id, fencing_token) VALUES (3, 5)')
  const upsert =
    'INSERT INTO accounts (id, fencing_token) VALUES (3, $1) ON CONFLICT (id) DO UPDATE SET fencing_token = $1'
  await client.query(upsert, [6])
  await t.rejects(client.query(upsert, [5]), { code: 'LK412' })
})

t.test('if the token is stale for one row, the whole statement fails', async (t) => {
  await t.rejects(client.query('UPDATE accounts SET balance = 0, fencing_token = 7'), { code: 'LK412' })
  const { rows } = await client.query('SELECT count(*)::int AS written FROM accounts WHERE balance = 0')
  t.same(rows, [{ written: 0 }])
})

t.test('a write that waited for one with a higher token is rejected', async (t) => {
  const late = await server.connect()
  await client.query('BEGIN')
  await client.query('UPDATE accounts SET fencing_token = 51 WHERE id = 3')
  const waiting = late.query('UPDATE accounts SET fencing_token = 50 WHERE id = 3')
  waiting.catch(() => {})
  await untilOneWaits(await server.connect())
  await client.query('COMMIT')
  await t.rejects(waiting, { code: 'LK412' })
})

t.test('other triggers and moves between partitions do not bypass the guard', async (t) => {
  await client.query(`
    CREATE TABLE parts (id int, part int) PARTITION BY LIST (part);
    CREATE TABLE parts_1 PARTITION OF parts FOR VALUES IN (1);
    CREATE TABLE parts_2 PARTITION OF parts FOR VALUES IN (2);
    SELECT holdfast_guard_table('parts');
    INSERT INTO parts VALUES (1, 1, 34);
    CREATE FUNCTION lower_it() RETURNS trigger LANGUAGE plpgsql AS
      'BEGIN NEW.fencing_token := 1; RETURN NEW; END';`)
  await t.rejects(client.query('UPDATE parts SET part = 2, fencing_token = 33'), { code: 'LK412' })
  await client.query('CREATE TRIGGER lowering BEFORE UPDATE ON accounts FOR EACH ROW EXECUTE FUNCTION lower_it()')
  await t.rejects(client.query('UPDATE accounts SET fencing_token = 99 WHERE id = 1'), { code: 'LK412' })
})

t.test('holdfast_guard_table is idempotent, and accepts any table name', async (t) => {
  await client.query("SELECT holdfast_guard_table('parts')")
  await client.query('CREATE SCHEMA "Odd one"; CREATE TABLE "Odd one"."My table" (id int)')
  await client.query(`SELECT holdfast_guard_table('"Odd one"."My table"')`)
  await t.rejects(client.query('INSERT INTO "Odd one"."My table" VALUES (1)'), { code: 'LK400' })
})

/** Runs statements in one transaction that states a token. */
const withToken = (token: number | string, statements: string) =>
  client.query(`SET LOCAL holdfast.fencing_token = '${token}'; ${statements}`)
const idsIn = async (table: string) =>
  (await client.query(`SELECT id FROM ${table} ORDER BY id`)).rows.map(({ id }) => id)

t.test('a DELETE must state a token that is at least as high as that of its rows', async (t) => {
  await client.query(`
    CREATE TABLE orders (id int PRIMARY KEY);
    INSERT INTO orders VALUES (1);
    SELECT holdfast_guard_table('orders');
    INSERT INTO orders VALUES (2, 8), (3, 8), (4, 9);`)
  await t.rejects(client.query('DELETE FROM orders WHERE id = 1'), {
    code: 'LK400',
    message: /SET LOCAL holdfast.fencing_token/,
  })
  for (const token of ['', '0', '-1', 'null', '9007199254740992', '99999999999999999999'])
    await t.rejects(withToken(token, 'DELETE FROM orders WHERE id = 1'), { code: 'LK400' }, token)
  const replace = 'DELETE FROM orders WHERE id = 2; INSERT INTO orders VALUES (2, 7)'
  const error: unknown = await withToken(7, replace).catch((caught: unknown) => caught)
  t.match(guardErrorOf(error, { resource: 'order 2', token: 7 }), { code: 'token_stale', details: { highest: 8 } })
  await t.rejects(withToken(8, 'DELETE FROM orders'), { code: 'LK412' })
  t.same(await idsIn('orders'), [1, 2, 3, 4])
  await withToken(8, 'DELETE FROM orders WHERE id < 3')
  await t.rejects(
    client.query('DELETE FROM orders WHERE id = 3'),
    { code: 'LK400' },
    'the token ends with its transaction',
  )
  await client.query('SET LOCAL holdfast.allow_unguarded = on; DELETE FROM orders WHERE id = 3')
  t.same(await idsIn('orders'), [4])
})

t.test('a DELETE that waited for a write with a higher token is rejected', async (t) => {
  const late = await server.connect()
  await client.query('BEGIN; UPDATE orders SET fencing_token = 10')
  const waiting = late.query('SET LOCAL holdfast.fencing_token = 9; DELETE FROM orders')
  waiting.catch(() => {})
  await untilOneWaits(await server.connect())
  await client.query('COMMIT')
  await t.rejects(waiting, { code: 'LK412' })
})

t.test('a cascade needs the token too, and only a migration can truncate', async (t) => {
  await client.query(`
    CREATE TABLE carts (id int PRIMARY KEY);
    CREATE TABLE items (id int, cart int REFERENCES carts ON DELETE CASCADE);
    SELECT holdfast_guard_table('items');
    INSERT INTO carts VALUES (1), (2);
    INSERT INTO items VALUES (1, 1, 8), (2, 2, 8);`)
  await t.rejects(client.query('DELETE FROM carts'), { code: 'LK400' })
  await t.rejects(withToken(7, 'DELETE FROM carts'), { code: 'LK412' })
  await withToken(8, 'DELETE FROM carts WHERE id = 1')
  for (const statement of ['TRUNCATE items', 'TRUNCATE carts CASCADE', 'TRUNCATE parts', 'TRUNCATE parts_1'])
    await t.rejects(withToken(99, statement), { code: 'LK400', message: /TRUNCATE/ }, statement)
  t.same(await idsIn('items'), [2])
  await client.query('SET LOCAL holdfast.allow_unguarded = on; TRUNCATE carts CASCADE')
  t.same(await idsIn('items'), [])
})

t.test('rows move between partitions without a stated token, and that permits no DELETE', async (t) => {
  await client.query(`
    CREATE TABLE parts_3 PARTITION OF parts FOR VALUES IN (3);
    INSERT INTO parts VALUES (2, 1, 34), (3, 2, 40);
    UPDATE parts SET part = 3, fencing_token = 34 WHERE id < 3;
    UPDATE parts SET part = 1, fencing_token = 35 WHERE id < 3;`)
  t.same(await idsIn('parts_1'), [1, 2])
  for (const update of ['part = 2', 'part = 1'])
    for (const id of [1, 3]) {
      const statements = `UPDATE parts SET ${update}, fencing_token = 35 WHERE id = 1; DELETE FROM parts WHERE id = ${id}`
      await t.rejects(client.query(statements), { code: 'LK400' })
    }
})

t.test('a row moves after it has waited for another write, and beside a trigger that updates other rows', async (t) => {
  await client.query(`
    CREATE FUNCTION touch_it() RETURNS trigger LANGUAGE plpgsql AS
      'BEGIN UPDATE parts SET fencing_token = 41 WHERE id = 3; RETURN OLD; END';
    CREATE TRIGGER touching BEFORE DELETE ON parts FOR EACH ROW EXECUTE FUNCTION touch_it();`)
  const late = await server.connect()
  await client.query('BEGIN; UPDATE parts SET fencing_token = 36 WHERE id = 1')
  const waiting = late.query('UPDATE parts SET part = 3, fencing_token = 37 WHERE id = 1')
  await untilOneWaits(await server.connect())
  await client.query('COMMIT')
  await waiting
  t.same(await idsIn('parts_3'), [1])
})

t.test('the rows of holdfast_tokens can be deleted without a token', async (t) => {
  await client.query("SELECT holdfast_guard('removed', 5)")
  t.equal((await client.query('DELETE FROM holdfast_tokens')).rowCount, 1)
  await t.resolves(client.query('TRUNCATE holdfast_tokens'))
})
