// The rules that keep tokens from being omitted or dropped. They are tested on each supported PostgreSQL.
import type pg from 'pg'
import type { Test } from 'tap'
import { installPostgresGuard } from '../../../src/guard/index.ts'
import type { PostgresServer } from '../../support/stores/postgres-server.ts'

const withoutToken = { code: 'LK400', message: /must set fencing_token/ }

export async function testTokenProtection(t: Test, server: PostgresServer): Promise<void> {
  const client = await server.connect()
  await client.query('CREATE SCHEMA protected; SET search_path TO protected')
  await installPostgresGuard(client)
  await testOmittedTokens(t, client)
  await testInstallation(t, client)
}

async function testOmittedTokens(t: Test, client: pg.Client): Promise<void> {
  await client.query(`
    CREATE TABLE accounts (id int PRIMARY KEY, balance int, fencing_token bigint DEFAULT 1);
    CREATE TABLE savings () INHERITS (accounts);
    CREATE TABLE parts (part int) PARTITION BY LIST (part);
    CREATE TABLE parts_1 PARTITION OF parts FOR VALUES IN (1);
    SELECT holdfast_guard_table('accounts'), holdfast_guard_table('parts');
    CREATE TABLE parts_2 PARTITION OF parts FOR VALUES IN (2);
    INSERT INTO accounts VALUES (1, 100, 34), (2, 100, 34);
    INSERT INTO savings VALUES (3, 100, 34);
    INSERT INTO parts VALUES (1, 34), (2, 34)`)

  await t.test('an update must set the token, even if the row has it already', async (t) => {
    const updates = [
      'UPDATE accounts SET balance = 0',
      'INSERT INTO accounts VALUES (1, 0, 34) ON CONFLICT (id) DO UPDATE SET balance = 0',
      'UPDATE savings SET balance = 0',
      'UPDATE parts_2 SET part = 2',
      'UPDATE parts SET part = 3 - part',
    ]
    for (const update of updates) {
      await t.rejects(client.query(update), withoutToken, update)
      await t.resolves(client.query(`${update}, fencing_token = 34`))
    }
  })

  await t.test('the token of one update does not count for the next in its transaction', async (t) => {
    for (const token of [34, 35])
      await t.rejects(
        client.query(`UPDATE accounts SET fencing_token = ${token}; UPDATE accounts SET balance = 1`),
        withoutToken,
      )
  })

  await t.test('a default does not count as the token of an insert', async (t) => {
    await t.rejects(client.query('INSERT INTO accounts (id) VALUES (4)'), { code: 'LK400' })
  })

  await t.test('a migration can omit the token, but cannot lower it', async (t) => {
    const migrate = (change: string) =>
      client.query(`SET LOCAL holdfast.allow_unguarded = on; UPDATE accounts SET ${change}`)
    await t.resolves(migrate('balance = 2'))
    await t.rejects(migrate('fencing_token = 33'), { code: 'LK412' })
  })
}

async function testInstallation(t: Test, client: pg.Client): Promise<void> {
  await t.test('neither the table of tokens nor the tokens of rows can be dropped without CASCADE', async (t) => {
    await t.rejects(client.query('DROP TABLE holdfast_tokens'), {
      code: '2BP01',
      detail: /exclude_tokens_from_migrations/,
    })
    await t.rejects(client.query('ALTER TABLE accounts DROP COLUMN fencing_token'), {
      code: '2BP01',
      detail: /zz_holdfast_guard/,
    })
  })

  await t.test('the installer replaces a dropped table only after the step that its error names', async (t) => {
    await client.query('DROP TABLE holdfast_tokens CASCADE')
    await t.rejects(installPostgresGuard(client), { code: 'LK500', message: /run DROP FUNCTION holdfast_guard, and/ })
    await client.query('DROP FUNCTION holdfast_guard')
    await t.resolves(installPostgresGuard(client))
    await t.resolves(installPostgresGuard(client))
  })

  await t.test("an upgrade fails if it cannot add the triggers to another role's table", async (t) => {
    await client.query('CREATE ROLE installer; CREATE SCHEMA installed AUTHORIZATION installer')
    await client.query('SET search_path TO installed; SET ROLE installer')
    await installPostgresGuard(client)
    await client.query(`RESET ROLE; CREATE TABLE older (id int); SELECT holdfast_guard_table('older');
      DROP TRIGGER zz_holdfast_guard_require ON older; SET ROLE installer`)
    await t.rejects(installPostgresGuard(client), { code: '42501', message: /^cannot make older reject .* superuser/ })
    await client.query('RESET ROLE')
    await installPostgresGuard(client)
    await client.query('SET ROLE installer')
    await t.resolves(installPostgresGuard(client))
  })
}
