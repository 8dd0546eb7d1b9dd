// Upgrades the guards that the latest release has installed, and lets that release install its own again afterwards.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type pg from 'pg'
import t from 'tap'
import type { Test } from 'tap'
import * as current from '../../../src/guard/index.ts'
import { fileOf, latestRelease, releaseOf } from '../../support/releases/builds.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'

type Guard = typeof current

const stale = { code: 'token_stale', details: { highest: 34 } }

async function testPostgres(t: Test, earlier: Guard, client: pg.Client): Promise<void> {
  const pass = (guard: Guard, token: number): Promise<unknown> =>
    guard.guardedTransaction(client, { resource: 'orders', token }, (transaction) => transaction.query('SELECT'))
  await client.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public')
  await earlier.installPostgresGuard(client)
  await pass(earlier, 34)
  await client.query(`
    CREATE TABLE accounts (id int, balance int) PARTITION BY LIST (id);
    CREATE TABLE accounts_1 PARTITION OF accounts FOR VALUES IN (1);
    SELECT holdfast_guard_table('accounts');
    INSERT INTO accounts VALUES (1, 100, 34)`)

  for (const [installer, guard] of Object.entries({ 'the upgrade': current, 'the earlier installer': earlier })) {
    await t.test(`after ${installer}, all tokens are kept and protected`, async (t) => {
      await guard.installPostgresGuard(client)
      for (const library of [current, earlier]) {
        await t.rejects(pass(library, 33), stale)
        await t.resolves(pass(library, 34))
      }
      await t.rejects(client.query('UPDATE accounts SET fencing_token = 33'), { code: 'LK412' })
      await t.rejects(client.query('UPDATE accounts SET balance = 0'), { code: 'LK400' })
      await t.resolves(client.query('UPDATE accounts SET balance = 0, fencing_token = 34'))
      await t.rejects(client.query('DROP TABLE holdfast_tokens'), { code: '2BP01' })
    })
  }

  await t.test('the installer notices a dropped table that the one of 1.3.0 has replaced', async (t) => {
    const unchecked: Guard = await import(fileOf(releaseOf('1.3.0'), 'guard/index.js'))
    await client.query('DROP TABLE holdfast_tokens CASCADE')
    await unchecked.installPostgresGuard(client)
    await t.rejects(current.installPostgresGuard(client), { code: 'LK500' })
  })
}

async function testFile(t: Test, earlier: Guard, path: string): Promise<void> {
  await earlier.guardedReplace({ path, token: 34 }, 'earlier')
  await t.rejects(current.guardedReplace({ path, token: 33 }, 'stale'), stale)
  t.equal(String(await current.guardedRead({ path, token: 34 })), 'earlier')
  await current.guardedReplace({ path, token: 35 }, 'current')
  writeFileSync(`${path}.fence/turn-0000000000000035-00-00.1`, '')
  await t.rejects(earlier.guardedReplace({ path, token: 34 }, 'stale'), { code: 'token_stale' })
  t.equal(String(await earlier.guardedRead({ path, token: 35 })), 'current', 'the earlier release ignores a turn')
}

t.setTimeout(600_000)

const released: Guard = await import(fileOf(latestRelease, 'guard/index.js'))

t.test('PostgreSQL', async (t) => testPostgres(t, released, await (await startPostgres(t)).connect()))

t.test('a fence directory keeps its token', (t) => testFile(t, released, join(temporaryDirectory(t), 'file')))

t.test('a fence directory of the protocol for NFS keeps its token', async (t) => {
  const path = join(temporaryDirectory(t), 'file')
  mkdirSync(`${path}.fence`)
  writeFileSync(`${path}.fence/nfs`, '')
  await testFile(t, released, path)
})
